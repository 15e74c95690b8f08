import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { type CollectionGroup, defineLocks, defineMap, type Lease, MosaikError } from "../../../../src/index.ts";
import {
  ACCOUNTS,
  type BankAnswers,
  type BankQuestion,
  FIRST_BALANCE,
  type Ledger,
  type Posting,
  type Stamp,
  type Totals,
  type Transfer,
  type TransferReply,
} from "./protocol.ts";

const LOCK = "vault";
/** The shortest that a lock may have, so that a short run sees it end. */
const LEASE_MS = 5_000;
/** A client waits so long for the lock. It is longer than a lease, so that some of them outlive a holder that was killed. */
const LOCK_TIMEOUT_MS = 8_000;
const STAMP_EVERY_MS = 20;
const RETRY_MS = 200;

class NotEnough extends Error {}

/** The collections of one member, and what the harness asks of them. */
export class MemberBank {
  readonly #group: CollectionGroup;
  readonly #stampFile: string;
  readonly #accounts;
  readonly #postings;
  readonly #present;
  readonly #locks;

  /** @param stampFile - the resource that the lock protects. It lies outside of the group */
  constructor(group: CollectionGroup, stampFile: string) {
    this.#group = group;
    this.#stampFile = stampFile;
    this.#accounts = group.collection(defineMap<string, number>("accounts"));
    this.#postings = group.collection(defineMap<string, Posting>("postings"));
    this.#present = group.collection(defineMap<number, string>("present"));
    this.#locks = group.collection(defineLocks("locks"));
    void this.#appear();
  }

  async answer(asked: BankQuestion): Promise<BankAnswers[BankQuestion["ask"]]> {
    switch (asked.ask) {
      case "open-accounts":
        return this.#openAccounts();
      case "transfer":
        return this.#transfer(asked.transfer);
      case "totals":
        return this.#totals();
      case "ledger":
        return this.#ledger();
      case "rest":
        await this.#present.delete(process.pid);
        return null;
    }
  }

  /** Writes the key of this process. The library keeps it while the process lives. */
  async #appear(): Promise<void> {
    for (;;) {
      try {
        await this.#group.when.online();
        await this.#present.set(process.pid, this.#group.name, { leaseMs: LEASE_MS });
        return;
      } catch (error) {
        if (MosaikError.is(error, "closed")) return;
        await sleep(RETRY_MS);
      }
    }
  }

  async #openAccounts(): Promise<null> {
    await this.#group.transaction((on) => {
      for (const account of ACCOUNTS) on(this.#accounts).set(account, FIRST_BALANCE);
    });
    return null;
  }

  async #transfer(transfer: Transfer): Promise<TransferReply> {
    try {
      if (transfer.holdMs === undefined) await this.#post(transfer);
      else await this.#postLocked(transfer, transfer.holdMs);
      return { outcome: "ok", reason: "" };
    } catch (error) {
      return replyOf(error);
    }
  }

  #post({ id, from, to, amount }: Transfer, lease?: Lease): Promise<unknown> {
    const options = lease === undefined ? {} : { lease };
    return this.#group.transaction((on) => {
      const left = (this.#accounts.get(from) ?? 0) - amount;
      if (left < 0) throw new NotEnough();
      on(this.#accounts).set(from, left, options);
      on(this.#accounts).set(to, (this.#accounts.get(to) ?? 0) + amount, options);
      on(this.#postings).set(id, { id, from, to, amount, token: lease?.token ?? 0 });
    });
  }

  async #postLocked(transfer: Transfer, holdMs: number): Promise<void> {
    const signal = AbortSignal.timeout(LOCK_TIMEOUT_MS);
    const lease = await this.#locks.acquire(LOCK, { leaseMs: LEASE_MS, signal });
    try {
      this.#stamp(lease);
      await this.#post(transfer, lease);
      const endMs = performance.now() + holdMs;
      while (this.#stamp(lease) && performance.now() < endMs) await sleep(STAMP_EVERY_MS);
    } finally {
      await lease.release();
    }
  }

  /** Writes to the file that this process holds the lock. Returns false if it does not. */
  #stamp(lease: Lease): boolean {
    // The clock is read first. So the lock was still held at that time, even if this process is paused here.
    const stamp: Stamp = { token: lease.token, pid: process.pid, ns: Number(process.hrtime.bigint()) };
    if (!lease.isHeld) return false;
    appendFileSync(this.#stampFile, `${JSON.stringify(stamp)}\n`);
    return true;
  }

  async #totals(): Promise<Totals | null> {
    try {
      await this.#group.sync();
    } catch (error) {
      if (MosaikError.is(error)) return null;
      throw error;
    }
    const sum = [...this.#accounts.values()].reduce((total, balance) => total + balance, 0);
    return { sum, postings: this.#postings.size };
  }

  async #ledger(): Promise<Ledger> {
    await this.#group.sync();
    return {
      balances: Object.fromEntries([...this.#accounts].sort()),
      postings: [...this.#postings.values()],
      present: [...this.#present.keys()],
      holders: this.#locks.holders(LOCK).length,
    };
  }
}

function replyOf(error: unknown): TransferReply {
  if (error instanceof NotEnough) return { outcome: "refused", reason: "not-enough" };
  if (error instanceof DOMException && error.name === "TimeoutError") return { outcome: "refused", reason: "no-lock" };
  if (!MosaikError.is(error)) return { outcome: "unexpected", reason: inspect(error) };
  const outcomes = { applied: "ok", "not-applied": "refused", unknown: "unknown" } as const;
  // An error without an outcome claims that no effect was possible.
  return { outcome: outcomes[error.outcome ?? "not-applied"], reason: error.code };
}

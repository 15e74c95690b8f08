import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Cluster } from "../cluster.ts";
import type { NodeProcess } from "../node-process.ts";
import { type BankFindings, type StrongRead, type TransferAttempt, wrongBetween, wrongInPeace } from "./checker.ts";
import { ACCOUNTS, type Ledger, type Stamp, type Transfer } from "./protocol.ts";

/** Clients that transfer without a lock, and those that take it first. */
const FREE_CLIENTS = 6;
const LOCKED_CLIENTS = 3;
const PERIOD_MS = { from: 50, to: 350 } as const;
const AMOUNT_MAX = 400;
const HOLD_MS_MAX = 300;
/** Without faults the members must be equal within this time. The leases of processes that were killed must be over. */
const PEACE_MS = 30_000;
const LOOK_EVERY_MS = 200;

/** Moves money between accounts of the group, and keeps what its members answered. */
export class BankClients {
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  readonly #attempts: TransferAttempt[] = [];
  readonly #reads: StrongRead[] = [];
  readonly #running: readonly Promise<void>[];
  #acknowledged = 0;
  #isStopped = false;

  private constructor(cluster: Cluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    const repeat = (count: number, step: () => Promise<void>): Promise<void>[] =>
      Array.from({ length: count }, () => this.#repeat(step));
    this.#running = [
      ...repeat(FREE_CLIENTS, () => this.#transfer(undefined)),
      ...repeat(LOCKED_CLIENTS, () => this.#transfer(this.#random.between(0, HOLD_MS_MAX))),
      ...repeat(1, () => this.#read()),
    ];
  }

  /** Gives each account its first balance, and begins. */
  static async start(cluster: Cluster, random: SeededRandom): Promise<BankClients> {
    await cluster.members[0]?.ask({ ask: "open-accounts" });
    return new BankClients(cluster, random);
  }

  /** Waits until each client has finished its last transfer. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  /**
   * Compares the members. Then kills all of them while one holds the lock, and compares them again once they have
   * restarted. Needs all members, and an open network.
   */
  async finish(): Promise<BankFindings> {
    const { members } = this.#cluster;
    const stalls: string[] = [];
    await this.#settled(stalls, wrongBetween);
    await this.#killHolder();
    await this.#cluster.startAll();
    const living = members.map(({ pid }) => pid ?? 0);
    const ledgers = await this.#settled(stalls, (found) => wrongInPeace(found, living));
    // A process that stays present renews its lease, which only adds to the syncs that are counted later.
    await Promise.allSettled(members.map((member) => member.ask({ ask: "rest" })));
    return { attempts: this.#attempts, reads: this.#reads, stamps: this.#stamps, ledgers, stalls };
  }

  get #stamps(): readonly Stamp[] {
    const [first] = this.#cluster.members as [NodeProcess];
    const { stampFile } = first.init;
    const lines = existsSync(stampFile) ? readFileSync(stampFile, "utf8").split("\n") : [];
    return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Stamp);
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await sleep(this.#random.between(PERIOD_MS.from, PERIOD_MS.to));
      if (!this.#isStopped) await step();
    }
  }

  async #transfer(holdMs: number | undefined): Promise<void> {
    const member = this.#random.pick(this.#cluster.members);
    if (member.isListening) await this.#ask(member, holdMs);
  }

  async #ask(member: NodeProcess, holdMs: number | undefined): Promise<void> {
    const from = this.#random.below(ACCOUNTS.length);
    const to = (from + this.#random.between(1, ACCOUNTS.length - 1)) % ACCOUNTS.length;
    const transfer: Transfer = {
      id: `transfer-${this.#attempts.length}`,
      from: ACCOUNTS[from] as string,
      to: ACCOUNTS[to] as string,
      amount: this.#random.between(1, AMOUNT_MAX),
      holdMs,
    };
    // It counts as unknown until there is an answer. A member that is killed gives none.
    const attempt: TransferAttempt = { transfer, reply: { outcome: "unknown", reason: "no-answer" } };
    this.#attempts.push(attempt);
    attempt.reply = await member.ask({ ask: "transfer", transfer }).catch(() => attempt.reply);
    if (attempt.reply.outcome === "ok") this.#acknowledged++;
  }

  async #read(): Promise<void> {
    const member = this.#random.pick(this.#cluster.members);
    if (!member.isListening) return;
    const acknowledgedBefore = this.#acknowledged;
    const totals = await member.ask({ ask: "totals" }).catch(() => null);
    if (totals !== null) this.#reads.push({ ...totals, acknowledgedBefore, begunAfter: this.#attempts.length });
  }

  /** Kills all members while one of them holds the lock. */
  async #killHolder(): Promise<void> {
    const { members } = this.#cluster;
    const [first] = members as [NodeProcess];
    let isOver = false;
    const holding = this.#ask(first, PEACE_MS).finally(() => {
      isOver = true;
    });
    while (!isOver && (await ledgerOf(first))?.holders !== 1) await sleep(LOOK_EVERY_MS);
    await Promise.all(members.map((member) => member.kill()));
    await holding;
  }

  /** Waits until all members answer and nothing is wrong. Notes what stays wrong. */
  async #settled(
    stalls: string[],
    wrongOf: (ledgers: readonly Ledger[]) => string | undefined,
  ): Promise<readonly Ledger[]> {
    const endMs = performance.now() + PEACE_MS;
    for (;;) {
      const answers = await Promise.all(this.#cluster.members.map(ledgerOf));
      const ledgers = answers.filter((ledger) => ledger !== undefined);
      const wrong = ledgers.length < answers.length ? "a member of the bank does not answer" : wrongOf(ledgers);
      if (wrong === undefined) return ledgers;
      if (performance.now() > endMs) {
        stalls.push(`${wrong}, ${PEACE_MS} ms after the faults`);
        return ledgers;
      }
      await sleep(LOOK_EVERY_MS);
    }
  }
}

/** Undefined if the member could not tell. */
function ledgerOf(member: NodeProcess): Promise<Ledger | undefined> {
  return member.ask({ ask: "ledger" }).catch(() => undefined);
}

import { atEndOfTurn } from "../../env/index.ts";
import { type OpenCall, waitingForGroup } from "../open-calls.ts";
import type { GroupCommit } from "./group-commit.ts";
import type { ClaimRequest, LockClaims, WriterClaim } from "./lock-claims.ts";
import type { LockLine } from "./lock-line.ts";

/** A plain write needs the lock only while it is in flight. */
const WRITE: ClaimRequest = { user: { idleSinceMs: Number.POSITIVE_INFINITY }, idleTimeoutMs: 1, joinsGroup: false };

export interface LockParts {
  readonly line: LockLine;
  readonly claims: LockClaims;
  readonly groupCommit: GroupCommit;
}

/**
 * Lends a transaction's writer lock to the calls that its callback makes outside of the transaction. The callback may
 * be awaiting such a call, so the call cannot wait for the commit. Giving the lock up instead would admit all other
 * writes, and a callback that cannot run again would fail if one of them conflicted.
 *
 * Calls borrow the lock in their order, one at a time, and only while the callback is paused. Each commits separately,
 * because it may belong to another request. Those that still wait when the callback ends queue like any other call.
 *
 * For example, a callback reads the stock, and awaits an `INSERT` on the database. That write passes the lock while the
 * writes of other callers keep waiting, so the stock is unchanged when the callback continues.
 */
export class LockLender {
  readonly #parts: LockParts;
  readonly #claim: WriterClaim;
  readonly #isPaused: () => boolean;
  /** Each function answers one waiting call. */
  readonly #waiting = new Set<(mayBorrow: boolean) => void>();
  #isOpen = true;

  constructor(parts: LockParts, claim: WriterClaim, isPaused: () => boolean) {
    this.#parts = parts;
    this.#claim = claim;
    this.#isPaused = isPaused;
    claim.onLoanChange = () => this.checkSoon();
  }

  /**
   * Waits for a loan, which the caller must `release`.
   *
   * @returns undefined if the callback has ended, or has lost the lock
   */
  lendForWrite(call: OpenCall, request: ClaimRequest = WRITE): Promise<WriterClaim | undefined> {
    if (!this.#isOpen) return Promise.resolve(undefined);
    const { claims, groupCommit, line } = this.#parts;
    // The loan's write must follow the commits that the callback has run on top of.
    groupCommit.flush();
    call.activity = line.waitText;
    return new Promise((resolve, reject) => {
      const answer = (mayBorrow: boolean): void =>
        resolve(mayBorrow ? claims.lend(this.#claim, call, request) : undefined);
      this.#waiting.add(answer);
      call.onEnd((cause) => this.#waiting.delete(answer) && reject(cause));
      this.checkSoon();
    });
  }

  /** Like `lendForWrite`, but also waits until this member has applied all earlier writes, as a slot would. */
  async lendForTransaction(call: OpenCall, request: ClaimRequest): Promise<WriterClaim | undefined> {
    const { claims, line } = this.#parts;
    const loan = await this.lendForWrite(call, request);
    let isCurrent = false;
    try {
      isCurrent =
        loan !== undefined && (await call.wait(line.send({ kind: "renew", id: 0 }), waitingForGroup)) === undefined;
      return isCurrent ? loan : undefined;
    } finally {
      if (!isCurrent) claims.release(loan);
    }
  }

  /** Call it whenever the callback may have paused. */
  checkSoon(): void {
    if (this.#waiting.size > 0) atEndOfTurn(() => this.#check());
  }

  close(): void {
    this.#isOpen = false;
    for (const answer of this.#waiting) answer(false);
    this.#waiting.clear();
  }

  #check(): void {
    for (const answer of this.#waiting) {
      if (this.#claim.borrower !== undefined || !this.#isPaused()) return;
      this.#waiting.delete(answer);
      answer(true);
    }
  }
}

/** A call does not know this type, because the lock builds on calls. */
export function lenderOf(call: OpenCall): LockLender | undefined {
  return call.lender as LockLender | undefined;
}

import { MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import type { Receipt } from "../../../../src/index.ts";
import type { CallOptions, Queryable, Result } from "../../../../src/sqlite/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import {
  ACCOUNTS,
  ADD_TO_BALANCE,
  CLOSE_USED_ACCOUNT,
  FIND_OVERDRAFTS,
  insertOf,
  readStatement,
  type Transfer,
  WRONG_STATEMENTS,
} from "./bank.ts";
import { alteredColumn, type Extra, largeWrite } from "./extras.ts";
import type { Attempt, Ledger } from "./ledger.ts";
import { type Home, isAlive, type Members, pause } from "./members.ts";

export const TRANSFERS = "transfers";
const TIMEOUT_MS = 3_000;
const THINK_MS_MAX = 550;
const AMOUNT_MAX = 400;
const STEPS_MAX = 20_000;
const BACKUPS_MAX = 3;
/** A connection that stalls for this long loses the writer lock. */
const STALL_MS = 6_000;
/** Codes of errors that a call may give while there are faults. */
export const EXPLAINED = [
  "group-offline",
  "outcome-unknown",
  "result-unavailable",
  "overloaded",
  "closed",
  "storage-full",
] as const;
/** Reasons for which a correct transfer may be rejected: an overdraft, and other tellers. */
const ORDINARY_REASONS = ["check", "conflict"];
const ABANDONED = new Error("abandoned");
const UNDONE = new Error("undone");

/** The state that the tellers of one run share. */
export interface BankContext {
  readonly members: Members;
  readonly ledger: Ledger;
  readonly operations: { ok: number; notApplied: number; unknown: number };
  /** Once all has `healed`, no teller stalls. From `calm` on, no call may fail. When it is `over`, tellers end after their present call. */
  phase: "faults" | "healed" | "calm" | "over";
  /** Large writes are expensive to simulate, so a run has only a few. */
  largeWritesLeft: number;
  readonly hasRegions: boolean;
}

/**
 * True if the faults or the links explain this error. Logs keep as few as eight entries here, so a member in a far region can fall behind them in a
 * rush without any fault, and then copies the effects of its own writes.
 */
export function isExplained(error: unknown, { phase, hasRegions }: Pick<BankContext, "phase" | "hasRegions">): boolean {
  if (phase === "faults" || phase === "healed") return MosaikError.is(error, ...EXPLAINED);
  return hasRegions && MosaikError.is(error, "result-unavailable");
}

type Ended<T> = { readonly value: T } | { readonly error: unknown };
type Write = (transfer: Transfer, options: CallOptions) => Promise<Result | undefined>;

/** A program on one member that uses the bank, until its process ends. */
export class Teller {
  readonly #context: BankContext;
  readonly #home: Home;
  readonly #id: number;
  readonly #random: SeededRandom;
  #transfers = 0;
  #hasEnded = false;

  constructor(context: BankContext, home: Home, id: number) {
    this.#context = context;
    this.#home = home;
    this.#id = id;
    this.#random = context.members.simulation.random.fork(`teller/${id}`);
  }

  get isDone(): boolean {
    return this.#hasEnded || !isAlive(this.#home);
  }

  async run(): Promise<void> {
    const { db } = this.#home;
    const inTransaction = () => this.#transfer((transfer, options) => this.#transact(transfer, options));
    const inStatement = () => this.#transfer((transfer, options) => db.query(...insertOf(transfer, true), options));
    const inBatch = () => this.#transfer((transfer, options) => this.#batch(transfer, options));
    const onConnection = () => this.#transfer((transfer, options) => this.#connect(transfer, options));
    const acts = [
      ...[inTransaction, inTransaction, onConnection, inStatement, inStatement],
      () => (this.#random.chance(1, 2) ? this.#transferWithExtra() : inBatch()),
      // Concurrent writes share a batch of the engine.
      () => Promise.all([inStatement(), this.#transferWrongly(), inBatch()]),
      () => this.#readStrongly(),
      () => this.#readStrongly(),
      () => this.#readWeakly(),
      () => (this.#random.chance(1, 10) ? this.#backUp() : this.#readWeakly()),
    ];
    await this.#call("when.online", () => db.when.online());
    while (this.#context.phase !== "over" && isAlive(this.#home)) {
      await this.#random.pick(acts)();
      await pause(this.#home, this.#random.between(1, THINK_MS_MAX));
    }
    this.#hasEnded = true;
  }

  async #batch(transfer: Transfer, options: CallOptions, last?: Extra["statement"]): Promise<Result | undefined> {
    const { source, target, amount } = transfer;
    const statements = [
      insertOf(transfer, false),
      [ADD_TO_BALANCE, [amount, target]],
      [ADD_TO_BALANCE, [-amount, source]],
      ...(last === undefined ? [] : [last]),
    ] as const;
    return (await this.#home.db.batch(statements, options))[0];
  }

  /** Computes the balance outside of SQL, so a transaction that commits on a stale read makes money or loses it. */
  async #add(on: Pick<Queryable, "query">, amount: number, id: number): Promise<void> {
    const { rows } = await on.query<{ balance: number }>("SELECT balance FROM accounts WHERE id = ?", [id]);
    if (this.#random.chance(1, 3)) await pause(this.#home, this.#random.between(1, 60));
    await on.query("UPDATE accounts SET balance = ? WHERE id = ?", [(rows[0]?.balance ?? Number.NaN) + amount, id]);
  }

  /** Some holders stall until they have lost the lock. Like a careless program, it then continues after an error, and tries to commit. */
  async #connect(transfer: Transfer, options: CallOptions): Promise<Result> {
    const { members } = this.#context;
    await using connection = this.#home.db.connect();
    await connection.query("BEGIN", [], options);
    members.holder = this.#home.node;
    try {
      await this.#add(connection, transfer.amount, transfer.target);
      if (this.#context.phase === "faults" && this.#random.chance(1, 15)) {
        await pause(this.#home, STALL_MS);
        await connection.query(FIND_OVERDRAFTS).catch(() => undefined);
      }
      await this.#add(connection, -transfer.amount, transfer.source);
      const inserted = await connection.query(...insertOf(transfer, false));
      await connection.query("COMMIT");
      return inserted;
    } finally {
      members.holder = undefined;
    }
  }

  #transact(transfer: Transfer, options: CallOptions): Promise<Result> {
    const addAndUndo = async (on: Queryable): Promise<never> => {
      await this.#add(on, 1, transfer.target);
      throw UNDONE;
    };
    const move = async (on: Queryable): Promise<Result> => {
      await this.#add(on, transfer.amount, transfer.target);
      if (this.#random.chance(1, 4))
        await on.transaction(addAndUndo).catch((error: unknown) => error === UNDONE || Promise.reject(error));
      await this.#add(on, -transfer.amount, transfer.source);
      const inserted = await on.query(...insertOf(transfer, false));
      if (this.#random.chance(1, 2)) await on.query(FIND_OVERDRAFTS);
      if (this.#random.chance(1, 4)) await on.query(CLOSE_USED_ACCOUNT, [transfer.source]).catch(ignoreRestriction);
      return inserted;
    };
    return this.#home.db.transaction(move, { ...options, ...(this.#random.chance(1, 2) && this.#home.optimistic) });
  }

  #transferWrongly(): Promise<void> {
    const { reason, sql } = this.#random.pick(WRONG_STATEMENTS);
    return this.#transfer(
      async (transfer, options) => {
        await this.#batch(transfer, { ...options, maxSteps: STEPS_MAX }, [sql]);
        throw new RunViolation("outcomes", `this statement succeeded: ${sql}`);
      },
      (error) => MosaikError.is(error, "command-rejected") && error.details.reason === reason,
    );
  }

  async #transferWithExtra(): Promise<void> {
    const { members, largeWritesLeft } = this.#context;
    const { node } = this.#home;
    const isLarge = largeWritesLeft > 0 && this.#random.chance(1, 2);
    const { name, statement } = (isLarge ? largeWrite : alteredColumn)(this.#random);
    if (isLarge) {
      this.#context.largeWritesLeft--;
      members.holder = node;
    }
    const write: Write = async (transfer, options) => {
      const result = await this.#batch(transfer, options, statement);
      members.simulation.trace.add(node.name, `has committed ${name}`);
      return result;
    };
    await this.#transfer(write);
    if (isLarge) members.holder = undefined;
  }

  /** @param isExpected - recognizes a further error with which the write may be rejected */
  async #transfer(write: Write, isExpected?: (error: unknown) => boolean): Promise<void> {
    const { ledger } = this.#context;
    const random = this.#random;
    const source = random.below(ACCOUNTS);
    const target = (source + random.between(1, ACCOUNTS - 1)) % ACCOUNTS;
    const id = this.#id * 1_000_000 + this.#transfers++;
    const attempt: Attempt = { transfer: { id, source, target, amount: random.between(1, AMOUNT_MAX) } };
    ledger.attempts.set(id, attempt);
    const controller = new AbortController();
    const { signal } = controller;
    if (random.chance(1, 10)) void pause(this.#home, random.between(0, 4)).then(() => controller.abort(ABANDONED));
    const isRejection = (error: unknown): boolean =>
      isExpected?.(error) === true ||
      (MosaikError.is(error, "command-rejected") && ORDINARY_REASONS.includes(String(error.details.reason)));
    const end = ledger.history.begin(this.#id, "append", TRANSFERS, id);
    const ended = await this.#call(
      `transfer ${id}`,
      () => write(attempt.transfer, { timeoutMs: TIMEOUT_MS, signal }),
      (error) => isRejection(error) || (signal.aborted && (error === ABANDONED || isUnknown(error))),
    );
    if ("value" in ended) {
      end.ok(null);
      Object.assign(attempt, {
        isApplied: true,
        evidence: "it was acknowledged",
        luck: ended.value?.rows[0]?.["luck"],
      });
      if (random.chance(1, 4) && ended.value?.position) await this.#readOwnWrite(id, ended.value.position);
    } else if (MosaikError.is(ended.error, "result-unavailable")) {
      end.ok(null);
      Object.assign(attempt, { isApplied: true, evidence: `it failed with ${ended.error}` });
    } else if (isUnknown(ended.error)) {
      end.unknown();
      await this.#lookUp(attempt, ended.error, isRejection);
    } else {
      end.fail();
      Object.assign(attempt, { isApplied: false, evidence: `it failed with ${ended.error}` });
    }
  }

  /** Asks any member what became of a write. */
  async #lookUp(attempt: Attempt, error: MosaikError, isRejection: (error: unknown) => boolean): Promise<void> {
    const { receipt } = error.details as { readonly receipt?: Receipt };
    if (receipt === undefined) throw new RunViolation("outcomes", `${error} has no receipt`, error);
    await pause(this.#home, this.#random.between(1, 50));
    const asked = this.#anyMember();
    const answer = await this.#call(
      "outcomeOf",
      () => asked.db.outcomeOf(receipt, { timeoutMs: TIMEOUT_MS }),
      (cause) => isRejection(cause) || MosaikError.is(cause, "outcome-unknown"),
      asked,
    );
    if ("error" in answer && !isRejection(answer.error)) return;
    attempt.isApplied = "value" in answer && answer.value !== undefined;
    attempt.evidence = `outcomeOf on ${asked.node.name} reported the opposite`;
  }

  async #readStrongly(): Promise<void> {
    const { ledger } = this.#context;
    const { db, node } = this.#home;
    const end = ledger.history.begin(this.#id, "read", TRANSFERS);
    const read = await this.#call("a strong read", () => readStatement(db, { timeoutMs: TIMEOUT_MS }));
    if ("error" in read) return end.fail();
    end.ok(read.value.ids);
    ledger.checkStatement(`a strong read on ${node.name}`, read.value);
  }

  async #readWeakly(): Promise<void> {
    const { db, node } = this.#home;
    const read = await this.#call("a weak read", () =>
      readStatement(db, { timeoutMs: TIMEOUT_MS, consistency: "weak" }),
    );
    if ("value" in read) this.#context.ledger.checkStatement(`a weak read on ${node.name}`, read.value);
  }

  async #readOwnWrite(id: number, atLeast: number): Promise<void> {
    const asked = this.#anyMember();
    const options = { timeoutMs: TIMEOUT_MS, consistency: { atLeast } };
    const read = await this.#call("a read with atLeast", () => readStatement(asked.db, options), undefined, asked);
    if ("value" in read && !read.value.ids.includes(id))
      throw new RunViolation("local-reads", `${asked.node.name} lacks transfer ${id} at position ${atLeast}`);
  }

  /** Reads slowly, so that writes and snapshots fall between the chunks. */
  async #backUp(): Promise<void> {
    const { backups, history } = this.#context.ledger;
    if (backups.length >= BACKUPS_MAX) return;
    const end = history.begin(this.#id, "read", TRANSFERS);
    const chunks: Uint8Array[] = [];
    const read = await this.#call("a backup", async () => {
      for await (const chunk of this.#home.db.backup()) {
        chunks.push(chunk);
        await pause(this.#home, this.#random.between(1, 1_500));
      }
    });
    if ("error" in read) return end.fail();
    const ids: number[] = [];
    end.ok(ids);
    backups.push({ node: this.#home.node.name, chunks, ids });
  }

  /**
   * Waits for a call of the product, and counts it.
   *
   * @param isExpected - true for an error that the teller provoked
   * @param home - the member that is called
   * @throws RunViolation `unexplained-failure`
   */
  async #call<T>(
    what: string,
    call: () => Promise<T>,
    isExpected: (error: unknown) => boolean = () => false,
    home = this.#home,
  ): Promise<Ended<T>> {
    const { members, operations, phase, hasRegions } = this.#context;
    const ending = members.waits.watch(home.node, what, call()).then(
      (value) => ({ value }),
      (error: unknown) => ({ error }),
    );
    const ended = home === this.#home ? await ending : await members.unlessDead(home, ending);
    if (ended === undefined) return { error: ABANDONED };
    if ("value" in ended) operations.ok++;
    else {
      const { error } = ended;
      if (error instanceof RunViolation) throw error;
      operations[isUnknown(error) ? "unknown" : "notApplied"]++;
      if (!isExpected(error) && !isExplained(error, { phase, hasRegions }))
        throw new RunViolation(
          "unexplained-failure",
          `${what} on ${home.node.name} in phase ${phase}: ${error}`,
          error,
        );
    }
    return ended;
  }

  #anyMember(): Home {
    return this.#random.pick([this.#home, ...this.#context.members.homes]);
  }
}

function ignoreRestriction(error: unknown): void {
  if (!MosaikError.is(error, "command-rejected") || !error.message.includes("FOREIGN KEY")) throw error;
}

export function isUnknown(error: unknown): error is MosaikError {
  return MosaikError.is(error) && (error.outcome === "unknown" || error.outcome === "applied");
}

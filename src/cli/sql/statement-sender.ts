/**
 * Holds a script's statements from `BEGIN` until `COMMIT`, and sends them as one write, which needs no writer lock and
 * only one round trip.
 */
import { boundaryOf } from "../../sqlite/text/index.ts";
import { NO_ANSWER, type RemoteConnection } from "./remote-connection.ts";
import type { ShellAnswer } from "./shell-output.ts";

/** A transaction with more statements reports only the total of its changes. */
const ITEMIZED_MAX = 100;

export class StatementSender {
  readonly #connection: RemoteConnection;
  readonly #onAnswer: (answer: ShellAnswer) => void;
  /** Starts with `BEGIN`, unless it is empty. */
  readonly #held: string[] = [];

  /**
   * @param onAnswer - called for each statement before the one that fails. The answer is empty if the statement was
   * held
   */
  constructor(connection: RemoteConnection, onAnswer: (answer: ShellAnswer) => void) {
    this.#connection = connection;
    this.#onAnswer = onAnswer;
  }

  /**
   * @param isLast - no input follows
   * @throws `CliFailure`
   */
  async send(sql: string, isLast: boolean): Promise<void> {
    const boundary = boundaryOf(sql);
    const { mayWrite, isInTransaction } = this.#connection;
    const startsWrite = mayWrite && !isInTransaction && boundary?.type === "begin" && !boundary.isReadOnly;
    if (this.#held.length === 0 ? startsWrite : boundary === undefined) return void this.#held.push(sql);
    if (boundary?.type === "commit" && (await this.#tryCommit())) return;
    await this.flush();
    this.#onAnswer(await this.#connection.execute(sql, isLast));
  }

  /**
   * Sends the held statements one by one, which leaves their transaction open.
   *
   * @throws `CliFailure`
   */
  async flush(): Promise<void> {
    for (const sql of this.#held.splice(0)) this.#onAnswer(await this.#connection.execute(sql, false));
  }

  /**
   * Drops the held statements after an error.
   *
   * @param count - how many of them came before that error
   */
  discard(count: number = this.#held.length): void {
    this.#held.length = 0;
    for (let at = 0; at < count; at++) this.#onAnswer(NO_ANSWER);
  }

  /** @returns false if nothing has run, because the statements only read */
  async #tryCommit(): Promise<boolean> {
    const statements = this.#held.slice(1);
    if (statements.every((sql) => /^select\b/i.test(sql))) return false;
    const outcome = await this.#connection.batch(statements);
    if ("error" in outcome) {
      this.discard(1 + outcome.failedIndex);
      throw outcome.error;
    }
    this.#held.length = 0;
    const isItemized = statements.length <= ITEMIZED_MAX;
    let total = 0;
    for (const { columns, rows, changes } of [NO_ANSWER, ...outcome.answers]) {
      this.#onAnswer({ columns, rows, changes, shownChanges: isItemized ? changes : 0 });
      total += changes;
    }
    this.#onAnswer({ ...NO_ANSWER, shownChanges: isItemized ? 0 : total });
    return true;
  }
}

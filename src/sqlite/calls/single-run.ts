/**
 * A transaction whose callback runs at most once, which is the default. Like a connection's, it takes the writer lock
 * first. Unlike that, it takes part in group commit, because its result or its error can be held back until everything
 * that it has seen is committed. A read-only one pins this member's copy instead of taking the lock.
 */
import type { Env, MosaikError } from "../../env/index.ts";
import { isConflict, rejection } from "./results.ts";
import { type LevelContext, Transaction } from "./transaction.ts";
import { TransactionLock } from "./transaction-lock.ts";
import type { TransactionRequest } from "./transaction-retries.ts";

const LOST_LOCK =
  "either a write that it made outside of `tx` changed what it had read, or it lost the writer lock to a failover or a long pause. " +
  "Write through `tx`, and retry the transaction if its callback is safe to repeat";
const LOST_PIN =
  "it is read-only, and took so long that a write changed what it had read. Retry it, or await less between its statements";

export async function runOnce<T>(env: Env, context: LevelContext, request: TransactionRequest<T>): Promise<T> {
  const { runner, call, work, settings } = request;
  const transaction = new Transaction(runner, settings, new TransactionLock(env, runner));
  const why = transaction.isReadOnly ? LOST_PIN : LOST_LOCK;
  try {
    if (transaction.isReadOnly || !(await transaction.lock.acquireSingle(call))) await transaction.pin(call);
    await transaction.catchUp(call);
    // After a long wait, the callback would otherwise have its effects, and then run out of time.
    call.restartTimeout();
    const value = await transaction.run(call, context, work).catch(async (cause: unknown) => {
      throw !transaction.hasConflict && (await transaction.confirmResults()) ? cause : notApplied(why);
    });
    await transaction.commit().catch((cause: unknown) => {
      throw isConflict(cause) ? notApplied(why) : cause;
    });
    return value;
  } finally {
    transaction.end();
  }
}

function notApplied(why: string): MosaikError {
  const text = `database is locked: the transaction wrote nothing, and its callback does not run again: ${why}`;
  return rejection("conflict", text, "SQLITE_BUSY");
}

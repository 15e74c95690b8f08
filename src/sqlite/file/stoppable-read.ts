// Runs a read that can be stopped midway. SQLite runs a statement synchronously, so a slow or abandoned read would
// otherwise block all other requests on its thread.
//
// The stop rule is installed only for the duration of the read. A write must never be stopped by the clock, because it
// has to have the same outcome on all members.
//
// For example, a write arrives while a long scan runs on the SQL thread. The engine's rule stops the scan, whose
// outcome then satisfies `isStopped`. The write runs, and the scan starts again on a reader thread without its caller
// noticing.
import { STOPPED } from "../sql/budget.ts";
import { runRead, type SqlRead } from "../sql/commands.ts";
import type { SqlConnection } from "../sql/connection.ts";
import type { SqlOutcome } from "../sql/outcome.ts";

/**
 * The rule is checked once per this many units of work (progress callbacks, pages or large values). A small read ends
 * before the first check, so it is never stopped, even if its thread was paused.
 */
const WORK_PER_CHECK = 16;

export interface StopRule {
  nowMs(): number;
  /**
   * @param elapsedMs - the time since the first check, which excludes loading the schema and compiling the statement
   */
  shouldStop(elapsedMs: number): boolean;
}

export const isStopped = (outcome: SqlOutcome): boolean => "reason" in outcome && outcome.reason === STOPPED.reason;

export function runStoppableRead(db: SqlConnection, read: SqlRead, rule: StopRule | undefined): SqlOutcome {
  if (rule === undefined) return runRead(db, read);
  let work = 0;
  let startMs: number | undefined;
  db.box.budget.shouldStop = (): boolean => {
    if (++work % WORK_PER_CHECK !== 0) return false;
    const nowMs = rule.nowMs();
    startMs ??= nowMs;
    return rule.shouldStop(nowMs - startMs);
  };
  try {
    return runRead(db, read);
  } finally {
    db.box.budget.shouldStop = undefined;
  }
}

/** Runs a read that may be stopped by the clock. A command must never be, because all members share its outcome. */
import { STOPPED } from "../sql/budget.ts";
import { runRead, type SqlRead } from "../sql/commands.ts";
import type { SqlConnection } from "../sql/connection.ts";
import type { SqlOutcome } from "../sql/outcome.ts";

/** So many ticks, pages or large values pass between two checks. A small read therefore finishes even if its thread is paused. */
const WORK_PER_CHECK = 16;

export interface StopRule {
  nowMs(): number;
  /** @param elapsedMs - since the first check, so it leaves out loading the schema and compiling */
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

import { resultOf } from "../queue/outcome-codec.ts";
import type { JobRecord } from "../state/queue/index.ts";

/** A report's progress. It is stored, so fields may only be added. */
export interface ReportProgress {
  /** The `markOf` the job when the report last ran. */
  readonly mark: string;
  /** The state machine has got that end. */
  readonly isSent?: true;
  /** Why it has not, and how often that has happened. */
  readonly error?: string;
  readonly failures?: number;
}

export function progressOf(report: JobRecord | undefined): ReportProgress | undefined {
  return report && (resultOf(report.progress) as ReportProgress | undefined);
}

import type { Written } from "../options.ts";

/** The edits that Bull Board has buttons for. Each result is false if the job's state does not allow it. */
export interface JobEditor {
  setValue(id: string, value: unknown): Written;
  reschedule(id: string, delayMs: number): Written;
  /** Deletes the jobs that it waits for, unless they are running. */
  deleteBlockers(id: string): Written;
  /** How many jobs it waits for. */
  countBlockers(id: string): number;
}

/** The method of a queue that returns its editor. It is not a symbol, so that a read-only view can block it. */
export const JOB_EDITOR = "~editor";

/** @throws `bad-option` if the queue was opened with `readOnly` */
export function jobEditorOf(queue: object): JobEditor {
  return (queue as Record<typeof JOB_EDITOR, () => JobEditor>)[JOB_EDITOR]();
}

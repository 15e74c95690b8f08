/** Questions of the harness about the job queue. */
export type JobsQuestion =
  /** Adds the jobs with the numbers from `from` up to, but not including, `to`. Repeating it adds nothing. */
  | { readonly ask: "add-jobs"; readonly from: number; readonly to: number }
  | { readonly ask: "job-progress" }
  /** How often `finish` has committed for each of the first `count` jobs. */
  | { readonly ask: "job-finishes"; readonly count: number };

export interface JobProgress {
  readonly isLeader: boolean;
  readonly finished: number;
  /** Jobs that have not ended. */
  readonly open: number;
  readonly failed: number;
  /** Handlers that are running in this process. */
  readonly running: number;
}

export interface JobsAnswers {
  readonly "add-jobs": null;
  readonly "job-progress": JobProgress;
  readonly "job-finishes": readonly number[];
}

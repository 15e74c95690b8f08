/**
 * Job runs: the members of a collections run, each with producers, workers, a schedule and a follower.
 *
 * - `plan.ts` picks the limits and faults of a seed, and `run.ts` executes them.
 * - `producer.ts` adds, awaits and cancels jobs, and `worker.ts` runs them.
 * - `handlers.ts` checks the running handlers, and `ledger.ts` checks what became of each job.
 * - `episodes.ts` has faults that outlast a worker's lease.
 * - `outage.ts` is a separate run, in which every job fails for an hour. It ends with the checks of `fairness.ts`.
 */
export { runOutage } from "./outage.ts";
export { runJobs } from "./run.ts";

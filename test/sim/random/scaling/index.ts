/**
 * Scaling runs: a group on disk with default timing, under an autoscaler that can only start, close and kill processes.
 *
 * - `plan.ts` picks the options and acts of a seed, and `run.ts` executes them.
 * - `fleet.ts` starts and stops the processes, and `load.ts` checks their writes and jobs.
 * - `scaling.ts` grows, shrinks and restarts the fleet, `full-stop.ts` stops all of it, and `scripts.ts` adds short-lived members.
 * - `vote-rules.ts` checks each change of the voters.
 */
export { runScaling } from "./run.ts";

/**
 * Service runs: servers and callers on whole nodes, and a ledger that records every call and every run of a handler.
 *
 * - `plan.ts` draws the plan of a seed, and the calls.
 * - `server.ts` and `caller.ts` are the applications.
 * - `ledger.ts` has the rules for single calls, and `run.ts` those for the end of a run.
 */
export { runServices } from "./run.ts";

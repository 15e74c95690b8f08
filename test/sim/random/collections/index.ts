/**
 * Collections runs: whole nodes with one group of collections, and clients that use all kinds of them.
 *
 * - `plan.ts` draws the plan of a seed, and `run.ts` plays it. `members.ts` starts the nodes and injects the faults.
 * - `client.ts` is a program on one node. It does one operation after the other.
 * - Each of `registers.ts`, `counters.ts`, `accounts.ts`, `duties.ts`, `sessions.ts`, `locks.ts` and `stocks.ts` has one use of collections, and the
 *   rules that must hold for it.
 * - `ledger.ts`, `bursts.ts` and `outcomes.ts` do the same for acknowledged writes, the writes of one tick and `outcomeOf`.
 * - `holders.ts` and `terms.ts` check leases and leader terms.
 * - `liveness.ts` checks that the group is still usable after the faults. Job and gateway runs share it.
 * - `episodes.ts` has the faults that only these runs have.
 * - `reader.ts` puts together what it is told by `watch`.
 */
export type { CollectionsInvariantName } from "../../invariants/index.ts";
export { runCollections } from "./run.ts";

/**
 * Access runs: whole nodes that admit each other by tickets, while tickets, rules, keys and secrets change.
 *
 * - `plan.ts` draws the plan of a seed, and `run.ts` plays it.
 * - `issuer.ts` makes tickets and forgeries, and is the key server.
 * - `member.ts` is a node with its configuration, and `load.ts` its program. `acts.ts` is the operator.
 * - `unauthenticated-peers.ts` and `hand-peer.ts` try to get in.
 * - `wiretap.ts` sees each frame that a member sends, and `model.ts` says whether its receiver may have it.
 */
export { runAccess } from "./run.ts";

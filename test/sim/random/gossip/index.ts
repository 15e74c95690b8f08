/**
 * Gossip runs test the pure parts of discovery, with five to twenty peers. Their network loses, doubles, reorders and forges frames, which no real
 * connection does. Meanwhile peers come, leave and crash, and clocks are wrong.
 *
 * A run is one event queue on virtual time. Its seed decides the conditions, each fault and each change. The invariants check all catalogs from
 * outside. They know what each peer really signed, and when it was really up.
 */
export { type GossipInvariantName, GossipViolation } from "./invariants.ts";
export { type GossipRunResult, runGossip } from "./run.ts";

/**
 * Gossip keeps the catalogs of neighbours in sync: the messages, the links that carry them, and the handling of
 * incoming news.
 */
export { ClockDrift } from "./clock-drift.ts";
export { type DiscoveryCounters, newCounters } from "./counters.ts";
export { DuplicateIdentity, type KeyConflict } from "./duplicate-identity.ts";
export { Gossip, type GossipEffect, type GossipInit } from "./gossip.ts";
export { GossipRunner } from "./gossip-runner.ts";
export { LinkLimit } from "./link-limit.ts";
export { LinkTable, type LinkTableOwner, type Neighbour } from "./link-table.ts";
export {
  DISCOVERY_PROTOCOL,
  type DialBackResult,
  decodeDigest,
  decodeDiscoveryHello,
  decodeNews,
  decodeTickets,
  encodeDigest,
  encodeDiscoveryHello,
  encodeNews,
  encodeTickets,
  FEATURE,
  FRAME,
  GOSSIP_FRAMES,
  type News,
} from "./messages.ts";

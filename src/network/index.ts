/**
 * A node combines discovery, groups, collections and streams. `Network` is its public API, and loads the rest on the
 * first `create`.
 */

export { internalsOf, type NodeInternals } from "./adapter-internals.ts";
export { asNetwork, Network } from "./network.ts";
export { createNode, type World } from "./node.ts";
export type { NetworkOptions, NetworkUpdate } from "./options.ts";

/** A node: puts discovery, groups, collections and streams together. `Network` is its public side, and loads the rest on the first `create`. */
export { asNetwork, Network } from "./network.ts";
export { createNode } from "./node.ts";
export type { NetworkOptions, NetworkUpdate } from "./options.ts";

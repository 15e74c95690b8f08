/**
 * Hostile peers of stream runs: members of the network that speak the protocol by hand.
 *
 * - `intrusions.ts` has what they do as consumers, `answers.ts` and `scripts.ts` what they do as producers.
 * - `checker.ts`, `dials.ts`, `isolation.ts`, `load.ts` and `HostileLine` check how honest peers react.
 */
export { Hostility } from "./hostility.ts";
export type { HostileLine } from "./line.ts";
export { HostilePeer } from "./peer.ts";

/**
 * A 0.1.0 peer in stream runs. Its consumers and producers speak the protocol by hand, and accept exactly the bytes that this version accepts.
 */
export { ReleasedPeer } from "./peer.ts";

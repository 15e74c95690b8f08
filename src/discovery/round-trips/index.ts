/** Measures the round-trip time to peers: which to probe and when, and the probe protocol. */
export { PROBE_PROTOCOL } from "./probes.ts";
export { RoundTrips } from "./round-trips.ts";

import type { PeerDirectory } from "../discovery/index.ts";
import type { Env, Logger, ProblemReporter } from "../env/index.ts";
import type { ConnectionCap, PeerLink } from "../matching/index.ts";
import type { Endpoint } from "../transport/index.ts";
import type { ConsumerHello } from "./messages.ts";

/** Shared by all producers and consumers of a network on this node, except for `counters`. */
export interface StreamContext {
  readonly env: Env;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly endpoint: Endpoint;
  readonly directory: PeerDirectory;
  /** The counters of the stream that this producer or consumer belongs to. */
  readonly counters: StreamCounters;
  readonly connectionCap: ConnectionCap;
  /** Reports an error that neither a user function nor a peer caused. */
  readonly onBug: (cause: unknown) => void;
  /**
   * Links to a producer on this node, as `Endpoint.dial` does for other nodes.
   *
   * @throws LinkRefused
   */
  readonly dialLocal: (opening: ConsumerHello) => PeerLink;
}

/**
 * Counters of a stream, which only grow. `itemsSent`, `bytesSent` and `itemsDropped` cover links that have ended.
 * `StreamRegistry` adds the open ones.
 */
export interface StreamCounters {
  itemsSent: number;
  bytesSent: number;
  itemsReceived: number;
  /** Values that a consumer wanted and did not get. */
  itemsDropped: number;
  /** Received values that could not be decoded, or that the schema rejected. */
  itemsInvalid: number;
}

export function newStreamCounters(): StreamCounters {
  return {
    itemsSent: 0,
    bytesSent: 0,
    itemsReceived: 0,
    itemsDropped: 0,
    itemsInvalid: 0,
  };
}

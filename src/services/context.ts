import type { PeerDirectory } from "../discovery/index.ts";
import type { Env, Logger, ProblemReporter } from "../env/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import type { PeerLink } from "../matching/index.ts";
import { DurationHistogram } from "../metrics/index.ts";
import type { ServiceRuntime } from "./define.ts";

/** What a client or server of one service needs from its node. */
export interface ServiceContext {
  readonly env: Env;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly directory: PeerDirectory;
  /** Reports an error that neither a user function nor a peer caused. */
  readonly onBug: (cause: unknown) => void;
  readonly id: UniqueId;
  readonly service: ServiceRuntime;
  readonly counters: ServiceCounters;
  /** Whether a peer, or this node, has a server for the service. */
  readonly isServedBy: (peer: PeerId) => boolean;
  /**
   * Links to the server of a peer, or of this node.
   *
   * @throws as `Endpoint.dial`
   */
  readonly dial: (peer: PeerId, signal: AbortSignal) => Promise<PeerLink>;
}

/** The counters of one service on this node, which only grow. */
export interface ServiceCounters {
  /** Calls of this node's clients that have ended, and those among them that ended with an error. */
  calls: number;
  callsFailed: number;
  /**
   * Calls whose handler failed, whose schemas differ, or that got no answer in time. Not a `Rejection`, a bad request,
   * or the caller's own abort.
   */
  callsUnserved: number;
  /** The last of those failed because the two sides have different schemas. */
  wasSchemaMismatch: boolean;
  /** `callsFailed` by error code, or `aborted`. */
  readonly callErrors: Map<string, number>;
  /** Leaves out the calls that the client rejected immediately. */
  readonly callDurations: DurationHistogram;
  /** Idempotent calls that were sent again because their link broke. */
  callsRepeated: number;
  /** Handlers that were started. */
  handled: number;
  /** Handlers that threw a `Rejection`. */
  handledRejected: number;
  /** Handlers that threw anything else, or whose reply could not be sent. */
  handledFailed: number;
  /** Calls that the server returned without starting them, because it was busy or closing. */
  passedOn: number;
}

export function newServiceCounters({ clock }: Env): ServiceCounters {
  const callDurations = new DurationHistogram(() => clock.monotonicUs());
  return {
    callErrors: new Map(),
    callDurations,
    calls: 0,
    callsFailed: 0,
    callsUnserved: 0,
    wasSchemaMismatch: false,
    callsRepeated: 0,
    handled: 0,
    handledRejected: 0,
    handledFailed: 0,
    passedOn: 0,
  };
}

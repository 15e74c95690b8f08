import type { Link, LinkClose, LinkOptions } from "../wire/index.ts";
import type { ConfigMismatchReporter } from "./config-mismatch-reporter.ts";
import { type Connection, DialError, type Protocol } from "./types.ts";

/** What the dialling and the accepting side of a handshake need from their endpoint. */
export interface HandshakeContext {
  readonly refusals: ConfigMismatchReporter;
  readonly isClosing: () => boolean;
  readonly linkOptions: (protocol: Protocol, signal: AbortSignal) => LinkOptions;
  /** Checks the gate. Both sides check again after the hellos, because a peer can lose its admission meanwhile. */
  readonly mayLink: (connection: Connection) => boolean;
  readonly adoptLink: (link: Link, connection: Connection) => void;
  /** Records a connection that ended during the hellos. */
  readonly onRefused: (close: LinkClose, connection: Connection) => void;
}

export function endpointClosed(): DialError {
  return new DialError("unreachable", "the endpoint is closed");
}

import type { PeerId } from "../identity/index.ts";
import { CLOSE, HandshakeError, initiateLink, type Link } from "../wire/index.ts";
import { type Endpoint, LinkRefused } from "./endpoint-types.ts";
import { endpointClosed, type HandshakeContext } from "./handshake-context.ts";
import type { LinkSecrets } from "./link-secrets.ts";
import { type Connection, DialError, type Protocol, type Transport } from "./types.ts";

export type DialOptions = Parameters<Endpoint["dial"]>[2];
export type AttemptOptions = DialOptions & { readonly onAnswer: () => void };
/** Opens the connection of one attempt. */
type Connect = (options: Parameters<Transport["dial"]>[2]) => Promise<Connection>;

const NOTHING = new Uint8Array(0);

interface LinkInitiatorOptions extends HandshakeContext {
  readonly secrets: LinkSecrets;
}

/** Sends the hello on outgoing connections, and finds a secret that the peer accepts. */
export class LinkInitiator {
  readonly #options: LinkInitiatorOptions;

  constructor(options: LinkInitiatorOptions) {
    this.#options = options;
  }

  throwIfRecentlyRejected(id: PeerId): void {
    const refusal = this.#options.secrets.recentRefusalOf(id);
    if (refusal !== undefined) throw new LinkRefused(refusal);
  }

  /**
   * Dials again with another secret, or another form of it, after a refusal (see `SecretProofs`). Other dials may
   * change the choice for this peer meanwhile, so the attempts are counted.
   */
  async dialWithEachSecret(protocol: Protocol, options: AttemptOptions, connect: Connect): Promise<Link> {
    for (let left = this.#options.secrets.proofs.choiceCount; ; left--) {
      let connection: Connection | undefined;
      try {
        return await this.#dialOnce(protocol, options, async (either) => {
          connection = await connect(either);
          return connection;
        });
      } catch (cause) {
        if (!(cause instanceof LinkRefused) || connection === undefined) throw cause;
        const { code, by } = cause.close;
        const isSecret = code === CLOSE.invalidProof && by === "peer";
        const hasMore = isSecret && this.#options.secrets.proofs.onRefused(connection);
        if (hasMore && left > 1) continue;
        if (isSecret && !hasMore) this.#options.secrets.onAllRefused(connection.remoteId, cause.close);
        this.#options.refusals.onDialled(connection, cause.close);
        throw cause;
      }
    }
  }

  async #dialOnce(protocol: Protocol, options: AttemptOptions, connect: Connect): Promise<Link> {
    const { signal, onAnswer, payload, sections } = options;
    const connection = await connect({ signal, onAnswer });
    onAnswer();
    try {
      this.#requireAdmitted(connection);
      const link = await initiateLink(connection, {
        ...this.#options.linkOptions(protocol, signal),
        payload: payload?.(connection) ?? NOTHING,
        sections: sections?.(connection),
      });
      if (this.#options.isClosing()) throw endpointClosed();
      // The peer may have lost its admission during the hellos.
      this.#requireAdmitted(connection);
      this.#options.adoptLink(link, connection);
      return link;
    } catch (cause) {
      throw this.#handleHandshakeFailure(cause, connection);
    }
  }

  /** @throws DialError */
  #requireAdmitted(connection: Connection): void {
    if (!this.#options.mayLink(connection))
      throw new DialError("handshake-failed", `the peer at ${connection.remoteAddress} is not admitted`);
  }

  /**
   * The error for the caller of a failed dial. A peer that closed the connection or did not respond has not rejected
   * us. So that case is a `DialError`, and the next address is tried.
   */
  #handleHandshakeFailure(cause: unknown, connection: Connection): unknown {
    if (!(cause instanceof HandshakeError)) {
      connection.destroy();
      return cause;
    }
    // Do not destroy the stream: its close frame may be in flight, and it closes automatically.
    const { close } = cause;
    this.#options.onRefused(close, connection);
    const isSilence = close.by === "none" || (close.by === "us" && close.code === CLOSE.handshakeTimeout);
    if (!isSilence) return new LinkRefused(close);
    return new DialError("handshake-failed", `${connection.remoteAddress}: ${close.reason}`, cause);
  }
}

import { assert, type OpenWaits } from "../env/index.ts";
import { acceptLink, CLOSE, HandshakeError } from "../wire/index.ts";
import type { ProtocolHandler } from "./endpoint-types.ts";
import type { HandshakeContext } from "./handshake-context.ts";
import { CarriedHandshakes } from "./multiplexer/carriers.ts";
import type { Connection, Protocol } from "./types.ts";

interface LinkAcceptorOptions extends HandshakeContext {
  readonly handlers: ReadonlyMap<Protocol, ProtocolHandler>;
  readonly handshakes: OpenWaits;
  readonly onBug: (cause: unknown) => void;
}

/** Answers the hello of each incoming connection, and passes the link to its protocol's handler. */
export class LinkAcceptor {
  readonly #carriedHandshakes = new CarriedHandshakes();
  readonly #options: LinkAcceptorOptions;

  constructor(options: LinkAcceptorOptions) {
    this.#options = options;
  }

  /**
   * Accepts a stream of a carrier. The transport counts the whole carrier as one connection, so the streams have their
   * own limit.
   */
  onMultiplexedStream(stream: Connection): void {
    if (!this.#carriedHandshakes.begin(stream.remoteId)) return stream.destroy();
    void this.onConnection(stream).finally(() => this.#carriedHandshakes.end(stream.remoteId));
  }

  onConnection(connection: Connection): Promise<void> {
    return this.#acceptConnection(connection).catch((cause: unknown) => {
      if (cause instanceof HandshakeError) {
        this.#options.onRefused(cause.close, connection);
        this.#options.refusals.onAccepted(connection, cause.close);
        return;
      }
      connection.destroy();
      if (!this.#options.isClosing()) this.#options.onBug(cause);
    });
  }

  async #acceptConnection(connection: Connection): Promise<void> {
    const handler = this.#options.handlers.get(connection.protocol);
    assert(handler !== undefined, "the transport must accept only registered protocols");
    const link = await this.#options.handshakes.run(undefined, (signal) =>
      acceptLink(connection, {
        ...this.#options.linkOptions(connection.protocol, signal),
        accept: (hello) =>
          this.#options.mayLink(connection)
            ? handler.accept(hello, connection)
            : { refuse: CLOSE.unknownPeer, reason: "this peer is not admitted" },
      }),
    );
    connection.endHandshake();
    if (!this.#options.isClosing() && this.#options.mayLink(connection)) {
      this.#options.adoptLink(link, connection);
      handler.onLink(link);
    } else {
      link.destroy();
    }
  }
}

import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

/**
 * The open sockets of a transport, from their creation to their close.
 *
 * Once a TLS socket wraps a TCP socket, only the TLS socket may be destroyed. Destroying or resetting the TCP socket
 * during a handshake can crash Node (a segmentation fault, seen with 20.20). So `wrap` replaces the TCP socket by the
 * TLS socket.
 */
export class OpenSockets {
  readonly #sockets = new Set<Socket>();
  readonly #wrappers = new WeakMap<Socket, TLSSocket>();

  add(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }

  wrap(tcp: Socket, tls: TLSSocket): void {
    this.#sockets.delete(tcp);
    this.#wrappers.set(tcp, tls);
    this.add(tls);
  }

  /** Destroys a TCP socket, through its TLS socket if it has one by now. */
  destroy(tcp: Socket): void {
    (this.#wrappers.get(tcp) ?? tcp).destroy();
  }

  /** Destroys all sockets. Resolves after the last `close` event. */
  async destroyAll(): Promise<void> {
    const closed = [...this.#sockets].map(
      (socket) =>
        new Promise<void>((resolve) => {
          socket.once("close", () => resolve());
          socket.destroy();
        }),
    );
    await Promise.all(closed);
  }
}

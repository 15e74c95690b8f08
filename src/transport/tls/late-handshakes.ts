import type { TLSSocket } from "node:tls";
import { type Env, LIMITS } from "../../env/index.ts";
import type { SocketReader } from "./socket-reader.ts";

/** A dialed TLS socket, and its reader. */
export type DialedSocket = readonly [TLSSocket, SocketReader];

/** How long a handshake may continue after its dial has timed out. */
const LATE_MS_MAX = 30_000;
/**
 * How long a finished handshake waits for a dial. The peer closes the connection if no hello follows within
 * `handshakeTimeoutMs`.
 */
const UNUSED_MS_MAX = LIMITS.handshakeTimeoutMs / 2;

interface LateHandshake {
  /** The dials that take the socket once it is secure, oldest first. */
  readonly takers: Set<(opened: DialedSocket) => void>;
  /** Set once the socket is secure. */
  take: (() => DialedSocket) | undefined;
}

/**
 * Keeps the place of a dial in the listen backlog of a busy peer.
 *
 * Node accepts one connection per event-loop tick, so a process that runs tasks of 500 ms accepts two per second. If
 * every dial that times out went to the back of that queue, a dozen dialers would keep it full of closed sockets
 * forever. So the first socket that times out stays open, and a later dial takes it if it finishes first. That dial
 * still opens a new socket, because a load balancer may lead it to a peer that is not stuck.
 */
export class LateHandshakes {
  readonly #env: Env;
  /** By address and protocol. */
  readonly #handshakes = new Map<string, LateHandshake>();

  constructor(env: Env) {
    this.#env = env;
  }

  /** Takes over a connected socket whose dial has timed out. It is destroyed unless it is the only one for its key. */
  keep(key: string, opened: DialedSocket): void {
    const [socket] = opened;
    if (socket.destroyed || this.#handshakes.has(key) || this.#handshakes.size >= LIMITS.dialsAtOnceMax)
      return void socket.destroy();
    const handshake: LateHandshake = { takers: new Set(), take: undefined };
    this.#handshakes.set(key, handshake);
    const take = (): DialedSocket => {
      this.#handshakes.delete(key);
      timer.cancel();
      socket.off("close", drop);
      return opened;
    };
    const drop = (): void => void take()[0].destroy();
    let timer = this.#env.after(LATE_MS_MAX, drop);
    socket.once("close", drop).once("secureConnect", () => {
      const [taker] = handshake.takers;
      if (taker !== undefined) return taker(take());
      handshake.take = take;
      timer.cancel();
      timer = this.#env.after(UNUSED_MS_MAX, drop);
    });
  }

  /** Returns the kept socket if its handshake has finished. */
  take(key: string): DialedSocket | undefined {
    return this.#handshakes.get(key)?.take?.();
  }

  /**
   * Passes the kept socket to `taker` when its handshake finishes.
   *
   * @returns a function that ends the wait
   */
  waitFor(key: string, taker: (opened: DialedSocket) => void): () => void {
    const takers = this.#handshakes.get(key)?.takers.add(taker);
    return () => takers?.delete(taker);
  }
}

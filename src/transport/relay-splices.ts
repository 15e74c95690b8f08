import { Buffer } from "node:buffer";
import { deferred, type Env, LIMITS, type Timer } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { Address, Circuit, Splice } from "./types.ts";

/** Length of a token: `TOKEN_MARK`, then random bytes. */
export const TOKEN_BYTES = 24;
/** The first byte of a token. A TLS handshake starts with 0x16, and text protocols with ASCII. */
export const TOKEN_MARK = 0xc1;

const PUNCHED = "punched via ";

/** A socket at the relay that has sent a token. */
export interface Leg {
  readonly bytesRead: number;
  /** Idempotent. */
  destroy(): void;
  /** Sets the one listener, which is never called from within a method of the leg. */
  onceClosed(listener: () => void): void;
}

/** The relay itself as one end of a circuit. Exactly one of its methods is called. */
export interface Taker<L> {
  onLeg(leg: L): void;
  onMissed(): void;
}

/** Runs once both legs have arrived, and makes sure that both close in the end. */
export type JoinLegs<L> = (one: L, other: L) => void;

interface OpenSplice<L> {
  readonly keys: readonly string[];
  /** The legs that have arrived and are still open. */
  readonly legs: Set<L>;
  /** The expiry of the tokens, and later the next idle check. */
  timer: Timer;
  readonly resolveClosed: () => void;
  readonly join: JoinLegs<L>;
  taker: Taker<L> | undefined;
  isJoined: boolean;
}

/**
 * The splices of a relay, for both transports: it issues tokens, and pairs the sockets that send them.
 *
 * A splice waits until both of its tokens are used, and is destroyed if that takes too long or if its first leg closes.
 * Once joined, it lasts until all its legs have closed, or until it is idle, as when both ends have vanished.
 */
export class RelaySplices<L extends Leg> {
  readonly #env: Env;
  readonly #open = new Set<OpenSplice<L>>();
  readonly #byUnusedToken = new Map<string, OpenSplice<L>>();
  #isClosed = false;

  constructor(env: Env) {
    this.#env = env;
  }

  /** False if no token is valid now. */
  get isExpecting(): boolean {
    return this.#byUnusedToken.size > 0;
  }

  /** Implements `Transport.splice`. */
  open(join: JoinLegs<L>): Splice {
    const tokens = [this.#newToken(), this.#newToken()] as const;
    const { promise: closed, resolve: resolveClosed } = deferred();
    const destroy = (): void => this.#destroySplice(splice);
    const timer = this.#env.after(LIMITS.relayTokenMs, destroy);
    const keys = tokens.map(keyOf);
    const splice: OpenSplice<L> = {
      keys,
      legs: new Set(),
      timer,
      resolveClosed,
      join,
      taker: undefined,
      isJoined: false,
    };
    this.#open.add(splice);
    for (const key of keys) this.#byUnusedToken.set(key, splice);
    if (this.#isClosed) destroy();
    return { tokens, closed, destroy };
  }

  /**
   * Accepts a socket that has sent a token. Returns false if the token is not valid, and the caller closes the socket.
   */
  arrive(token: Uint8Array, leg: L): boolean {
    const splice = this.#redeemToken(token);
    if (splice === undefined) return false;
    splice.legs.add(leg);
    leg.onceClosed(() => {
      splice.legs.delete(leg);
      if (!splice.isJoined || splice.legs.size === 0) this.#destroySplice(splice);
    });
    this.#joinIfComplete(splice);
    return true;
  }

  /**
   * Uses a token for the relay itself, which gets the socket that sends the other token.
   * @returns a function that destroys the splice
   */
  take(token: Uint8Array, taker: Taker<L>): () => void {
    const splice = this.#redeemToken(token);
    if (splice === undefined || splice.taker !== undefined) {
      taker.onMissed();
      return () => {};
    }
    splice.taker = taker;
    this.#joinIfComplete(splice);
    return () => this.#destroySplice(splice);
  }

  /** Destroys all splices, and those that are opened later. */
  close(): void {
    this.#isClosed = true;
    for (const splice of [...this.#open]) this.#destroySplice(splice);
  }

  #newToken(): Uint8Array {
    return Uint8Array.of(TOKEN_MARK, ...this.#env.random.bytes(TOKEN_BYTES - 1));
  }

  #redeemToken(token: Uint8Array): OpenSplice<L> | undefined {
    const key = keyOf(token);
    const splice = this.#byUnusedToken.get(key);
    this.#byUnusedToken.delete(key);
    return splice;
  }

  #joinIfComplete(splice: OpenSplice<L>): void {
    const [one, other] = splice.legs;
    if (one === undefined || (other === undefined && splice.taker === undefined)) return;
    splice.isJoined = true;
    splice.timer.cancel();
    if (other === undefined) return splice.taker?.onLeg(one);
    this.#closeWhenIdle(splice, () => one.bytesRead + other.bytesRead);
    splice.join(one, other);
  }

  #closeWhenIdle(splice: OpenSplice<L>, bytesRead: () => number): void {
    const before = bytesRead();
    splice.timer = this.#env.after(LIMITS.circuitIdleMs, () => {
      if (bytesRead() === before) this.#destroySplice(splice);
      else this.#closeWhenIdle(splice, bytesRead);
    });
  }

  #destroySplice(splice: OpenSplice<L>): void {
    if (!this.#open.delete(splice)) return;
    splice.timer.cancel();
    for (const key of splice.keys) this.#byUnusedToken.delete(key);
    for (const leg of splice.legs) leg.destroy();
    if (!splice.isJoined) splice.taker?.onMissed();
    splice.resolveClosed();
  }
}

function keyOf(token: Uint8Array): string {
  return Buffer.from(token).toString("latin1");
}

/** How a connection over a circuit describes its peer. */
export interface CircuitRoute {
  readonly remoteAddress: Address;
  readonly relay: PeerId | undefined;
}

/**
 * Returns the route to peer `id` over a circuit. Unless the peer is the relay at its own address, `remoteAddress` is
 * deliberately not `host:port`, so that the peer never counts as local, or as reached at an address.
 */
export function routeOf(id: PeerId, { relay, address, isPunch }: Circuit): CircuitRoute {
  if (isPunch === true) return { remoteAddress: `${PUNCHED}${UniqueId.short(relay)}`, relay: undefined };
  if (id === relay && address !== undefined) return { remoteAddress: address, relay: undefined };
  return { remoteAddress: `relay ${UniqueId.short(relay)}`, relay: address === undefined ? undefined : relay };
}

/**
 * True for a link that travels over a punched connection. It has no relay, but no address at which to probe its peer
 * either.
 */
export function isPunched({ remoteAddress }: { readonly remoteAddress: Address }): boolean {
  return remoteAddress.startsWith(PUNCHED);
}

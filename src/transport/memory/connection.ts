import { assert, type Env } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { ByteStreamHandlers } from "../../wire/index.ts";
import type { CircuitRoute } from "../relay-splices.ts";
import type { Address, Connection, Protocol } from "../types.ts";
import type { MemorySession, Pipe, PipeSignal, PipeSource, PipeTarget } from "./pipe.ts";

/** Lent bytes are overwritten with this value when their receiver has returned. */
const TAKEN_BACK = 0xdb;

/** The owner of one end of a connection: a transport, or the network for an address with no listener. */
export interface MemoryEndOwner {
  /** The environment of the node that receives arrivals. Undefined: arrivals wait. */
  arrivalEnv(end: MemoryConnection): Env | undefined;
  /** Called for all signals of the handshake. A reset is passed on only during the handshake. */
  onHandshake(end: MemoryConnection, signal: PipeSignal): void;
  /** Called by `Connection.endHandshake`. */
  onHandshakeEnd(end: MemoryConnection): void;
  /** Called after `onClose` of this end. */
  onGone(end: MemoryConnection): void;
}

export interface MemoryConnectionInit {
  readonly localAddress: Address;
  readonly remoteAddress: Address;
  /**
   * True for the side that dials, as with TLS. Lent bytes are overwritten when their receiver has returned, so that a
   * simulation finds code that keeps them.
   */
  readonly areBytesLent: boolean;
  readonly owner: MemoryEndOwner;
  /** Called when this end is closed or dead. */
  readonly onOver: () => void;
}

/**
 * One end of a connection in a `MemoryNetwork`.
 *
 * States: handshake → open → closed. An end is dead from the moment in which its node crashes: it calls no handler any
 * more, and answers arrivals with a reset. A closed end discards arrivals.
 */
export class MemoryConnection implements Connection, PipeSource, PipeTarget {
  readonly localAddress: Address;
  remoteAddress: Address;
  relay: PeerId | undefined;
  readonly areBytesLent: boolean;
  /** @internal Set when the hello is sent or received. */
  session!: MemorySession;
  readonly #onOver: () => void;
  #owner: MemoryEndOwner;
  /** The environment of the node that this end belongs to. Undefined while the end belongs to no node. */
  #env: Env | undefined;
  #state: "handshake" | "open" | "closed" | "dead" = "handshake";
  #remoteId: PeerId | undefined;
  #peer!: MemoryConnection;
  #incoming!: Pipe;
  #outgoing!: Pipe;
  /**
   * Dropped when this end is over. Otherwise the other end would keep this whole process in memory, and through it all
   * earlier ones.
   */
  #handlers: ByteStreamHandlers | undefined;
  #isPaused = false;
  #hasPeerEnded = false;
  #wasReset = false;
  /** The close of this end, if it closed before `start`. */
  #unreported: { readonly cause: Error | undefined } | undefined;

  constructor(init: MemoryConnectionInit) {
    this.localAddress = init.localAddress;
    this.remoteAddress = init.remoteAddress;
    this.areBytesLent = init.areBytesLent;
    this.#owner = init.owner;
    this.#onOver = init.onOver;
  }

  // ── For the network and the transports ──

  /** @internal Must be called once, before any other method. */
  connect(peer: MemoryConnection, incoming: Pipe, outgoing: Pipe): void {
    this.#peer = peer;
    this.#incoming = incoming;
    this.#outgoing = outgoing;
  }

  /** @internal The other end. */
  get peer(): MemoryConnection {
    return this.#peer;
  }

  /** @internal The environment of this end's node, even after a crash. */
  get env(): Env | undefined {
    return this.#env;
  }

  /** @internal Closed or dead. */
  get isOver(): boolean {
    return this.#state === "closed" || this.#state === "dead";
  }

  /** @internal Assigns this end to a node. */
  adopt(owner: MemoryEndOwner, env: Env): void {
    this.#owner = owner;
    this.#env = env;
  }

  /** @internal Makes this an end of a circuit. */
  reroute({ remoteAddress, relay }: CircuitRoute): void {
    this.remoteAddress = remoteAddress;
    this.relay = relay;
  }

  /** @internal */
  send(signal: PipeSignal): void {
    if (this.#state === "handshake" || this.#state === "open") this.#outgoing.signal(signal);
  }

  /** @internal The handshake is over. */
  becomeOpen(remoteId: PeerId): void {
    assert(this.#state === "handshake", "a connection must open only once");
    this.#remoteId = remoteId;
    this.#state = "open";
  }

  /** @internal Breaks the connection for this end only. The other end is not notified. */
  breakDown(cause: Error): void {
    if (this.#state === "handshake") this.#owner.onHandshake(this, { type: "reset" });
    else if (this.#state === "open") this.#markClosed(cause);
  }

  /**
   * @internal Called when the node crashes. If `isSilent`, the peer notices nothing until it sends something and the
   * host is back.
   */
  die(heir: MemoryEndOwner, isSilent: boolean): void {
    if (this.isOver) return;
    this.#state = "dead";
    this.#owner = heir;
    this.#handlers = undefined;
    if (!isSilent) this.#sendResetOnce();
    this.#incoming.rearm();
    this.#onOver();
  }

  // ── Connection ──

  get remoteId(): PeerId {
    assert(this.#remoteId !== undefined, "the peer's id is unknown until the handshake completes");
    return this.#remoteId;
  }

  get protocol(): Protocol {
    return this.session.protocol;
  }

  exportKey(label: string, context: Uint8Array, length: number): Uint8Array {
    return this.session.exporter.export(label, context, length);
  }

  endHandshake(): void {
    this.#owner.onHandshakeEnd(this);
  }

  start(handlers: ByteStreamHandlers): void {
    assert(this.#handlers === undefined, "a connection must be started only once");
    this.#handlers = handlers;
    const unreported = this.#unreported;
    if (unreported === undefined) this.#incoming.arm();
    else this.#defer(() => handlers.onClose(unreported.cause));
  }

  write(bytes: Uint8Array): boolean {
    return this.#state === "open" && this.#outgoing.write(bytes);
  }

  get bufferedBytes(): number {
    return this.#state === "open" ? this.#outgoing.unsentBytes : 0;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (this.#state === "open") this.#incoming.arm();
  }

  end(): void {
    if (this.#state === "open") this.#outgoing.end();
  }

  destroy(): void {
    if (this.isOver) return;
    this.#sendResetOnce();
    this.#markClosed(undefined);
  }

  // ── For the pipes ──

  arrivalEnv(): Env | undefined {
    return this.#owner.arrivalEnv(this);
  }

  get isReading(): boolean {
    return this.#state !== "open" || (this.#handlers !== undefined && !this.#isPaused);
  }

  onBytes(bytes: Uint8Array): void {
    if (this.#state === "open") {
      this.#handlers?.onData(bytes);
      if (this.areBytesLent) bytes.fill(TAKEN_BACK);
    } else if (this.#state === "dead") this.#sendResetOnce();
  }

  onSignal(signal: PipeSignal): void {
    if (this.#state === "dead") {
      if (signal.type !== "reset") this.#sendResetOnce();
    } else if (this.#state === "handshake") {
      this.#owner.onHandshake(this, signal);
    } else if (this.#state === "open") {
      if (signal.type === "end") this.#onEnd();
      else if (signal.type === "reset") this.#markClosed(new Error("connection reset by peer"));
      else this.#owner.onHandshake(this, signal);
    }
  }

  onDrain(): void {
    this.#defer(() => {
      if (this.#state === "open") this.#handlers?.onDrain();
    });
  }

  onEndSent(): void {
    this.#finishIfEnded();
  }

  #onEnd(): void {
    this.#hasPeerEnded = true;
    this.#handlers?.onEnd();
    this.#finishIfEnded();
  }

  #finishIfEnded(): void {
    if (this.#state === "open" && this.#hasPeerEnded && this.#outgoing.isEndSent) this.#markClosed(undefined);
  }

  /** Sends one reset. A dead end answers every arrival, but the first reset is enough. */
  #sendResetOnce(): void {
    if (this.#wasReset) return;
    this.#wasReset = true;
    this.#outgoing.reset();
  }

  #markClosed(cause: Error | undefined): void {
    this.#state = "closed";
    this.#defer(() => {
      if (this.#state !== "closed") return;
      if (this.#handlers === undefined) this.#unreported = { cause };
      else this.#handlers.onClose(cause);
      this.#handlers = undefined;
      this.#owner.onGone(this);
    });
    this.#onOver();
  }

  #defer(callback: () => void): void {
    this.#env?.after(0, callback);
  }
}

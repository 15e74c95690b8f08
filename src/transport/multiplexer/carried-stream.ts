import { type Clock, LIMITS, queueMicrotask } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type ByteStreamHandlers, DecodeError, type Link } from "../../wire/index.ts";
import { KeyExporter } from "../key-exporter.ts";
import type { Address, Connection, Protocol } from "../types.ts";
import type { CarrierKind } from "./carrier-kinds.ts";
import { SendWindow } from "./send-window.ts";

/** `onDrain` is called when only this many bytes wait. */
const LOW_WATER_BYTES = LIMITS.streamHighWaterBytes / 4;

/** What a carried stream and its users need of its carrier. */
export interface CarriedStreamHost {
  readonly link: Link;
  readonly remoteId: PeerId;
  readonly remoteAddress: Address;
  readonly relay: PeerId | undefined;
  readonly clock: Clock;
  readonly kind: CarrierKind;
  /** All bytes that the carrier was given to send. */
  readonly sentBytes: number;
  /** The part of `sentBytes` that has left. */
  readonly leftBytes: number;
  /** Derives the secret of a stream. */
  secretOf(id: number): Uint8Array;
  /**
   * Called when the stream has something to send and credit in its window. The carrier calls `sendPiece` when the
   * stream's turn comes.
   */
  onReady(stream: CarriedStream): void;
  sendBytes(id: number, bytes: Uint8Array): void;
  sendRoom(id: number, bytes: number): void;
  sendEnd(id: number): void;
  sendDestroyed(id: number): void;
  /** Called once, when the stream is closed. */
  onOver(stream: CarriedStream): void;
  /** Makes the next dial open a new carrier, unless this one answers first. */
  suspect(): void;
  /** Like `suspect`, and also ends the dials that wait for an answer on this carrier. */
  abandon(): void;
}

/** A piece that the carrier was given. It has left when the carrier's `leftBytes` reaches `atBytes`. */
interface Leaving {
  readonly bytes: number;
  readonly atBytes: number;
}

/**
 * One multiplexed stream on a carrier. It behaves like a dedicated connection.
 *
 * `#unread` counts bytes that the peer sent and that were not acknowledged: 0 <= `#unread` <= `windowBytes`. A
 * peer that sends more violates the protocol.
 */
export class CarriedStream implements Connection {
  readonly id: number;
  readonly protocol: Protocol;
  readonly areBytesLent = false;
  /** The keep-alive of the carrier's link detects a dead peer. */
  readonly hasKeepAlive = true;
  readonly carrier: CarriedStreamHost;
  #exporter: KeyExporter | undefined;
  #handlers: ByteStreamHandlers | undefined;

  /** Written bytes that the carrier has not been given yet. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** Pieces that the carrier was given and that have not left yet. */
  #leaving: Leaving[] = [];
  #leavingBytes = 0;
  readonly #window: SendWindow;
  #isFull = false;
  #isEnding = false;
  #isEndSent = false;

  /** Received bytes that the reader has not been given yet. */
  #kept: Uint8Array[] = [];
  #unread = 0;
  /** Bytes that our reader has read since the last acknowledgement. */
  #read = 0;
  #isPaused = false;
  #isDelivering = false;
  #hasPeerEnded = false;
  #isEndReported = false;
  /** Set if the stream broke while bytes were kept. It closes once the reader has them. */
  #brokenBy: Error | undefined;

  /** Set once the stream is closed. `onClose` may still be to come. */
  #over: { readonly cause: Error | undefined } | undefined;
  #isCloseReported = false;

  constructor(carrier: CarriedStreamHost, id: number, protocol: Protocol) {
    this.carrier = carrier;
    this.id = id;
    this.protocol = protocol;
    this.#window = new SendWindow(carrier.clock, carrier.kind);
  }

  get remoteId(): PeerId {
    return this.carrier.remoteId;
  }

  get remoteAddress(): Address {
    return this.carrier.remoteAddress;
  }

  get relay(): PeerId | undefined {
    return this.carrier.relay;
  }

  /** Each stream has its own secret, so a proof for one stream is invalid on any other. */
  exportKey(label: string, context: Uint8Array, length: number): Uint8Array {
    this.#exporter ??= new KeyExporter(this.carrier.secretOf(this.id));
    return this.#exporter.export(label, context, length);
  }

  /** Nothing to do: the peer proved that it belongs to the network in the handshake of the carrier's link. */
  endHandshake(): void {}

  start(handlers: ByteStreamHandlers): void {
    this.#handlers = handlers;
    queueMicrotask(() => this.#deliverToReader());
  }

  // ── Out ──

  write(bytes: Uint8Array): boolean {
    if (this.#over !== undefined || this.#isEnding) return false;
    if (bytes.length > 0) {
      if (this.#waitingBytes === 0) this.#window.begin();
      this.#waiting.push(bytes);
      this.#waitingBytes += bytes.length;
      if (this.#nextPieceBytes > 0) this.carrier.onReady(this);
    }
    if (this.#waitingBytes >= LIMITS.streamHighWaterBytes) this.#isFull = true;
    return !this.#isFull;
  }

  get bufferedBytes(): number {
    this.#dropSentPieces();
    return this.#waitingBytes + this.#leavingBytes;
  }

  end(): void {
    if (this.#over !== undefined || this.#isEnding) return;
    this.#isEnding = true;
    this.#endIfSent();
  }

  /**
   * @internal Passes one piece to the carrier. Returns true if the stream has more to send and enough credit for it.
   */
  sendPiece(): boolean {
    const [first] = this.#waiting;
    const length = this.#nextPieceBytes;
    if (first === undefined || length === 0) return false;
    if (length === first.length) this.#waiting.shift();
    else this.#waiting[0] = first.subarray(length);
    this.#waitingBytes -= length;
    this.#window.onSent(length);
    this.#dropSentPieces();
    this.carrier.sendBytes(this.id, length === first.length ? first : first.subarray(0, length));
    this.#leaving.push({ bytes: length, atBytes: this.carrier.sentBytes });
    this.#leavingBytes += length;
    this.#endIfSent();
    if (this.#isFull && this.#waitingBytes <= LOW_WATER_BYTES) {
      this.#isFull = false;
      queueMicrotask(() => {
        if (this.#over === undefined) this.#handlers?.onDrain();
      });
    }
    return this.#nextPieceBytes > 0;
  }

  /**
   * Length of the next piece. 0 if nothing waits, or if the window has no room for the whole piece. Smaller pieces
   * would not be worth their frames.
   */
  get #nextPieceBytes(): number {
    const length = Math.min(this.#waiting[0]?.length ?? 0, LIMITS.carriedPieceBytes);
    return length <= this.#window.room ? length : 0;
  }

  /** Removes the pieces that have left. */
  #dropSentPieces(): void {
    if (this.#leavingBytes === 0) return;
    const { leftBytes } = this.carrier;
    while (this.#leaving[0] !== undefined && this.#leaving[0].atBytes <= leftBytes) {
      this.#leavingBytes -= this.#leaving[0].bytes;
      this.#leaving.shift();
    }
  }

  #endIfSent(): void {
    if (!this.#isEnding || this.#isEndSent || this.#waitingBytes > 0) return;
    this.#isEndSent = true;
    this.carrier.sendEnd(this.id);
    queueMicrotask(() => this.#deliverToReader());
  }

  // ── In ──

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    queueMicrotask(() => this.#deliverToReader());
  }

  destroy(): void {
    if (this.#over !== undefined) return;
    this.carrier.sendDestroyed(this.id);
    this.#markClosed(undefined);
  }

  /**
   * @internal
   * @throws DecodeError
   */
  onBytes(bytes: Uint8Array): void {
    if (this.#hasPeerEnded) throw new DecodeError("received data after the end of a multiplexed stream");
    this.#unread += bytes.length;
    if (this.#unread > this.carrier.kind.windowBytes)
      throw new DecodeError("received more data than the multiplexed stream's window allows");
    if (this.#over !== undefined || bytes.length === 0) return;
    this.#kept.push(bytes);
    this.#deliverToReader();
  }

  /**
   * @internal
   * @throws DecodeError
   */
  onRoom(bytes: number): void {
    this.#window.onRead(bytes);
    if (this.#nextPieceBytes > 0) this.carrier.onReady(this);
  }

  /**
   * @internal
   * @throws DecodeError
   */
  onEnd(): void {
    if (this.#hasPeerEnded) throw new DecodeError("a multiplexed stream was ended twice");
    this.#hasPeerEnded = true;
    this.#deliverToReader();
  }

  /** @internal Called when the peer destroyed the stream, or when the carrier broke. */
  breakDown(cause: Error): void {
    // Both sides have ended gracefully, and our reader may still read the rest.
    if (this.#isEndSent && this.#hasPeerEnded) return;
    if (this.#kept.length > 0) this.#brokenBy ??= cause;
    else this.#markClosed(cause);
  }

  /** @internal Returns whether the reader keeps waiting for the unresponsive peer. */
  onSilent(silentMs: number): boolean {
    return this.#handlers?.onSilent?.(silentMs) === true;
  }

  /** @internal */
  onResponsive(): void {
    this.#handlers?.onResponsive?.();
  }

  /** Delivers the received bytes, then the end and the close. Stops while the reader pauses. */
  #deliverToReader(): void {
    const handlers = this.#handlers;
    if (handlers === undefined || this.#isDelivering) return;
    this.#isDelivering = true;
    while (!this.#isPaused && this.#over === undefined && this.#kept.length > 0) {
      const bytes = this.#kept.shift() as Uint8Array;
      // Granted first, so that the credit leaves in the same write as the reader's answer.
      this.#grantCredit(bytes.length);
      handlers.onData(bytes);
    }
    this.#isDelivering = false;
    if (this.#over === undefined && !this.#isPaused && this.#hasPeerEnded) {
      if (!this.#isEndReported) {
        this.#isEndReported = true;
        handlers.onEnd();
      }
      if (this.#isEndSent) this.#markClosed(undefined);
    }
    if (this.#brokenBy !== undefined && this.#kept.length === 0) this.#markClosed(this.#brokenBy);
    if (this.#over === undefined || this.#isCloseReported) return;
    this.#isCloseReported = true;
    handlers.onClose(this.#over.cause);
  }

  /** Acknowledges read bytes, so that the peer may send as many more. */
  #grantCredit(bytes: number): void {
    this.#read += bytes;
    if (this.#read < this.carrier.kind.creditBytes || this.#hasPeerEnded || this.#over !== undefined) return;
    this.carrier.sendRoom(this.id, this.#read);
    this.#unread -= this.#read;
    this.#read = 0;
  }

  #markClosed(cause: Error | undefined): void {
    if (this.#over !== undefined) return;
    this.#over = { cause };
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#kept = [];
    this.carrier.onOver(this);
    queueMicrotask(() => this.#deliverToReader());
  }
}

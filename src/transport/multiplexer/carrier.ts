import { type Clock, type Env, LIMITS, OpenWaits, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { CLOSE, DecodeError, type Link } from "../../wire/index.ts";
import { type Address, type Connection, DialError, type Protocol } from "../types.ts";
import { CarriedStream, type CarriedStreamHost } from "./carried-stream.ts";
import { type CarrierKind, GROUP_CARRIER } from "./carrier-kinds.ts";
import {
  beginBytes,
  type CarrierFrame,
  decodeCarrierFrame,
  encodeId,
  encodeOpen,
  encodeRoom,
  FRAME,
} from "./frames.ts";

const SECRET_LABEL = "mosaik carried stream";
const SECRET_BYTES = 32;

/** A dial that failed because its carrier has stalled. The peer is running. */
export class CarrierStalled extends DialError {
  constructor() {
    super("unreachable", "the multiplexed connection has stalled");
  }
}

export interface CarrierOptions {
  readonly env: Env;
  /** Default: that of groups. */
  readonly kind?: CarrierKind;
  /** Whether the peer may open streams of this protocol. */
  readonly isCarried: (protocol: Protocol) => boolean;
  /** Called with each stream that the peer opens. */
  readonly onStream: (stream: Connection) => void;
}

/**
 * A multiplexed connection: a link that carries many streams between two peers, one per inner link. Both sides may open
 * streams. The initiator's stream ids are odd, the acceptor's are even, and both count up.
 *
 * Streams take turns, with one piece each, and each has its own window at the receiver. So a stream that sends
 * megabytes hardly delays the others, and a stream whose reader pauses delays none.
 */
export class Carrier implements CarriedStreamHost {
  readonly link: Link;
  readonly kind: CarrierKind;
  readonly #options: CarrierOptions;
  readonly #streams = new Map<number, CarriedStream>();
  /** Streams with something to send and credit in their window. The first one is next. */
  readonly #ready = new Set<CarriedStream>();
  #dials = new OpenWaits();
  #nextId: number;
  /** Lowest id that the peer's next stream may have. */
  #remoteIdMin: number;
  #remoteStreams = 0;
  #isFull = false;
  #isRetired = false;
  /**
   * The link's `receivedBytes` when a stream last got no answer. While that number stays the same, the peer may be
   * dead.
   */
  #doubtedAtBytes = -1;
  #idle: Timer | undefined;

  /** @param link - received in this event-loop tick, and not started yet */
  constructor(link: Link, options: CarrierOptions) {
    this.link = link;
    this.kind = options.kind ?? GROUP_CARRIER;
    this.#options = options;
    this.#nextId = link.isInitiator ? 1 : 2;
    this.#remoteIdMin = link.isInitiator ? 2 : 1;
    link.start({
      onFrame: (kind, payload) => this.#onFrame(decodeCarrierFrame(kind, payload)),
      onDrain: () => {
        this.#isFull = false;
        this.#sendRoundRobin();
      },
      onSilent: (silentMs) => this.kind.waitsForBlockedPeer && this.#isAwaitedByStreams(silentMs),
      onResponsive: () => {
        for (const stream of [...this.#streams.values()]) stream.onResponsive();
      },
      onClose: ({ reason }) => this.#onClose(reason),
    });
    this.#startIdleTimer();
  }

  /** True if another stream may be opened. */
  get hasRoom(): boolean {
    if (this.#isRetired || this.link.isSilent || (this.kind.isOneWay && !this.link.isInitiator)) return false;
    const isDoubted = this.link.receivedBytes === this.#doubtedAtBytes;
    return this.link.isOpen && !isDoubted && this.#streams.size - this.#remoteStreams < LIMITS.carriedStreamsMax;
  }

  /**
   * Opens a stream without waiting for the peer, so the first bytes travel with the request. Allowed only while
   * `hasFreeSlot` is true.
   */
  open(protocol: Protocol): Connection {
    const id = this.#nextId;
    this.#nextId += 2;
    this.link.send(FRAME.open, encodeOpen(id, protocol));
    return this.#addStream(id, protocol);
  }

  /**
   * Called when the peer did not answer on a new stream. `hasFreeSlot` is false until something arrives from the peer,
   * so that the next dial opens a new carrier.
   */
  suspect(): void {
    this.#doubtedAtBytes = this.link.receivedBytes;
  }

  /** Runs a dial with a signal that also aborts, with `CarrierStalled`, at `abandon`. */
  runDial(signal: AbortSignal, dial: (signal: AbortSignal) => Promise<Link>): Promise<Link> {
    return this.#dials.run(signal, dial);
  }

  abandon(): void {
    this.suspect();
    this.#dials.endAll(new CarrierStalled());
    this.#dials = new OpenWaits();
  }

  /** Stops opening streams, because a better connection is possible. The carrier closes after its last stream. */
  retire(): void {
    this.#isRetired = true;
  }

  // ── For its streams ──

  get remoteId(): PeerId {
    return this.link.remoteId;
  }

  get remoteAddress(): Address {
    return this.link.remoteAddress;
  }

  get relay(): PeerId | undefined {
    return this.link.relay;
  }

  get clock(): Clock {
    return this.#options.env.clock;
  }

  get sentBytes(): number {
    return this.link.sentBytes;
  }

  get leftBytes(): number {
    return this.link.sentBytes - this.link.queuedBytes;
  }

  /** The secret of a stream. Ids are unique within the carrier, whichever side opened the stream. */
  secretOf(id: number): Uint8Array {
    return this.link.exportKey(SECRET_LABEL, encodeId(id), SECRET_BYTES);
  }

  onReady(stream: CarriedStream): void {
    const { writesImmediately } = this.kind;
    if (writesImmediately) this.link.cork?.();
    // Usually no other stream waits, and one piece is all.
    if (this.#isFull || this.#ready.size > 0 || stream.sendPiece()) {
      this.#ready.add(stream);
      this.#sendRoundRobin();
    }
    if (writesImmediately) this.link.flush();
  }

  sendBytes(id: number, bytes: Uint8Array): void {
    if (!this.link.sendEncoded(beginBytes(id, bytes.length), bytes)) this.#isFull = true;
  }

  sendRoom(id: number, bytes: number): void {
    this.link.send(FRAME.room, encodeRoom(id, bytes));
  }

  sendEnd(id: number): void {
    this.link.send(FRAME.end, encodeId(id));
  }

  sendDestroyed(id: number): void {
    this.link.send(FRAME.destroyed, encodeId(id));
  }

  onOver(stream: CarriedStream): void {
    this.#ready.delete(stream);
    if (!this.#streams.delete(stream.id)) return;
    if (this.#isOpenedByPeer(stream.id)) this.#remoteStreams--;
    this.#startIdleTimer();
  }

  // ── Internals ──

  #sendRoundRobin(): void {
    while (!this.#isFull) {
      const [stream] = this.#ready;
      if (stream === undefined) return;
      this.#ready.delete(stream);
      if (stream.sendPiece()) this.#ready.add(stream);
    }
  }

  /** Asks every stream, because those that do not wait close now. */
  #isAwaitedByStreams(silentMs: number): boolean {
    return [...this.#streams.values()].filter((stream) => stream.onSilent(silentMs)).length > 0;
  }

  #onFrame(frame: CarrierFrame | undefined): void {
    if (frame === undefined) return;
    if (frame.type === "open") return this.#onStreamOpen(frame.id, frame.protocol);
    const stream = this.#streams.get(frame.id);
    if (stream === undefined) {
      // This side has closed the stream while the peer was still sending.
      if (frame.id < (this.#isOpenedByPeer(frame.id) ? this.#remoteIdMin : this.#nextId)) return;
      throw new DecodeError("received a frame for a stream that was never opened");
    }
    if (frame.type === "bytes") stream.onBytes(frame.bytes);
    else if (frame.type === "room") stream.onRoom(frame.bytes);
    else if (frame.type === "end") stream.onEnd();
    else stream.breakDown(new Error("the peer aborted the stream"));
  }

  #onStreamOpen(id: number, protocol: Protocol): void {
    if (!this.#isOpenedByPeer(id) || id < this.#remoteIdMin)
      throw new DecodeError("the peer opened a stream with an invalid or reused id");
    this.#remoteIdMin = id + 2;
    if (this.#remoteStreams >= LIMITS.carriedStreamsMax) {
      throw new DecodeError("too many multiplexed streams", { closeCode: CLOSE.overloaded });
    }
    if (!this.#options.isCarried(protocol)) return this.sendDestroyed(id);
    this.#remoteStreams++;
    this.#options.onStream(this.#addStream(id, protocol));
  }

  #addStream(id: number, protocol: Protocol): CarriedStream {
    this.#idle?.cancel();
    const stream = new CarriedStream(this, id, protocol);
    this.#streams.set(id, stream);
    return stream;
  }

  #isOpenedByPeer(id: number): boolean {
    return (id % 2 === 1) !== this.link.isInitiator;
  }

  /**
   * Closes the link once it has had no streams for `LIMITS.carrierIdleMs`. Only the initiator does so. If both sides
   * did, a close would cross a new stream of the other side twice as often.
   */
  #startIdleTimer(): void {
    if (this.#streams.size > 0 || !this.link.isInitiator || !this.link.isOpen) return;
    this.#idle?.cancel();
    this.#idle = this.#options.env.after(LIMITS.carrierIdleMs, () => {
      void this.link.close(CLOSE.success, "idle: no open streams");
    });
  }

  #onClose(reason: string): void {
    this.#idle?.cancel();
    for (const stream of [...this.#streams.values()])
      stream.breakDown(new Error(`the multiplexed connection failed: ${reason}`));
  }
}

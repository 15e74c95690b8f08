import { Buffer } from "node:buffer";
import type { PeerId } from "../../identity/index.ts";
import type { ByteStreamHandlers } from "../../wire/index.ts";
import type { Address, Connection, Protocol } from "../types.ts";

const ID_LABEL = "mosaik move";
const ID_BYTES = 16;
const HEADER_BYTES = ID_BYTES + 8;
/**
 * A paused link still gets so many last bytes of its circuit, which would be lost with the relay. Its channel keeps
 * them. By default, Linux lets each of the circuit's two connections buffer up to 36 MiB.
 */
const DRAINED_BYTES_MAX = 80 * 1024 * 1024;

/**
 * A relayed connection that can continue on a stream of a punched carrier, without its link noticing.
 *
 * Each side starts the stream with a header, and from then on writes only to the stream. The header has the
 * connection's id, and the number of bytes that this side wrote to the circuit, as a big-endian 64-bit integer. The
 * other side reads exactly that many from the circuit, and then the stream. So a relay that cuts the circuit short
 * breaks the connection, and cannot remove bytes from its middle.
 */
export class MovableConnection implements Connection {
  readonly remoteId: PeerId;
  readonly protocol: Protocol;
  readonly areBytesLent: boolean;
  /** The bytes of the circuit. The carrier counts the rest. */
  readonly relayed = { sentBytes: 0, receivedBytes: 0 };
  /** Both ends derive the same one from the circuit's TLS session. */
  readonly #id: Buffer;
  readonly #circuit: Connection;
  #stream: Connection | undefined;
  /** The one whose bytes are delivered. */
  #reading: Connection;
  #handlers: ByteStreamHandlers | undefined;
  #streamBytes = 0;
  /** What the peer wrote to the circuit in total. Undefined until its header has arrived. */
  #expectedBytes: number | undefined;
  #hasCircuitEnded = false;
  #isPaused = false;
  #isEnding = false;
  #isClosed = false;

  private constructor(circuit: Connection) {
    this.remoteId = circuit.remoteId;
    this.protocol = circuit.protocol;
    this.areBytesLent = circuit.areBytesLent;
    this.#id = Buffer.from(circuit.exportKey(ID_LABEL, new Uint8Array(0), ID_BYTES));
    this.#circuit = circuit;
    this.#reading = circuit;
  }

  static ifRelayed(connection: Connection): Connection {
    return connection.relay === undefined ? connection : new MovableConnection(connection);
  }

  /**
   * Answers a move that the peer has started.
   *
   * @param candidates - returns the connections with that peer
   */
  static accept(stream: Connection, candidates: () => Iterable<MovableConnection>): void {
    MovableConnection.#read(stream, undefined, (id) =>
      [...candidates()].find((one) => one.#id.equals(id) && one.#stream === undefined && !one.#isClosed),
    );
  }

  /** Starts a move. Only the side that dialed may, once the peer's hello shows that it has the connection. */
  move(open: () => Connection): void {
    if (this.#stream !== undefined || this.#isEnding || this.#hasCircuitEnded || this.#isClosed) return;
    const stream = open();
    MovableConnection.#read(stream, this, (id) => (this.#id.equals(id) ? this : undefined));
    this.#switchWrites(stream);
  }

  /** Reads the peer's header, and then forwards the stream's events to the connection that it names. */
  static #read(
    stream: Connection,
    mover: MovableConnection | undefined,
    find: (id: Uint8Array) => MovableConnection | undefined,
  ): void {
    let owner = mover;
    let reader: ByteStreamHandlers | undefined;
    const onHeader = (header: Buffer): void => {
      // A carried stream delivers a short write in one piece.
      const found = header.length === HEADER_BYTES ? find(header.subarray(0, ID_BYTES)) : undefined;
      if (found === undefined) return stream.destroy();
      [owner, reader] = [found, found.#handlers];
      stream.pause();
      if (mover === undefined) found.#switchWrites(stream);
      found.#expectedBytes = Number(header.readBigUInt64BE(ID_BYTES));
      found.#switchReadsIfDue();
    };
    stream.start({
      onData: (bytes) => (reader === undefined ? onHeader(Buffer.from(bytes)) : reader.onData(bytes)),
      onEnd: () => (reader === undefined ? stream.destroy() : reader.onEnd()),
      onDrain: () => {
        if (owner !== undefined) owner.#handlers?.onDrain();
      },
      // The link still has its own keep-alive, which decides how long to wait.
      onSilent: () => owner !== undefined,
      onClose: (cause) => {
        if (owner !== undefined) owner.#close(cause);
      },
    });
  }

  #switchWrites(stream: Connection): void {
    const header = Buffer.alloc(HEADER_BYTES);
    header.set(this.#id);
    header.writeBigUInt64BE(BigInt(this.relayed.sentBytes), ID_BYTES);
    this.#stream = stream;
    stream.write(header);
    if (this.#isEnding) stream.end();
    // The writer may be waiting for the circuit, which reports no drain once it has been ended.
    else this.#handlers?.onDrain();
  }

  #switchReadsIfDue(): void {
    const [stream, expected, received] = [this.#stream, this.#expectedBytes, this.relayed.receivedBytes];
    if (stream === undefined || expected === undefined || this.#reading === stream) return;
    if (this.#isDraining) this.#circuit.resume();
    if (received < expected && !this.#hasCircuitEnded) return;
    if (received !== expected) return this.#close(new Error("the circuit broke while the connection was moving"));
    this.#reading = stream;
    this.#circuit.end();
    this.#circuit.resume();
    if (!this.#isPaused) stream.resume();
  }

  get #isDraining(): boolean {
    const leftBytes = (this.#expectedBytes ?? Number.POSITIVE_INFINITY) - this.relayed.receivedBytes;
    return this.#reading === this.#circuit && leftBytes <= DRAINED_BYTES_MAX;
  }

  #close(cause: Error | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // After a graceful close, the circuit may still hold bytes that the peer has to read. Both ends have ended it, so
    // it closes then.
    if (cause !== undefined || this.#reading === this.#circuit) this.destroy();
    this.#handlers?.onClose(cause);
  }

  // ── Connection ──

  start(handlers: ByteStreamHandlers): void {
    this.#handlers = handlers;
    const onCircuitEnd = (report: () => void): void => {
      this.#hasCircuitEnded = true;
      if (this.#stream === undefined) report();
      else this.#switchReadsIfDue();
    };
    this.#circuit.start({
      onData: (bytes) => {
        if (this.#reading !== this.#circuit || this.#isClosed) return;
        this.relayed.receivedBytes += bytes.length;
        handlers.onData(bytes);
        this.#switchReadsIfDue();
      },
      onEnd: () => onCircuitEnd(() => handlers.onEnd()),
      onDrain: () => {
        if (this.#stream === undefined) handlers.onDrain();
      },
      onClose: (cause) => onCircuitEnd(() => this.#close(cause)),
    });
  }

  get relay(): PeerId | undefined {
    return this.#reading.relay;
  }

  get remoteAddress(): Address {
    return this.#reading.remoteAddress;
  }

  /**
   * Writers reuse the buffers of the bytes that have left, oldest first. So none of the stream's count as sent while
   * the circuit holds any.
   */
  get bufferedBytes(): number {
    const held = this.#circuit.bufferedBytes;
    return held > 0 ? held + this.#streamBytes : Math.min(this.#streamBytes, this.#stream?.bufferedBytes ?? 0);
  }

  write(bytes: Uint8Array): boolean {
    return this.#count(bytes) && (this.#stream ?? this.#circuit).write(bytes);
  }

  writeAll(parts: readonly Uint8Array[]): boolean {
    const to = this.#stream ?? this.#circuit;
    if (to.writeAll === undefined) return parts.map((part) => this.write(part)).every(Boolean);
    return parts.every((part) => this.#count(part)) && to.writeAll(parts);
  }

  /** @returns false if nothing may be written any more */
  #count({ length }: Uint8Array): boolean {
    if (this.#isEnding) return false;
    if (this.#stream === undefined) this.relayed.sentBytes += length;
    else this.#streamBytes += length;
    return true;
  }

  pause(): void {
    this.#isPaused = true;
    if (!this.#isDraining) this.#reading.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#reading.resume();
  }

  end(): void {
    this.#isEnding = true;
    (this.#stream ?? this.#circuit).end();
  }

  destroy(): void {
    this.#circuit.destroy();
    this.#stream?.destroy();
  }

  exportKey(label: string, context: Uint8Array, length: number): Uint8Array {
    return this.#circuit.exportKey(label, context, length);
  }

  endHandshake(): void {
    this.#circuit.endHandshake();
  }
}

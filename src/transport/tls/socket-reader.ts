import { Buffer } from "node:buffer";
import type { OnReadOpts } from "node:net";
import type { TLSSocket } from "node:tls";
import { isNodeRuntime, queueMicrotask } from "../../env/index.ts";

/** Reads from a TLS socket and passes the bytes to a listener. */
export interface SocketReader {
  /** True if the bytes given to the listener are valid only until it returns. If false, they belong to the listener. */
  readonly areLent: boolean;
  /** Sets the listener. Must be called once. Bytes are delivered after `resume`. */
  listen(listener: (bytes: Uint8Array) => void): void;
  pause(): void;
  /** Starts or resumes delivery. The listener is not called within this call. Kept bytes follow in a microtask. */
  resume(): void;
}

/** Reads by the events of Node's stream, which allocates memory for each chunk. Accepted sockets offer no other way. */
export class EventReader implements SocketReader {
  readonly areLent = false;
  readonly #socket: TLSSocket;

  constructor(socket: TLSSocket) {
    this.#socket = socket;
  }

  listen(listener: (bytes: Uint8Array) => void): void {
    this.#socket.on("data", listener);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }
}

/** Longest plaintext of a TLS record (RFC 8446, section 5.1). Node decrypts one record at a time. */
const RECORD_BYTES = 16 * 1024;

/**
 * Buffer for decrypted records. All sockets can share it because Node fills it and calls the listener synchronously.
 */
const RECORD = Buffer.allocUnsafeSlow(RECORD_BYTES);

/**
 * Reads into one shared buffer and bypasses Node's stream. That leaves no garbage and takes fewer steps for each
 * record. Only sockets that we connect offer it.
 *
 * After a pause, Node still delivers the records that it has decrypted. They are buffered, up to the 64 KiB that Node
 * reads at a time.
 */
export class SharedBufferReader implements SocketReader {
  readonly areLent = true;
  /** The option `onread` of `tls.connect`. */
  readonly onread: OnReadOpts = { buffer: RECORD, callback: (count) => this.#onRead(count) };
  #socket: TLSSocket | undefined;
  #listener: (bytes: Uint8Array) => void = () => {};
  #isHeld = true;
  #kept: Uint8Array[] = [];

  /**
   * Returns a reader for a new TLS socket that wraps a connected one, as in a circuit. `tls.connect` ignores `onread`
   * for these, which costs a relayed stream a third more CPU time. So this sets the two private fields that `onread`
   * would set, and falls back to events if the runtime lacks them.
   */
  static orEvents(socket: TLSSocket): SocketReader {
    const symbols = Object.getOwnPropertySymbols(socket);
    const [buffer, callback] = ["kBuffer", "kBufferCb"].map((name) => symbols.find((s) => s.description === name));
    const handle: { useUserBuffer?(buffer: Uint8Array): void } | null = Reflect.get(socket, "_handle");
    // Bun and Deno imitate Node's fields, but not necessarily their effect.
    if (!isNodeRuntime() || !buffer || !callback || handle?.useUserBuffer === undefined) return new EventReader(socket);
    const reader = new SharedBufferReader();
    reader.attach(socket);
    Object.assign(socket, { [buffer]: RECORD, [callback]: reader.onread.callback });
    handle.useUserBuffer(RECORD);
    return reader;
  }

  /** Sets the socket that `tls.connect` returned. */
  attach(socket: TLSSocket): void {
    this.#socket = socket;
  }

  listen(listener: (bytes: Uint8Array) => void): void {
    this.#listener = listener;
  }

  pause(): void {
    this.#isHeld = true;
    this.#socket?.pause();
  }

  resume(): void {
    this.#isHeld = false;
    queueMicrotask(() => this.#resumeReading());
  }

  #resumeReading(): void {
    while (!this.#isHeld && this.#kept.length > 0) this.#listener(this.#kept.shift() as Uint8Array);
    if (!this.#isHeld) this.#socket?.resume();
  }

  /** Called by Node with each record. If it returns false, Node stops reading until `resume`. */
  #onRead(count: number): boolean {
    const bytes = RECORD.subarray(0, count);
    if (this.#isHeld || this.#kept.length > 0) this.#kept.push(Buffer.from(bytes));
    else this.#listener(bytes);
    return !this.#isHeld;
  }
}

import { assert, type Env, LIMITS, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { KeyExporter } from "../key-exporter.ts";
import type { Address, DialFailure, Protocol } from "../types.ts";
import { ByteQueue } from "./byte-queue.ts";
import type { NetworkConditions, SharedLink } from "./network-conditions.ts";
import type { Introduction } from "./punch.ts";

/** Bytes that may be in flight and unread, like a TCP window. More bytes wait at the sender. */
const WINDOW_BYTES = 256 * 1024;
/** Maximum size of a single send, and of a read by a receiver that was not blocked. */
const SEGMENT_BYTES = 64 * 1024;
/** What Node reads from a TLS socket in one event-loop tick. */
const TICK_BYTES_MAX = 1280 * 1024;
/** A delivery that is later than this has waited for a blocked receiver. */
const BLOCKED_US = 5_000;
/** The size of a TLS record. A shared link sends in these, so that its connections take turns. */
const RECORD_BYTES = 16 * 1024;

/** Signals that travel through the pipe together with bytes. */
export type PipeSignal =
  | { readonly type: "token"; readonly token: Uint8Array }
  | { readonly type: "introduction"; readonly introduction: Introduction }
  | { readonly type: "hello"; readonly peerId: PeerId; readonly session: MemorySession }
  | { readonly type: "verdict"; readonly verdict: HandshakeVerdict }
  | { readonly type: "open" }
  | { readonly type: "end" }
  | { readonly type: "reset" };

/** What the dialer's hello establishes for both ends. */
export interface MemorySession {
  readonly protocol: Protocol;
  readonly exporter: KeyExporter;
}

/** The acceptor's answer in the handshake. */
export type HandshakeVerdict =
  | { readonly ok: true; readonly peerId: PeerId }
  | { readonly ok: false; readonly failure: DialFailure; readonly problem: string; readonly code?: "ECONNREFUSED" };

/** The receiving end of a pipe. */
export interface PipeTarget {
  /**
   * The environment of the receiving node, whose clock and timers are used. Undefined if no node is at the address and
   * the sender gets no reset either. Everything then waits for `wake`.
   */
  arrivalEnv(): Env | undefined;
  /** True if the receiver takes bytes and the end now. Other signals arrive in any case. */
  readonly isReading: boolean;
  onBytes(bytes: Uint8Array): void;
  onSignal(signal: PipeSignal): void;
}

/** The sending end of a pipe. */
export interface PipeSource {
  /** Called when nothing waits any more, after `write` returned false. */
  onDrain(): void;
  /** Called when all bytes and the end have left. */
  onEndSent(): void;
}

/** A run of bytes or a signal in flight. */
interface Item {
  /** Undefined for a run of bytes. */
  readonly signal: PipeSignal | undefined;
  length: number;
  /** Time of arrival by the receiver's clock. */
  dueUs: number;
}

/**
 * One direction of a connection.
 *
 * Bytes wait at the sender (`#unsent`). Then they travel (`#inFlight`, with an item of `#items` for each run, oldest
 * first) until the receiver takes them. At most one timer runs, for the oldest item that can be taken. Only a reset
 * overtakes other items, if the receiver does not read.
 */
export class Pipe {
  readonly from: Address;
  readonly to: Address;
  readonly #conditions: NetworkConditions;
  readonly #source: PipeSource;
  readonly #target: PipeTarget;
  readonly #unsent = new ByteQueue();
  readonly #inFlight = new ByteQueue();
  #items: Item[] = [];
  /** Time of arrival of the newest item. */
  #lastDueUs = 0;
  /** Time at which the line has sent all items, at its rate. */
  #freeAtUs = 0;
  #timer: Timer | undefined;
  /** True while arrivals wait for `wake`. */
  #isStalled = false;
  #isBlackHole = false;
  #isDrainAwaited = false;
  #end: "no" | "asked" | "sent" = "no";

  constructor(from: Address, to: Address, conditions: NetworkConditions, source: PipeSource, target: PipeTarget) {
    this.from = from;
    this.to = to;
    this.#conditions = conditions;
    this.#source = source;
    this.#target = target;
  }

  get unsentBytes(): number {
    return this.#unsent.length;
  }

  get isEndSent(): boolean {
    return this.#end === "sent";
  }

  // ── The sender's side ──

  /** Sends bytes. If it returns false, wait for `onDrain`. */
  write(bytes: Uint8Array): boolean {
    if (this.#end !== "no") return false;
    this.#unsent.push(bytes);
    this.#sendWithinWindow();
    if (this.unsentBytes >= LIMITS.streamHighWaterBytes) this.#isDrainAwaited = true;
    return !this.#isDrainAwaited;
  }

  /** Ends this direction after all written bytes. */
  end(): void {
    if (this.#end !== "no") return;
    this.#end = "asked";
    this.#sendWithinWindow();
  }

  /** Sends a signal immediately, without waiting for unsent bytes. */
  signal(signal: PipeSignal): void {
    this.#enqueueWithDelay({ signal, length: 0, dueUs: 0 });
    this.arm();
  }

  /** Sends a reset. Unsent bytes are lost. Bytes in flight arrive before the reset. */
  reset(): void {
    this.#end = "sent";
    this.#isDrainAwaited = false;
    this.signal({ type: "reset" });
  }

  #sendWithinWindow(): void {
    while (this.#end !== "sent" && this.unsentBytes > 0) {
      const link = this.#link();
      const length = Math.min(this.unsentBytes, link === undefined ? SEGMENT_BYTES : RECORD_BYTES);
      const windowBytes = link === undefined ? WINDOW_BYTES : link.windowBytes + 2 * RECORD_BYTES;
      if (this.#inFlight.length + length > windowBytes) break;
      this.#inFlight.push(this.#unsent.take(length));
      this.#enqueueWithDelay({ signal: undefined, length, dueUs: 0 });
    }
    if (this.#end === "asked" && this.unsentBytes === 0) {
      this.#end = "sent";
      this.#enqueueWithDelay({ signal: { type: "end" }, length: 0, dueUs: 0 });
      this.#source.onEndSent();
    }
    if (this.#isDrainAwaited && this.unsentBytes === 0) {
      this.#isDrainAwaited = false;
      this.#source.onDrain();
    }
    this.arm();
  }

  #enqueueWithDelay(item: Item): void {
    const nowUs = this.#target.arrivalEnv()?.clock.monotonicUs() ?? this.#lastDueUs;
    const rate = this.#conditions.bytesPerSecond?.(this.from, this.to);
    this.#freeAtUs = Math.max(this.#freeAtUs, nowUs);
    if (rate !== undefined) this.#freeAtUs += Math.ceil((item.length * 1_000_000) / rate);
    const transmittedUs = Math.max(this.#freeAtUs, nowUs + (this.#link()?.enqueue(item.length) ?? 0));
    item.dueUs = Math.max(this.#lastDueUs, transmittedUs + this.#delayUs());
    this.#lastDueUs = item.dueUs;
    this.#items.push(item);
  }

  // ── The receiver's side ──

  /** Sets the timer for the next item that the receiver can take. Also called when the receiver starts reading. */
  arm(): void {
    if (this.#timer !== undefined || this.#isStalled || this.#isBlackHole) return;
    const next = this.#peekDeliverable();
    const env = next && this.#target.arrivalEnv();
    if (next === undefined) return;
    if (env === undefined) {
      this.#isStalled = true;
      return;
    }
    const armedUs = env.clock.monotonicUs();
    const delayUs = Math.max(0, next.dueUs - armedUs);
    this.#timer = env.after(delayUs / 1000, () => {
      this.#timer = undefined;
      const wasBlocked = env.clock.monotonicUs() - armedUs - delayUs > BLOCKED_US;
      this.#deliverNextItem(wasBlocked ? TICK_BYTES_MAX : SEGMENT_BYTES);
    });
  }

  /** Continues after a partition has healed, or when a transport listens at a previously unused address. */
  wake(): void {
    if (!this.#isStalled) return;
    this.#isStalled = false;
    const nowUs = this.#target.arrivalEnv()?.clock.monotonicUs() ?? 0;
    const [head] = this.#items;
    if (head !== undefined) head.dueUs = Math.max(head.dueUs, nowUs + this.#delayUs());
    this.arm();
  }

  /** Resets the timer after the receiver's environment has changed. */
  rearm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.arm();
  }

  /** Discards everything from now on, without notifying either end. Idempotent. */
  becomeBlackHole(): void {
    this.#isBlackHole = true;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** The next item that the receiver can take. */
  #peekDeliverable(): Item | undefined {
    const [head] = this.#items;
    if (head === undefined || this.#target.isReading || !needsReader(head)) return head;
    const last = this.#items.at(-1);
    return last?.signal?.type === "reset" ? last : undefined;
  }

  #deliverNextItem(bytesMax: number): void {
    const item = this.#peekDeliverable();
    const env = this.#target.arrivalEnv();
    if (item === undefined) return;
    if (env === undefined || this.#conditions.isBlocked?.(this.from, this.to)) {
      this.#isStalled = true;
      return;
    }
    const nowUs = env.clock.monotonicUs();
    if (item.dueUs > nowUs) {
      this.arm(); // the timer fired early
      return;
    }
    if (item.signal !== undefined) {
      this.#items.splice(this.#items.indexOf(item), 1);
      this.arm();
      this.#target.onSignal(item.signal);
      return;
    }
    const bytes = this.#takeBytes(nowUs, bytesMax);
    this.#sendWithinWindow(); // also sets the next timer
    this.#target.onBytes(bytes);
  }

  /** Takes all runs that have arrived as one, and splits them at `NetworkConditions.cutAt`. */
  #takeBytes(nowUs: number, bytesMax: number): Uint8Array {
    let available = 0;
    for (const { signal, length, dueUs } of this.#items) {
      if (signal !== undefined || dueUs > nowUs || available >= bytesMax) break;
      available += length;
    }
    available = Math.min(available, bytesMax);
    const cut = this.#conditions.cutAt?.(this.from, this.to, available) ?? available;
    assert(Number.isInteger(cut) && cut >= 1 && cut <= available, "cutAt must return an offset within the chunk");
    let left = cut;
    while (left > 0) {
      const head = this.#items[0] as Item;
      const part = Math.min(left, head.length);
      head.length -= part;
      left -= part;
      if (head.length === 0) this.#items.shift();
    }
    return this.#inFlight.take(cut);
  }

  #delayUs(): number {
    return (this.#conditions.delayUs?.(this.from, this.to) ?? 0) + (this.#link()?.delayUs ?? 0);
  }

  #link(): SharedLink | undefined {
    return this.#conditions.linkOf?.(this.from, this.to);
  }
}

function needsReader({ signal }: Item): boolean {
  return signal === undefined || signal.type === "end";
}

/** The replica's side of `idempotencyKey`: a command runs only if its key is not kept. */
import { LIMITS, Rejection } from "../../env/index.ts";
import { encodeMessagePackText } from "../../wire/index.ts";
import type { CommandKey } from "./key-head.ts";
import { type Emitted, encodeMessages } from "./outbox-codec.ts";
import type { CommandOutcome } from "./runtime.ts";

/** Members agree on keys, and store them, as a queue with this name. See `TIMERS`. */
export const KEYS = "mosaik:keys";
/** The approximate size of a key, apart from its outcome. */
const OVERHEAD_BYTES = { memory: 200, snapshot: 40 } as const;
/** A command frees at most this many expired keys of a line, so that the first one after a quiet night is not slow. */
const FREED_AT_ONCE = 64;
const ENCODED_AT_ONCE = 256;
const KEY_IS_KEPT = "mosaik:key-is-kept";

/**
 * The outcome of a command that did not run, because its key is kept. As a rejection, it is hidden from `watch`, and
 * replicas do not compare `first`, which a deploy may change.
 */
export interface NotRun {
  readonly type: "rejected";
  readonly rejection: Rejection;
  /** The `outcome` of the key. Null if it belongs to a different command. */
  readonly first: string | null;
}

interface KeptKey extends Omit<CommandKey, "keepMs"> {
  readonly untilMs: number;
  /** MessagePack with one character per byte: `[null, result]`, `[reason, data]`, or only their first item. */
  readonly outcome: string;
  /** The size of all outcomes that were added to its line before it. */
  readonly offset: number;
}

/** Keys in the order in which they expire. */
class Line {
  #keys: (KeptKey | undefined)[] = [];
  #start = 0;
  /** The `untilMs` of the last key, and the `offset` of the next one. */
  lastMs = 0;
  end = 0;

  get isEmpty(): boolean {
    return this.#start === this.#keys.length;
  }

  push(kept: KeptKey): void {
    this.#keys.push(kept);
    this.lastMs = kept.untilMs;
    this.end += kept.outcome.length;
  }

  /** Removes the first key if it has expired. */
  shiftExpired(nowMs: number): KeptKey | undefined {
    const first = this.#keys[this.#start];
    if (first === undefined || first.untilMs > nowMs) return undefined;
    this.#keys[this.#start++] = undefined;
    if (2 * this.#start > this.#keys.length) [this.#keys, this.#start] = [this.#keys.slice(this.#start), 0];
    return first;
  }

  unexpired(nowMs: number): KeptKey[] {
    return this.#keys.slice(this.#firstUnexpired(nowMs)) as KeptKey[];
  }

  bytesAt(nowMs: number, overheadBytes: number): number {
    const at = this.#firstUnexpired(nowMs);
    return this.end - (this.#keys[at]?.offset ?? this.end) + (this.#keys.length - at) * overheadBytes;
  }

  #firstUnexpired(nowMs: number): number {
    let [low, high] = [this.#start, this.#keys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keys[middle] as KeptKey).untilMs > nowMs) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** The keys of one state machine. An expired key counts as absent, so members need not free it at the same time. */
export class KeptKeys {
  readonly #byId = new Map<string, KeptKey>();
  /** There is only one, unless `keepMs` was lowered. */
  readonly #lines = new Set<Line>();
  /** All repeats share it, because an error is slow to create. */
  #rejection: Rejection | undefined;

  /** The size of the keys that have not expired. */
  bytesAt(nowMs: number, place: keyof typeof OVERHEAD_BYTES = "memory"): number {
    let bytes = 0;
    for (const line of this.#lines) bytes += line.bytesAt(nowMs, OVERHEAD_BYTES[place]);
    return bytes;
  }

  /** Undefined if the command must run. */
  outcomeFor({ id, digest }: CommandKey, nowMs: number): NotRun | undefined {
    const kept = this.#byId.get(id);
    if (kept === undefined || kept.untilMs <= nowMs) return undefined;
    this.#rejection ??= new Rejection(KEY_IS_KEPT);
    return { type: "rejected", rejection: this.#rejection, first: kept.digest === digest ? kept.outcome : null };
  }

  /** A command that threw had no effect, so it may run again. */
  keep({ id, digest, keepMs }: CommandKey, outcome: CommandOutcome, nowMs: number): void {
    if (outcome.type === "failed") return;
    const text =
      outcome.type === "applied"
        ? textOf(null, outcome.result)
        : textOf(outcome.rejection.reason, outcome.rejection.data);
    this.#add(id, digest, Math.ceil(nowMs) + keepMs, text);
  }

  /** @param nowMs - the time of a command, because no later command has an earlier one */
  freeExpired(nowMs: number): void {
    for (const line of this.#lines) {
      for (let count = 0; count < FREED_AT_ONCE; count++) {
        const expired = line.shiftExpired(nowMs);
        if (expired === undefined) break;
        if (this.#byId.get(expired.id) === expired) this.#byId.delete(expired.id);
      }
      if (line.isEmpty) this.#lines.delete(line);
    }
  }

  /** The keys that have not expired, in chunks that later commands do not affect. Each is written as a message. */
  capture(nowMs: number): Iterable<Uint8Array> {
    const lines = Array.from(this.#lines, (line) => line.unexpired(nowMs));
    return {
      *[Symbol.iterator]() {
        for (const keys of lines) {
          for (let at = 0; at < keys.length; at += ENCODED_AT_ONCE) {
            const messages = keys.slice(at, at + ENCODED_AT_ONCE).map(messageOf);
            yield* encodeMessages([{ queue: KEYS, received: 0, messages }]);
          }
        }
      },
    };
  }

  /** Adds one decoded chunk of `capture`. */
  restore(messages: readonly Emitted[]): void {
    for (const { options, part, timeMs, value } of messages)
      this.#add(options, part, timeMs, Buffer.from(value).toString("latin1"));
  }

  #add(id: string, digest: number, untilMs: number, outcome: string): void {
    const line = this.#lineFor(untilMs);
    const kept = { id, digest, untilMs, outcome, offset: line.end };
    line.push(kept);
    this.#byId.set(id, kept);
  }

  #lineFor(untilMs: number): Line {
    for (const line of this.#lines) if (line.lastMs <= untilMs) return line;
    const line = new Line();
    this.#lines.add(line);
    return line;
  }
}

function messageOf({ id, digest, untilMs, outcome }: KeptKey): Emitted {
  return { origin: "", position: 0, part: digest, timeMs: untilMs, value: Buffer.from(outcome, "latin1"), options: id };
}

/**
 * Leaves out a value that is too large or not plain data. The key still keeps the command from running again. Every
 * release that keeps keys reads form 3.
 */
function textOf(reason: string | null, value: unknown): string {
  try {
    const text = encodeMessagePackText([reason, value], 3);
    if (text.length <= LIMITS.keptOutcomeBytesMax) return text;
  } catch {
    // It is not plain data.
  }
  return encodeMessagePackText([reason === null ? null : shortened(reason)], 2);
}

/** The result can always be encoded, even if the cut has split a character. */
function shortened(reason: string): string {
  return Buffer.from(String(reason).slice(0, LIMITS.nameBytesMax)).toString();
}

import type { WriteAnswer } from "./command-types.ts";

/**
 * A call's answer, or why it was rejected. `isLost` means that the answer was too large to keep. See `SessionWrite` for
 * `callHash`.
 */
export type CallOutcome = { readonly position: number; readonly callHash?: number } & (
  | { readonly answer: WriteAnswer }
  | { readonly reason: string; readonly data: unknown }
  | { readonly isLost: true }
);

/** A stored outcome. Nearly all calls answer `true`, which is stored as just the position. */
export type KeptOutcome = number | Exclude<CallOutcome, { readonly answer: true }>;

/** A longer list of values is not kept, so that no client takes much memory, and a snapshot can hold it. */
const KEPT_VALUES_MAX = 65_536;
const KEPT_CHARACTERS_MAX = 1_048_576;

/** The answer as it is kept for its caller. */
export function keptOutcome(answer: WriteAnswer, position: number): KeptOutcome {
  if (answer === true) return position;
  if (!Array.isArray(answer)) return { position, answer };
  let characters = 0;
  for (const value of answer) if (typeof value === "string") characters += value.length;
  const isLost = answer.length > KEPT_VALUES_MAX || characters > KEPT_CHARACTERS_MAX;
  return isLost ? { position, isLost } : { position, answer };
}

/** The memory of the values in an outcome, such as an item that was taken. */
function bytesOf(outcome: KeptOutcome): number {
  if (typeof outcome === "number" || !("answer" in outcome)) return 0;
  const { answer } = outcome;
  if (typeof answer === "string") return answer.length;
  let bytes = 0;
  if (Array.isArray(answer)) for (const value of answer) if (typeof value === "string") bytes += value.length;
  return bytes;
}

function positionOf(outcome: KeptOutcome): number {
  return typeof outcome === "number" ? outcome : outcome.position;
}

/** The arrays are compacted once so many outcomes at their start were dropped, and these are at least half. */
const STALE_MIN = 64;

/**
 * The outcomes of a client's latest calls. A replica that installed a snapshot did not apply the commands, so the
 * caller looks its outcome up here. Each command reports up to which call the client has all outcomes.
 *
 * Every write passes through here, so the outcomes are in two plain arrays. A map is twenty times slower.
 */
export class CallResults {
  /** Calls that the client may still wait for, and outcomes that it may ask for later, in order. */
  #calls: number[] = [];
  #outcomes: KeptOutcome[] = [];
  /** The index of the first one that is kept. */
  #start = 0;
  #highest = 0;
  /** Calls that the client has settled without an answer. */
  readonly #doubtful = new Map<number, KeptOutcome>();
  readonly #onGrowth: (bytes: number) => void;
  /** The memory of all values. */
  bytes = 0;

  /** @param onGrowth - called when values are kept or dropped */
  constructor(onGrowth: (bytes: number) => void) {
    this.#onGrowth = onGrowth;
  }

  /** The latest call that was applied or rejected. */
  get last(): number {
    return this.#calls.at(-1) ?? 0;
  }

  get(call: number): CallOutcome | undefined {
    if (call > this.#highest) return undefined;
    // A session looks up each of its calls, whose numbers are nearly always consecutive.
    const likely = this.#start + Math.max(0, call - (this.#calls[this.#start] ?? call));
    const at =
      likely < this.#calls.length && this.#calls[likely] === call ? likely : this.#calls.indexOf(call, this.#start);
    const kept = at < 0 ? this.#doubtful.get(call) : this.#outcomes[at];
    return typeof kept === "number" ? { position: kept, answer: true } : kept;
  }

  add(call: number, outcome: KeptOutcome): void {
    if (call > this.#highest) this.#highest = call;
    this.#calls.push(call);
    this.#outcomes.push(outcome);
    if (typeof outcome !== "number") this.#addBytes(bytesOf(outcome));
  }

  /** Drops the outcomes of the calls up to `settled`, except for the doubtful ones. */
  settle(settled: number, doubtful: readonly number[]): void {
    if (this.#doubtful.size > 0) this.#dropSettledOutcomes(doubtful);
    const calls = this.#calls;
    let start = this.#start;
    for (; start < calls.length && (calls[start] as number) <= settled; start++) {
      const call = calls[start] as number;
      const outcome = this.#outcomes[start] as KeptOutcome;
      if (doubtful.length > 0 && doubtful.includes(call)) this.#doubtful.set(call, outcome);
      else if (typeof outcome !== "number") this.#addBytes(-bytesOf(outcome));
      this.#outcomes[start] = 0;
    }
    this.#start = start;
    if (start < STALE_MIN || 2 * start < calls.length) return;
    this.#calls = calls.slice(start);
    this.#outcomes = this.#outcomes.slice(start);
    this.#start = 0;
  }

  /** Drops all outcomes of a session, which has no doubtful ones. */
  clear(): void {
    this.#calls = [];
    this.#outcomes = [];
    this.#start = 0;
    this.#addBytes(-this.bytes);
  }

  /** The values that are kept, with the positions of their commands. */
  *sizes(): Generator<{ readonly position: number; readonly bytes: number }> {
    for (const [, outcome] of this.items()) {
      const bytes = bytesOf(outcome);
      if (bytes > 0) yield { position: positionOf(outcome), bytes };
    }
  }

  /** True if a value is kept that a command up to this position returned. */
  hasValueUpTo(position: number): boolean {
    if (this.bytes === 0) return false;
    for (const size of this.sizes()) if (size.position <= position) return true;
    return false;
  }

  /** Drops the values that commands up to `position` returned, and keeps only the fact that they were applied. */
  shed(position: number): void {
    const shorten = (outcome: KeptOutcome): KeptOutcome => {
      const bytes = positionOf(outcome) > position ? 0 : bytesOf(outcome);
      if (bytes === 0) return outcome;
      this.#addBytes(-bytes);
      return { position: positionOf(outcome), isLost: true };
    };
    for (const [call, outcome] of this.#doubtful) this.#doubtful.set(call, shorten(outcome));
    for (let at = this.#start; at < this.#calls.length; at++) {
      this.#outcomes[at] = shorten(this.#outcomes[at] as KeptOutcome);
    }
  }

  /** The outcomes of this moment, for a snapshot. */
  items(): readonly (readonly [call: number, outcome: KeptOutcome])[] {
    const items: [number, KeptOutcome][] = [...this.#doubtful];
    for (let at = this.#start; at < this.#calls.length; at++) {
      items.push([this.#calls[at] as number, this.#outcomes[at] as KeptOutcome]);
    }
    return items;
  }

  #dropSettledOutcomes(doubtful: readonly number[]): void {
    for (const [call, outcome] of this.#doubtful) {
      if (doubtful.includes(call)) continue;
      this.#doubtful.delete(call);
      this.#addBytes(-bytesOf(outcome));
    }
  }

  #addBytes(bytes: number): void {
    if (bytes === 0) return;
    this.bytes += bytes;
    this.#onGrowth(bytes);
  }
}

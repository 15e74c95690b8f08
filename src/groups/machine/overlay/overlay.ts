import { copyOf } from "../plain/plain-copy.ts";
import { kindOf } from "../plain/plain-kinds.ts";
import { ArrayOverlay } from "./array-overlay.ts";
import { RecordOverlay } from "./record-overlay.ts";
import { TableOverlay } from "./table-overlay.ts";
import { findUnstorable, type UnstorableValue } from "./unstorable-values.ts";

/** What the views of individual objects need from the `Overlay`. */
export interface ViewContext {
  /**
   * The value as the command sees it.
   *
   * @param value - of the state, or kept by `keep`
   */
  view(value: unknown): unknown;
  /**
   * The value as an overlay keeps it.
   *
   * @param value - as the command has it
   */
  keep(value: unknown): unknown;
  /** As `keep`, for a value that is only looked up. */
  find(value: unknown): unknown;
  /** Counts work besides `view`, in steps that take about as long as reading a value. */
  count(steps: number): void;
  /** As `count`, before a copy that the real state would not need. Aborts the trial run if the copy is too large. */
  countCopy(steps: number): void;
  /** Notes that the command may see something from now on that it would not see in the real state. */
  markInexact(): void;
  /** Aborts the trial run, because the overlay cannot behave like the real state. */
  giveUp(what: string): never;
}

/** The most that the copies of one run may cost, even if its other steps have no limit: about 10 ms of work. */
const COPY_STEPS_MAX = 50_000;
const BYTES_PER_STEP = 256;
/** The most that the search for the path of an unstorable value may cost, in addition to the command. */
const SEARCH_STEPS_MAX = 20_000;

/**
 * Runs a command as a trial, without changing the state. The command reads the real state and the overlay captures its
 * writes, so the cost depends on what the command does, not on the size of the state. Where an operation needs a copy,
 * that is counted first, so a large one aborts the run instead.
 *
 * The command sees records, arrays, maps and sets as proxies. Dates and typed arrays are copied on first read. Each
 * object has one view, so `===` behaves as in the real state. Objects that the command created are stored and returned
 * unchanged.
 */
export class Overlay implements ViewContext {
  readonly #views = new Map<object, object>();
  readonly #sources = new Map<object, object>();
  /** Objects that the command made and stored. */
  readonly #own = new Set<object>();
  #stepsMax: number;
  #isExact = true;
  #steps = 0;
  #copySteps = 0;

  /** @param stepsMax - the run is aborted after this many steps */
  constructor(stepsMax = Number.POSITIVE_INFINITY) {
    this.#stepsMax = stepsMax;
  }

  /** The command saw only what it would have seen in the real state, as far as the overlay can tell. */
  get isExact(): boolean {
    return this.#isExact;
  }

  /** What the run cost: a step for each value that was read, and for other work that takes as long. */
  get steps(): number {
    return this.#steps;
  }

  view(value: unknown): unknown {
    this.count(1);
    if (!isReference(value)) return value;
    const known = this.#views.get(value);
    if (known !== undefined) return known;
    if (this.#own.has(value)) return value;
    const view = this.#viewOf(value);
    this.#views.set(value, view);
    this.#sources.set(view, value);
    return view;
  }

  keep(value: unknown): unknown {
    if (!isReference(value)) return value;
    const source = this.#sources.get(value);
    if (source === undefined) this.#own.add(value);
    return source ?? value;
  }

  find(value: unknown): unknown {
    return isReference(value) ? (this.#sources.get(value) ?? value) : value;
  }

  count(steps: number): void {
    this.#steps += steps;
    if (this.#steps > this.#stepsMax) this.giveUp("it reads too much");
  }

  countCopy(steps: number): void {
    this.count(steps);
    this.#copySteps += steps;
    if (this.#copySteps > COPY_STEPS_MAX) this.giveUp("it copies too much");
  }

  /** A value that the command stored in this state, and that a snapshot cannot hold. */
  unstorableIn(state: object): UnstorableValue | undefined {
    const sourceOf = (value: object): object => this.#sources.get(value) ?? value;
    // Many stored objects may share another one, which is searched only once.
    const searched = new Set<object>();
    const isKnown = (value: object): boolean => {
      if (this.#sources.has(value) || searched.has(value)) return true;
      searched.add(value);
      return false;
    };
    for (const own of this.#own) {
      if (findUnstorable(own, "", sourceOf, isKnown) === undefined) continue;
      this.#stepsMax = this.#steps + SEARCH_STEPS_MAX;
      return findUnstorable(this.view(state), "state", sourceOf);
    }
    return undefined;
  }

  markInexact(): void {
    this.#isExact = false;
  }

  giveUp(what: string): never {
    this.#isExact = false;
    throw new TypeError(`the command cannot be tried beside the state: ${what}`);
  }

  #viewOf(source: object): object {
    switch (kindOf(source)) {
      case "record":
        return RecordOverlay.viewOf(source, this);
      case "array":
        return ArrayOverlay.viewOf(source as unknown[], this);
      case "map":
        return TableOverlay.viewOf(source as Map<unknown, unknown>, true, this);
      case "set":
        return TableOverlay.viewOf(source as Set<unknown>, false, this);
      case undefined:
        return this.giveUp("an object that is no plain data");
      case "date":
        return copyOf(source);
      default:
        this.countCopy(Math.floor((source as ArrayBuffer | ArrayBufferView).byteLength / BYTES_PER_STEP));
        return copyOf(source);
    }
  }
}

function isReference(value: unknown): value is object {
  return (typeof value === "object" && value !== null) || typeof value === "function";
}

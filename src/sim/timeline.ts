import { MosaikError } from "../env/index.ts";

/** Something that happened on one track of a node. Without `endUs`, it is an instant. */
export interface TimelineItem {
  readonly node: string;
  readonly track: string;
  readonly name: string;
  readonly startUs: number;
  endUs?: number;
  /** `ok`, an error code, or `unfinished`. Only calls have one. */
  outcome?: string;
}

/** Beyond this, the older half of the ended items is dropped, because a run fails at its end. */
const ITEMS_MAX = 400_000;

interface FollowedState {
  readonly node: string;
  readonly track: string;
  readonly read: () => string | undefined;
  item?: TimelineItem | undefined;
}

/**
 * Records the roles, faults and calls of a run for people to look at. It only observes, so it changes neither the run
 * nor its trace.
 */
export class Timeline {
  readonly #nowUs: () => number;
  readonly #ended: TimelineItem[] = [];
  readonly #open = new Set<TimelineItem>();
  readonly #followed: FollowedState[] = [];
  #sampledUs = 0;

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  mark(node: string, name: string): void {
    this.#keep({ node, track: "events", name, startUs: this.#nowUs() });
  }

  /** @returns a function that ends the span */
  start(node: string, track: string, name: string): () => void {
    const item = { node, track, name, startUs: this.#nowUs() };
    this.#open.add(item);
    return () => this.#end(item, this.#nowUs());
  }

  startCall(node: string, name: string): (error?: unknown) => void {
    const item = { node, track: "calls", name, startUs: this.#nowUs(), outcome: "unfinished" };
    this.#open.add(item);
    return (error) => {
      if (!this.#open.has(item)) return;
      if (error === undefined) item.outcome = "ok";
      else item.outcome = MosaikError.is(error) ? error.code : "aborted";
      this.#end(item, this.#nowUs());
    };
  }

  /** Ends the calls of a process that has died. */
  abandonCalls(node: string): void {
    for (const item of this.#open) if (item.node === node && item.track === "calls") this.#end(item, this.#nowUs());
  }

  /** Shows each value that `read` returns as a span, for as long as it lasts. */
  follow(node: string, track: string, read: () => string | undefined): void {
    this.#followed.push({ node, track, read });
  }

  /** Called before each event. The clock has already advanced, so changes get the time of the previous event. */
  sample(): void {
    for (const state of this.#followed) {
      const name = state.read();
      if (name === state.item?.name) continue;
      if (state.item !== undefined) this.#end(state.item, this.#sampledUs);
      state.item =
        name === undefined ? undefined : { node: state.node, track: state.track, name, startUs: this.#sampledUs };
      if (state.item !== undefined) this.#open.add(state.item);
    }
    this.#sampledUs = this.#nowUs();
  }

  /** All items so far. Those that are still open end now. */
  items(): readonly TimelineItem[] {
    this.sample();
    return [...this.#ended, ...Array.from(this.#open, (item) => ({ ...item, endUs: this.#nowUs() }))];
  }

  #end(item: TimelineItem, endUs: number): void {
    if (!this.#open.delete(item)) return;
    item.endUs = endUs;
    this.#keep(item);
  }

  #keep(item: TimelineItem): void {
    if (this.#ended.push(item) <= ITEMS_MAX) return;
    this.#ended.splice(0, ITEMS_MAX / 2);
    this.mark("sim", `dropped the oldest ${ITEMS_MAX / 2} items`);
  }
}

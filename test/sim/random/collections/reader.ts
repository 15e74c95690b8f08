import { isDeepStrictEqual } from "node:util";
import type { MapChange, SetChange } from "../../../../src/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type CollectionsRunContext, type Home, isAlive, pause } from "./client.ts";

type Change = MapChange<string, unknown> | SetChange<string>;

export interface ReaderOptions {
  readonly name: string;
  /** Subscribes, beginning with what is there. */
  readonly watch: () => AsyncIterable<Change>;
  /** What the collection holds now. */
  readonly entries: () => Iterable<readonly [string, unknown]>;
  /** It waits so long between two changes, until the faults are over. */
  readonly pauseMs: number;
  /** @param before - what it had been told before */
  readonly onSet?: (key: string, value: unknown, before: unknown) => void;
  readonly onDelete?: (key: string, position: number) => void;
}

/** Puts together what it is told of one collection. It has no code for gaps, so it must end with what the collection holds. */
export class Reader {
  readonly home: Home;
  readonly #context: CollectionsRunContext;
  readonly #options: ReaderOptions;
  readonly #known = new Map<string, unknown>();
  #position = 0;

  constructor(context: CollectionsRunContext, home: Home, options: ReaderOptions) {
    this.#context = context;
    this.home = home;
    this.#options = options;
  }

  /** Ends when the group closes. */
  async run(): Promise<void> {
    const { node, group } = this.home;
    const { waits } = this.#context;
    const { name, watch, pauseMs } = this.#options;
    if (!(await waits.ends(node, "when.online", group.when.online()))) return;
    const changes = watch()[Symbol.asyncIterator]();
    for (;;) {
      const { done, value: change } = await waits.watch(node, `watch of ${name}`, changes.next());
      if (done === true) return;
      this.#add(change);
      if (pauseMs > 0 && !this.#context.isCalm && isAlive(this.home)) await pause(this.home, pauseMs);
    }
  }

  get isCaughtUp(): boolean {
    const entries = new Map(this.#options.entries());
    return entries.size === this.#known.size && [...entries].every(([key, value]) => this.#has(key, value));
  }

  /** What it lacks, and what it has too much. */
  get differences(): string {
    const entries = new Map(this.#options.entries());
    const missing = [...entries].filter(([key, value]) => !this.#has(key, value)).map(([key]) => key);
    const gone = [...this.#known.keys()].filter((key) => !entries.has(key));
    const who = `who watches ${this.#options.name} on ${this.home.node.name}`;
    return `${who} was not told of ${missing.slice(0, 5)}, nor that ${gone.slice(0, 5)} are gone`;
  }

  #has(key: string, value: unknown): boolean {
    return this.#known.has(key) && isDeepStrictEqual(this.#known.get(key), value);
  }

  #add(change: Change): void {
    const { key, position, type } = change;
    const what = `${this.home.node.name} is told of ${type} of ${this.#options.name}/${key} at ${position}`;
    if (position < this.#position)
      throw new RunViolation("watched-changes", `${what} after a change at ${this.#position}`);
    this.#position = position;
    if (type !== "delete") {
      const value = "value" in change ? change.value : true;
      this.#options.onSet?.(key, value, this.#known.get(key));
      this.#known.set(key, value);
    } else if (!this.#known.delete(key))
      throw new RunViolation("watched-changes", `${what}, and was never told that it was there`);
    else this.#options.onDelete?.(key, position);
  }
}

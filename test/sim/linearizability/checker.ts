import type { Operation } from "./history.ts";
import { type Model, prepare } from "./models.ts";

export interface CheckOptions {
  /** The most tries of one operation in one state, over all keys. Beyond them the verdict is `undecided`. Default: 5 million. */
  readonly stepsMax?: number;
}

export type CheckResult =
  | { readonly verdict: "ok"; readonly steps: number }
  | { readonly verdict: "violation"; readonly key: string; readonly reason: string; readonly steps: number }
  | { readonly verdict: "undecided"; readonly key: string; readonly steps: number };

/**
 * Searches for one order of all operations that explains every output. Each operation takes effect at a moment between its call and its return.
 *
 * This is the search of Wing and Gong with the memory of Lowe ("Testing for linearizability", 2017). It takes any operation that was called before
 * the first return that is still open, goes back if none fits, and never tries the same set in the same state twice. Keys are independent (Herlihy
 * and Wing, locality), so each one is searched alone.
 */
export function checkLinearizability(operations: readonly Operation[], options: CheckOptions = {}): CheckResult {
  const stepsMax = options.stepsMax ?? 5_000_000;
  let steps = 0;
  const keys = [...groupBy(operations, ({ key }) => key)].sort(([a], [b]) => (a < b ? -1 : 1));
  for (const [key, ofKey] of keys) {
    const prepared = prepare(ofKey);
    if ("impossible" in prepared) return { verdict: "violation", key, reason: prepared.impossible, steps };
    const search = new Search(prepared.model, prepared.operations);
    const verdict = search.run(stepsMax - steps);
    steps += search.steps;
    if (verdict === "undecided") return { verdict, key, steps };
    if (verdict === "violation") return { verdict, key, reason: search.explain(), steps };
  }
  return { verdict: "ok", steps };
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return groups;
}

/** An operation, with its bit in the sets of a `Point`. */
interface Item {
  readonly operation: Operation;
  readonly bit: bigint;
}

/** A point of the search: the operations that were taken so far, and the state after them. */
interface Point {
  readonly state: string;
  /** The sets of taken operations: those that returned, and those with an unknown outcome. */
  readonly returned: bigint;
  readonly unknown: bigint;
  /** The index of the first returned operation that is not taken. */
  readonly first: number;
  /** The number of returned operations that are taken. */
  readonly depth: number;
  readonly last: { readonly operation: Operation; readonly before: Point } | undefined;
}

/**
 * An operation with an unknown outcome may take effect at any later time, or never, so trying every subset would cost exponential time. Four rules
 * avoid that without missing an order:
 *
 * - Operations that returned are tried first.
 * - An unknown operation is taken only if the next one depends on it. Otherwise it can be postponed or left out.
 * - Of equal unknown operations, only the earliest is tried.
 * - A point is skipped if it was reached before with a subset of its unknown operations.
 */
class Search {
  steps = 0;
  readonly #model: Model;
  /** In the order of their calls. */
  readonly #returned: readonly Item[];
  /** Groups of equal operations, each in the order of their calls. */
  readonly #unknown: readonly (readonly Item[])[];
  readonly #reached = new Map<string, bigint[]>();
  #best: Point;

  constructor(model: Model, operations: readonly Operation[]) {
    const sorted = operations.toSorted((a, b) => a.call - b.call);
    const itemOf = (operation: Operation, i: number): Item => ({ operation, bit: 1n << BigInt(i) });
    const unknown = sorted.filter((operation) => !hasReturned(operation)).map(itemOf);
    this.#model = model;
    this.#returned = sorted.filter(hasReturned).map(itemOf);
    this.#unknown = [...groupBy(unknown, ({ operation }) => JSON.stringify([operation.op, operation.input])).values()];
    this.#best = { state: model.initial, returned: 0n, unknown: 0n, first: 0, depth: 0, last: undefined };
  }

  run(stepsMax: number): "ok" | "violation" | "undecided" {
    const path = [this.#pointsAfter(this.#best)];
    while (this.#best.depth < this.#returned.length) {
      const next = path.at(-1)?.next();
      if (next === undefined) return "violation";
      if (this.steps > stepsMax) return "undecided";
      if (next.done) {
        path.pop();
        continue;
      }
      if (next.value.depth > this.#best.depth) this.#best = next.value;
      path.push(this.#pointsAfter(next.value));
    }
    return "ok";
  }

  /** Describes the longest order that was found, its end, and the operation that fits nowhere after it. */
  explain(): string {
    const order: Operation[] = [];
    for (let last = this.#best.last; last !== undefined; last = last.before.last) order.unshift(last.operation);
    const { returnsFirst } = this.#concurrentAt(this.#best);
    const tail = order.slice(-3).map(describe).join("; ");
    return `${describe(returnsFirst)} fits nowhere; ${order.length} operations before it do, the last: ${tail}`;
  }

  *#pointsAfter(point: Point): Generator<Point, void> {
    const { items, returnsFirst } = this.#concurrentAt(point);
    for (const { operation, bit } of items) {
      const state = this.#step(point, operation);
      if (state === undefined) continue;
      const returned = point.returned | bit;
      let { first } = point;
      while (returned & (this.#returned[first]?.bit ?? 0n)) first++;
      const next = { ...point, state, returned, first, depth: point.depth + 1, last: { operation, before: point } };
      if (this.#isNew(next)) yield next;
    }
    for (const equals of this.#unknown) {
      const item = equals.find(({ bit }) => !(point.unknown & bit));
      if (item === undefined || item.operation.call > endOf(returnsFirst)) continue;
      const { operation, bit } = item;
      const state = this.#step(point, operation);
      if (state !== undefined)
        yield { ...point, state, unknown: point.unknown | bit, last: { operation, before: point } };
    }
  }

  /** The returned operations that may come next. Operations that touch are concurrent. */
  #concurrentAt({ returned, first }: Point): { readonly items: readonly Item[]; readonly returnsFirst: Operation } {
    const items: Item[] = [];
    let returnsFirst = (this.#returned[first] as Item).operation;
    for (let i = first; i < this.#returned.length; i++) {
      const item = this.#returned[i] as Item;
      if (item.operation.call > endOf(returnsFirst)) break;
      if (returned & item.bit) continue;
      items.push(item);
      if (endOf(item.operation) < endOf(returnsFirst)) returnsFirst = item.operation;
    }
    return { items, returnsFirst };
  }

  /** The state after the operation. Undefined if it is impossible, or if it follows an unknown operation that it does not depend on. */
  #step({ state, last }: Point, operation: Operation): string | undefined {
    this.steps++;
    const next = this.#model.step(state, operation);
    if (next === undefined || last === undefined || hasReturned(last.operation)) return next;
    const without = this.#model.step(last.before.state, operation);
    if (without === undefined) return next;
    const canPostpone = hasReturned(operation) && this.#model.step(without, last.operation) === next;
    return without === next || canPostpone ? undefined : next;
  }

  #isNew({ returned, unknown, state }: Point): boolean {
    const key = `${returned.toString(32)}|${state}`;
    const known = this.#reached.get(key) ?? [];
    if (known.some((set) => (set & unknown) === set)) return false;
    this.#reached.set(key, [...known.filter((set) => (set & unknown) !== unknown), unknown]);
    return true;
  }
}

function hasReturned(operation: Operation): boolean {
  return operation.outcome === "ok" && operation.return !== null;
}

function endOf(operation: Operation): number {
  return operation.return ?? Number.POSITIVE_INFINITY;
}

function describe({ client, op, input, output, call, return: end, outcome }: Operation): string {
  const result = outcome === "ok" ? ` -> ${JSON.stringify(output)}` : ` (${outcome})`;
  const argument = op === "read" ? "" : ` ${JSON.stringify(input)}`;
  return `client ${client} ${op}${argument}${result} [${call}, ${end ?? "open"}]`;
}

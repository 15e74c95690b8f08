// Random plain states, and random commands that change them through every method of `Map`.
import type { SeededRandom } from "../../../../src/env/index.ts";

type AnyMap = Map<unknown, unknown>;
type Reach = (map: AnyMap, key: unknown, at: number) => unknown;

const nth = (items: Iterable<unknown>, at: number): unknown => [...items][at];
const pairOf = (entry: unknown, at: number): unknown => (entry as unknown[] | undefined)?.[at % 2];

/** Each way to get something from a `Map`, by the name of the method that it needs. */
export const REACHES: readonly (readonly [PropertyKey, Reach])[] = (
  [
    ["get", (map, key) => map.get(key)],
    ["getOrInsert", (map, key) => Reflect.get(map, "getOrInsert").call(map, key, { inserted: 0 })],
    ["getOrInsertComputed", (map, key) => Reflect.get(map, "getOrInsertComputed").call(map, key, () => [0])],
    ["keys", (map, _, at) => nth(map.keys(), at)],
    ["values", (map, _, at) => nth(map.values(), at)],
    ["values", (map) => map.values().next().value],
    ["entries", (map, _, at) => pairOf(nth(map.entries(), at), at)],
    [Symbol.iterator, (map, _, at) => pairOf(nth(map, at), at)],
    [Symbol.iterator, (map, key) => new Map(map).get(key)],
    [Symbol.iterator, (map, _, at) => pairOf(Array.from(map)[at], at)],
    [
      "forEach",
      (map, _, at) => {
        const entries: unknown[] = [];
        map.forEach((value, key) => void entries.push([key, value]));
        return pairOf(entries[at], at);
      },
    ],
  ] satisfies [PropertyKey, Reach][]
).filter(([name]) => name in Map.prototype);

/** Builds values in which objects and buffers are shared. An object contains only earlier ones, so there is no cycle. */
export class RandomValues {
  readonly #random: SeededRandom;
  readonly #made: object[] = [];
  readonly #buffer = new ArrayBuffer(16);

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  state(): object {
    const random = this.#random;
    if (random.below(10) === 0) return this.#map(140, 2);
    return { large: this.#map(130 + random.below(60), 2), rest: this.value(3), other: this.#map(129, 1) };
  }

  value(depth: number): unknown {
    const random = this.#random;
    const choice = random.below(depth === 0 ? 6 : 14);
    if (choice < 2) return choice === 0 ? random.below(100) : `text ${random.below(100)}`;
    if (choice === 2 && this.#made.length > 0) return this.#made[random.below(this.#made.length)];
    const made = this.#object(choice, depth - 1);
    // Only small objects are shared, or a snapshot would grow exponentially.
    if (depth <= 1) this.#made.push(made);
    return made;
  }

  #object(choice: number, depth: number): object {
    const random = this.#random;
    const items = () => Array.from({ length: random.below(4) }, () => this.value(depth));
    const fields = () => Object.fromEntries(items().map((item, at) => [`field ${at}`, item]));
    if (choice <= 3) return new Date(random.below(1_000));
    if (choice === 4) return random.below(2) === 0 ? Buffer.from([1, 2]) : new Float64Array(1);
    if (choice === 5)
      return [new Uint8Array(this.#buffer, random.below(3)), new DataView(this.#buffer), this.#buffer][
        random.below(3)
      ] as object;
    if (choice === 6) return Object.assign(Object.create(null), fields());
    if (choice === 7) return new Set(items());
    if (choice === 8) return depth === 1 && random.below(8) === 0 ? this.#map(130, 0) : this.#map(3, depth);
    if (choice === 9) return Object.assign(items(), { 5: "after holes" });
    return choice === 10 ? items() : fields();
  }

  #map(size: number, depth: number): AnyMap {
    const keyOf = (at: number) => (this.#random.below(8) === 0 ? { at } : at);
    return new Map(Array.from({ length: size }, (_, at) => [keyOf(at), this.value(depth)]));
  }
}

/** Walks from the root to a random object, and changes it. @param used - gets the methods through which it reached an object */
export function runRandomCommand(state: object, random: SeededRandom, used: Set<PropertyKey>): void {
  let target = state;
  for (let steps = random.below(6); steps > 0; steps--) {
    const [name, reach] = REACHES[random.below(REACHES.length)] as (typeof REACHES)[number];
    const at = random.below(target instanceof Map ? target.size + 1 : 3);
    const next =
      target instanceof Map
        ? reach(target, at, at)
        : target instanceof Set
          ? nth(target, at)
          : Object.values(target)[at];
    if (typeof next !== "object" || next === null) break;
    if (target instanceof Map) used.add(name);
    target = next;
  }
  change(target, random);
}

function change(target: object, random: SeededRandom): void {
  const [number, choice] = [1 + random.below(200), random.below(20)];
  const fresh = choice % 2 === 0 ? number : { number, inner: [number] };
  if (target instanceof Map) {
    if (choice === 0 && random.below(10) === 0) target.clear();
    else if (choice < 5) target.delete(number);
    // Moves a value, which is then in two places.
    else if (choice < 10) target.set(number, target.get(number - 1) ?? null);
    else target.set(number, fresh);
  } else if (target instanceof Set) choice < 5 ? target.clear() : target.add(fresh);
  else if (target instanceof Date) target.setTime(number);
  else if (target instanceof ArrayBuffer) new Uint8Array(target).fill(number);
  else if (ArrayBuffer.isView(target))
    new Uint8Array(target.buffer, target.byteOffset, target.byteLength).fill(number % 64);
  else if (Array.isArray(target)) choice < 10 ? target.shift() : target.push(fresh);
  else Reflect.set(target, `changed ${choice % 3}`, fresh);
}

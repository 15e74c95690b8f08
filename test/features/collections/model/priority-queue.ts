import type { definePriorityQueue, Key, PriorityQueue, Range } from "../../../../src/collections/index.ts";
import { expand, KEY_OPTIONS, key, LEASED, VALUE_OPTIONS, value, WATCH, WRITE, weighted } from "./inputs.ts";
import { getter, type Kind, method } from "./kind.ts";
import { watchKeys } from "./map.ts";
import type { Item, Model } from "./model.ts";

const rankedOf = (item: Item | undefined) => item && { key: item.key, value: item.value, priority: item.rank };
const all = (model: Model) => model.items.map(rankedOf);

/** Among equal priorities, the key that got its priority first comes first. */
function put(model: Model, key: Key, value: unknown, rank: number): void {
  if (Number.isNaN(rank)) model.reject("bad-option");
  const old = model.find(key);
  const index = old?.rank === rank ? model.items.indexOf(old) : undefined;
  model.items = model.items.filter((item) => item !== old);
  model.insert(index ?? model.items.filter((item) => (item.rank as number) <= rank).length, {
    key: model.key(key),
    value,
    rank,
  });
}

function take(model: Model, item: Item | undefined): unknown {
  model.remove(item);
  return rankedOf(item);
}

/** Returns the last item that was evicted. */
function evict(model: Model): unknown {
  const evicted = model.items.slice(0, -((model.given["capacity"] as number | undefined) ?? Number.POSITIVE_INFINITY));
  return evicted.map((item) => take(model, item)).at(-1);
}

function increment(model: Model, key: Key, by: number): number {
  const { value: given, codec } = model.given;
  const [old, value] = [model.find(key), model.value(given ?? null)];
  const sum = (old?.rank ?? 0) + by;
  if (!Number.isFinite(sum) || (old === undefined && codec && given === undefined)) model.reject("bad-option");
  put(model, key, old === undefined ? value : old.value, sum);
  evict(model);
  return model.find(key) === undefined ? Number.NaN : sum;
}

function within(model: Model, { from = Number.NEGATIVE_INFINITY, below = Number.POSITIVE_INFINITY }: Range): Item[] {
  return model.items.filter(({ rank = 0 }) => rank >= from && rank < below);
}

const priority = weighted([8, [0, 1, 2]], [2, [-1.5, Number.MAX_VALUE]], [1, [Number.NaN]]);
const bound = weighted([1, [undefined, 0, 1, 2]]);

export const priorityQueue: Kind<PriorityQueue<Key, unknown>, typeof definePriorityQueue> = {
  definition: { ...KEY_OPTIONS, ...VALUE_OPTIONS, capacity: [1, 2] },
  methods: {
    size: getter((model) => model.items.length),
    get: method("read", { key }, {}, (model, { key }) => rankedOf(model.find(key))),
    min: getter((model) => all(model)[0]),
    max: getter((model) => all(model).at(-1)),
    rankOf: method("read", { key }, { descending: [true, false, "invalid"] }, (model, { key }) => {
      const item = model.find(key);
      return item && (model.given["descending"] ? model.items.toReversed() : model.items).indexOf(item);
    }),
    [Symbol.iterator]: getter(all),
    watch: method("watch", {}, WATCH, watchKeys),
    range: method(
      "read",
      {},
      { from: [0, 1, "invalid"], below: [1, 2, "invalid"], descending: [true, false] },
      (model) => {
        const items = within(model, model.given).map(rankedOf);
        return model.given["descending"] ? items.reverse() : items;
      },
    ),
    set: method(
      "write",
      { key, value, priority },
      WRITE,
      (model, { key, value, priority }) => {
        put(model, key, model.value(value), priority);
        return evict(model);
      },
      { otherwise: false, call: (set, item) => set(expand(item)) },
    ),
    update: method(
      "lone-write",
      { key, value: value.map((one) => (one === 0 ? undefined : one)), priority: bound },
      WRITE,
      (model, { key, value, priority }) => {
        const [old, stored] = [model.find(key), value === undefined ? undefined : model.value(value)];
        if (old !== undefined)
          put(model, key, value === undefined ? old.value : stored, priority ?? (old.rank as number));
        return old !== undefined;
      },
      { otherwise: false, call: (update, { key, ...change }) => update(key, expand(change)) },
    ),
    increment: method(
      "write",
      { key, by: priority },
      { ...WRITE, value: [7, -1] },
      (model, { key, by }) => increment(model, key, by),
      {
        otherwise: Number.NaN,
      },
    ),
    delete: method("write", { key }, WRITE, (model, { key }) => model.remove(model.find(key)), { otherwise: false }),
    deleteRange: method(
      "write",
      { from: bound, below: bound },
      LEASED,
      (model, range) => within(model, range).map((item) => take(model, item)).length,
      {
        call: (deleteRange, range) => deleteRange(expand(range)),
      },
    ),
    takeMin: method("lone-write", {}, LEASED, (model) => take(model, model.items[0])),
    takeMax: method("lone-write", {}, LEASED, (model) => take(model, model.items.at(-1))),
  },
  contents: (queue) => [...queue],
  expectContents: all,
  eventOf: (change) => ({ type: change.isDelete ? "delete" : "set", ...rankedOf(change), position: change.position }),
};

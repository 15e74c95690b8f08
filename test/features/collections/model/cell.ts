import type { Cell, defineCell, defineOnce, Once } from "../../../../src/collections/index.ts";
import { DEADLINE, LEASED, LIFETIME, VALUE_OPTIONS, value, WAIT, WRITE } from "./inputs.ts";
import { getter, type Kind, method } from "./kind.ts";
import { entryOf, next, nextOf, set, update } from "./map.ts";
import type { Model } from "./model.ts";

const KEY = "only";
const get = (model: Model) => model.items[0]?.value;
const reads = {
  get: getter(get),
  value: method("wait", {}, DEADLINE, (model) => (model.items.length > 0 ? get(model) : model.reject("still waiting"))),
};

export const cell: Kind<Cell<unknown>, typeof defineCell> = {
  definition: VALUE_OPTIONS,
  methods: {
    ...reads,
    entry: getter((model) => entryOf(model.items[0])),
    watch: method("watch", {}, WAIT, (model) => {
      model.watch = model.given;
      return [model.items[0] ?? {}];
    }),
    set: method("write", { value }, { ...WRITE, ...LIFETIME }, (model, { value }) => set(model, KEY, value), {
      otherwise: false,
    }),
    delete: method("write", {}, WRITE, (model) => model.remove(model.items[0]), { otherwise: false }),
    update: method("lone-write", { next }, { ...WRITE, ...LIFETIME }, (model, { next }) => update(model, KEY, next), {
      call: (update, { next }, caller) => update(nextOf(next, caller)),
    }),
  },
  contents: (cell) => cell.entry(),
  expectContents: (model) => entryOf(model.items[0]),
  eventOf: ({ value, isDelete }) => (isDelete ? undefined : value),
};

export const once: Kind<Once<unknown>, typeof defineOnce> = {
  definition: VALUE_OPTIONS,
  methods: {
    ...reads,
    set: method("write", { value }, LEASED, (model, { value }) => set(model, KEY, value), {
      otherwise: false,
      implied: { ifPosition: 0 },
    }),
  },
  contents: (once) => once.get(),
  expectContents: get,
};

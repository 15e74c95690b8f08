import type { defineList, ReplicatedList } from "../../../../src/collections/index.ts";
import fc from "../../../support/property.ts";
import { LEASED, smallValue, sourceOf, VALUE_OPTIONS, value, WAIT, WRITE, weighted } from "./inputs.ts";
import { getter, type Kind, method } from "./kind.ts";
import type { Model } from "./model.ts";

function splice(model: Model, start: number, deleteCount: number, values: readonly unknown[]): unknown[] {
  const index = model.items.slice(0, start).length;
  const removed = [...model.items].splice(start, deleteCount);
  model.removeAll(removed);
  for (const [offset, one] of values.entries()) model.insert(index + offset, { value: model.value(one) });
  const { maxLength } = model.given;
  if (values.length > 0 && typeof maxLength === "number") {
    const dropped = model.items.slice(0, -maxLength);
    model.droppedAt = Math.max(model.droppedAt, ...dropped.map((item) => item.position));
    model.removeAll(dropped);
  }
  return removed.map((item) => item.value);
}

function push(model: Model, values: readonly unknown[]): number {
  for (const one of values) splice(model, model.items.length, 0, [one]);
  return model.items.length;
}

function watch(model: Model): unknown[] {
  model.watch = model.given;
  const { since } = model.given;
  if (typeof since !== "number") return [];
  const missed = model.items.map((item, index) => ({ ...item, index })).filter((item) => item.position > since);
  return model.droppedAt > since ? [{ index: -1 }, ...missed] : missed;
}

const all = (model: Model) => model.items.map((item) => item.value);
const index = weighted([3, [0, 1, -1]], [1, [2, -2, 1.5, 9, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]]);

export const list: Kind<ReplicatedList<unknown>, typeof defineList> = {
  definition: { ...VALUE_OPTIONS, maxLength: [1, 3] },
  methods: {
    length: getter((model) => model.items.length),
    changedAt: getter((model) => model.changedAt),
    at: method("read", { index }, {}, (model, { index }) => all(model).at(index)),
    [Symbol.iterator]: getter(all),
    watch: method("watch", {}, { ...WAIT, since: [0, "stale", "current", "invalid"] }, watch),
    push: method("write", { value }, LEASED, (model, { value }) => push(model, [value])),
    pushMany: method(
      "lone-write",
      { values: fc.array(smallValue, { maxLength: 4 }), isAsync: fc.boolean() },
      LEASED,
      (model, { values }) => push(model, values),
      { call: (pushMany, { values, isAsync }) => pushMany(sourceOf(values, isAsync)) },
    ),
    pop: method("lone-write", {}, LEASED, (model) => splice(model, -1, 1, [])[0]),
    shift: method("lone-write", {}, LEASED, (model) => splice(model, 0, 1, [])[0]),
    splice: method(
      "write",
      { start: index, deleteCount: index, values: fc.array(value, { maxLength: 3 }) },
      WRITE,
      (model, { start, deleteCount, values }) => splice(model, start, deleteCount, values),
      { otherwise: false },
    ),
  },
  contents: (list) => [list.changedAt, ...list],
  expectContents: (model) => [model.changedAt, ...all(model)],
  eventOf: ({ index, value, isDelete }) =>
    index < 0 ? { type: "reset" } : { type: isDelete ? "delete" : "insert", index, value },
};

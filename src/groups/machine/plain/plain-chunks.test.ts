import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { runInNewContext } from "node:vm";
import { codePoint } from "../../../../test/support/code-point.ts";
import fc from "../../../../test/support/property.ts";
import { SEEDS } from "../../../../test/support/seeds.ts";
import { MosaikError } from "../../../env/index.ts";
import { DecodeError, decodeMessagePack, encodeMessagePack, type ValueForm } from "../../../wire/index.ts";
import { fromPlainChunks, PlainStateBuilder, plainChunks } from "./plain-chunks.ts";

function copy(state: object, form: ValueForm = 2): { copy: object; pieces: Uint8Array[] } {
  const source = plainChunks(state);
  const pieces: Uint8Array[] = [];
  for (const piece of source) {
    try {
      pieces.push(encodeMessagePack(piece, form).bytes);
    } catch (cause) {
      source.explain(form);
      throw cause;
    }
  }
  return { copy: fromPlainChunks(pieces.map((piece) => decodeMessagePack(piece, form))), pieces };
}

const refusal = (state: object, form?: ValueForm): string => {
  try {
    copy(state, form);
  } catch (cause) {
    if (MosaikError.is(cause, "not-encodable")) return cause.message;
    throw cause;
  }
  return "none";
};

describe("a plain state in pieces", () => {
  it("comes back equal, with its order, however nested", () => {
    const leaf = fc.oneof(
      fc.string({ unit: codePoint }),
      fc.double(),
      fc.constant(null),
      fc.constant(undefined),
      fc.float64Array({ maxLength: 3 }),
      fc.date({ noInvalidDate: true }),
    );
    const name = fc.string({ minLength: 1 }).filter((text) => text !== "__proto__");
    const { node } = fc.letrec((tie) => ({
      node: fc.oneof(
        { depthSize: "small", withCrossShrink: true },
        leaf,
        fc.array(tie("node"), { maxLength: 40 }),
        fc.dictionary(name, tie("node"), { maxKeys: 40 }),
        fc.sparseArray(tie("node"), { maxLength: 40, maxNumElements: 5 }),
        fc.array(fc.tuple(leaf, tie("node")), { maxLength: 40 }).map((items) => new Map(items)),
        fc.array(tie("node"), { maxLength: 40 }).map((items) => new Set(items)),
      ),
    }));
    fc.assert(
      fc.property(fc.dictionary(name, node), (drawn) => {
        const state = structuredClone(drawn);
        const again = copy(state);
        deepEqual(again.copy, state);
        deepEqual(copy(again.copy).pieces, again.pieces);
      }),
      { numRuns: 70 * SEEDS.length },
    );
  });

  // Two invalid dates are not equal to `deepEqual`, so the property above draws none.
  it("keeps an invalid date", () => {
    const { copy: kept } = copy({ when: new Date(Number.NaN) });
    equal(String((kept as { when: Date }).when), "Invalid Date");
  });

  it("is built incrementally, and is returned without a copy", () => {
    const intake = new PlainStateBuilder();
    for (const piece of plainChunks({ list: [1, 2], table: new Map([["a", { b: null }]]) })) {
      throws(() => intake.take(), DecodeError);
      intake.add(piece);
    }
    const state = fromPlainChunks(intake);
    equal(state, intake.take());
    deepEqual(state, { list: [1, 2], table: new Map([["a", { b: null }]]) });
    deepEqual([...intake], [...plainChunks(state)]);
  });

  it("has small pieces even if it is large and unbalanced", () => {
    const items = new Map(Array.from({ length: 5_000 }, (_, i) => [`key ${i}`, { at: i, tags: ["a", "b"] }]));
    const list = Array.from({ length: 3_000 }, (_, i) => i);
    const { copy: again, pieces } = copy({
      empty: {},
      items,
      nested: { deep: [list, items] },
      text: "x".repeat(50_000),
    });
    deepEqual(again, { empty: {}, items, nested: { deep: [list, items] }, text: "x".repeat(50_000) });
    const others = pieces.filter(({ length }) => length < 50_000);
    equal(pieces.length - others.length, 1);
    ok(others.every(({ length }) => length < 16_000));
  });

  it("round-trips with large sets, sparse arrays, objects of another realm, and deep nesting", () => {
    const ids = new Set(Array.from({ length: 3_000 }, (_, i) => `id ${i}`));
    const byId: unknown[] = [];
    for (const id of [3, 70_000, 4_000_000_000]) byId[id] = { id };
    byId.length += 10;
    const foreign: unknown = runInNewContext(
      "({ rows: Array.from({ length: 900 }, (_, i) => new Map([[i, new Date(i)]])) })",
    );
    const state = { ids, byId, foreign };
    const { copy: again, pieces } = copy(state);
    deepEqual((again as typeof state).ids, ids);
    equal((again as typeof state).byId.length, byId.length);
    deepEqual(Object.entries((again as typeof state).byId), Object.entries(byId));
    deepEqual((again as typeof state).foreign, structuredClone(foreign));
    ok(pieces.length < 200, `${pieces.length} pieces`);

    let list: object = { value: 0 };
    for (let i = 1; i < 20_000; i++) list = { value: i, next: list };
    let rest = copy({ list }).copy as { next?: object; value?: number; list?: object };
    rest = rest.list as object;
    for (let i = 19_999; i > 0; i--) {
      equal(rest.value, i);
      rest = rest.next as object;
    }
  });

  it("that 0.1.0 members cannot read is rejected, with its path, as long as they may have to read it", () => {
    const orders = Array.from({ length: 400 }, (_, id) => ({ id, total: 1 }));
    const late = orders.with(399, { id: 399, total: -0 });
    deepEqual(
      [
        { shop: { orders: late } },
        { total: Number.NaN },
        { ids: new Set([1]) },
        { ids: new Set(orders) },
        { a: new Array(2) },
      ].map((state) => refusal(state, 1).replace(", which not all peers can read yet (not-encodable)", "")),
      [
        "state.shop.orders[399].total is -0",
        "state.total is NaN",
        "state.ids is an instance of Set",
        "state.ids is an instance of Set",
        "state.a[0] is a hole in an array",
      ],
    );
    equal(refusal({ shop: { orders } }, 1), "none");
  });

  it("that is not plain data is rejected with its path", () => {
    class Buyer {}
    const orders = Array.from({ length: 400 }, (_, id) => ({ id, buyer: id === 3 ? new Buyer() : "bob" }));
    const rows: readonly (readonly [object, RegExp])[] = [
      [{ orders }, /^state\.orders\[3\]\.buyer is an instance of Buyer/],
      [{ rooms: new Map([[1, { orders }]]) }, /^state\.rooms\.get\(…\)\.orders\[3\]\.buyer is an instance of Buyer/],
      [new Buyer(), /^state is an instance of Buyer/],
      [{ f: () => 1 }, /^state\.f is a function/],
      [{ a: JSON.parse('{"__proto__":1}') as object }, /^state\.a.*prototype/],
      [JSON.parse('{"__proto__":1}') as object, /^state.*prototype/],
    ];
    for (const [state, message] of rows) match(refusal(state), message);
  });

  it("is rejected with the path of a circular reference", () => {
    const root: { name: string; children: unknown[] } = { name: "root", children: [] };
    root.children.push({ name: "a", parent: root });
    match(refusal({ root }), /^state\.root\.children\[0\]\.parent is a circular reference/);
    const [map, set, list]: [Map<string, unknown>, Set<unknown>, unknown[]] = [new Map(), new Set(), []];
    map.set("me", map);
    set.add(set);
    list.push([list]);
    match(refusal({ map }), /^state\.map\.get\(…\) is a circular reference/);
    match(refusal({ set }), /^state\.set\.values\(\) is a circular reference/);
    match(refusal({ list }), /^state\.list\[0\]\[0\] is a circular reference/);
    const large = Array.from({ length: 400 }, (_, id) => ({ id }));
    equal(refusal({ one: large, two: [large, large] }), "none", "an object may be in several places");
  });

  it("pieces that do not fit each other are refused", () => {
    const open = [0, 0];
    const rows: readonly (readonly unknown[])[] = [
      [],
      [5],
      [open],
      [[1, [1]]],
      [open, [2], [2]],
      [open, [2], open, [2]],
      [[0, 7], [2]],
      [open, [9], [2]],
      [open, [1, ["a"]], [2]],
      [open, [1, [1, 2]], [2]],
      [open, [1, ["__proto__", {}]], [2]],
      [open, [0, 0, "__proto__"], [2], [2]],
      [[0, new Set([1])], [2]],
      [open, [3, 1, []], [2]],
      [[0, 1], [3, 0, []], [2]],
      [[0, 1], [3, 2 ** 32 - 1, []], [1, [1]], [2]],
      [[0, 1], [3, 2 ** 32, []], [2]],
    ];
    for (const row of rows) throws(() => fromPlainChunks(row), DecodeError);
  });
});

import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { defineQueue, emit } from "../../../../src/collections/index.ts";
import { type MosaikError, Rejection } from "../../../../src/env/index.ts";
import { defineMachine } from "../../../../src/groups/machine/define.ts";
import { setTimer } from "../../../../src/groups/machine/set-timer.ts";
import type { ApplyContext, NotAsync } from "../../../../src/groups/machine/types.ts";
import { localMachine } from "../../../../src/testing/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

type Order = { cents: number };
const Mails = defineQueue<string>("mails");

function stateOf() {
  const order: Order = { cents: 1 };
  return {
    orders: new Map<string, Order>([["first", order]]),
    open: [order],
    tags: new Set<string | Order>(["a", "b", { cents: 0 }]),
    counts: { a: 1, b: 2 } as Record<string, number | undefined>,
    odd: [Number.NaN, new Date(Number.NaN), 1n],
    bytes: new Uint8Array(4),
    since: new Date(0),
    filler: [] as number[],
  };
}
type Shop = ReturnType<typeof stateOf>;
type Act = (shop: Shop, context: ApplyContext) => NotAsync;

const definitionOf = (act: Act, filler = 0) =>
  defineMachine("shop", {
    state: () => ({ ...stateOf(), filler: new Array<number>(filler).fill(0) }),
    emits: [Mails],
    commands: { act: (shop, _: undefined, context) => act(shop, context), other: () => {} },
    queries: { all: (shop) => shop },
    onTimer: () => "other",
  });
const shopOf = (act: Act, filler = 0) => localMachine(definitionOf(act, filler));
const first = ({ orders }: Shop): Order => orders.get("first") as Order;
const rejecting =
  (change: Act): Act =>
  (shop, context) => {
    change(shop, context);
    throw new Rejection("no");
  };

const MISTAKES: readonly (readonly [Act, RegExp])[] = [
  [
    (shop) => shop.orders.set(randomUUID(), { cents: 0 }).size,
    /`act` is not deterministic, because state\.orders\.get.* input/,
  ],
  [(shop) => (shop.counts[randomUUID()] = 1), /not deterministic, because state\.counts/],
  [(shop) => shop.tags.add(randomUUID()).size, /not deterministic, because state\.tags/],
  [(_, context) => emit(context, Mails, randomUUID()), /not deterministic, because its messages or timers/],
  [
    (_, context) => setTimer(context, randomUUID(), context.timeMs),
    /not deterministic, because its messages or timers/,
  ],
  [
    (shop) => first(shop).cents++,
    /`act` depends on an object that is stored in two places, .* state\.open\[0\]\.cents .* its id/,
  ],
  [(shop) => shop.open.includes(first(shop)) && shop.open.pop(), /two places, .* state\.open would differ/],
  [
    rejecting((shop) => (shop.counts["a"] = 0)),
    /`act` changed state\.counts\.a before it threw a `Rejection`.* return a result/,
  ],
  [rejecting((shop) => delete shop.counts["a"]), /changed state\.counts\.a before/],
  [rejecting((shop) => shop.orders.clear()), /changed state\.orders before/],
  [rejecting((shop) => shop.bytes.fill(1)), /changed state\.bytes before/],
  [rejecting((shop) => shop.since.setTime(1)), /changed state\.since before/],
];

test("a mistake fails at once and each time, and leaves no trace", () => {
  for (const [act, message] of MISTAKES) {
    const shop = shopOf(act);
    for (let time = 0; time < 3; time++) throws(() => shop.execute("act"), message);
    const { odd: _, ...state } = shop.query("all");
    const { odd: __, ...initial } = stateOf();
    deepEqual([state, shop.emitted(Mails)], [initial, []]);
  }
});

test("a mistake is found after many other commands, and still after many runs of its own", () => {
  let isWrong = true;
  const shop = shopOf((shop) => (shop.counts["a"] = isWrong ? performance.now() : 1));
  for (let time = 0; time < 1_100; time++) shop.execute("other");
  throws(() => shop.execute("act"), /not deterministic/);
  isWrong = false;
  for (let time = 0; time < 600; time++) shop.execute("act");
  isWrong = true;
  throws(() => shop.execute("act"), /not deterministic/);
});

test("correct commands pass", () => {
  const applied: readonly Act[] = [
    (shop, { random }) => shop.orders.set(`${random()} ${Math.random()} ${Date.now()}`, { cents: 0 }).size,
    (shop) => shop.open.push(first(shop)),
    (shop) => shop.orders.set("first", { cents: first(shop).cents + 1 }).size,
    (shop) => shop.open.splice(0).length + first(shop).cents++,
    (shop) => shop.open.push(structuredClone(first(shop))),
    (shop) => {
      const order = { cents: 0 };
      shop.open.push(order, order);
      order.cents++;
    },
    (shop) => shop.filler.push(...new Array<number>(50_000).fill(1)),
    (_, context) => emit(context, Mails, `${context.random()}`) && setTimer(context, "tea", context.timeMs + 1),
  ];
  for (const act of applied) {
    const shop = shopOf(act);
    for (let time = 0; time < 3; time++) shop.execute("act");
  }
  const undone: readonly Act[] = [
    () => {},
    (_, context) => emit(context, Mails, "dropped"),
    (shop) => first(shop).cents++ + first(shop).cents--,
    (shop) => shop.tags.delete("a") && shop.tags.add("a"),
    (shop) => delete shop.counts["a"] && Object.assign(shop.counts, { a: 1, c: undefined }),
  ];
  for (const act of undone) throws(() => shopOf(rejecting(act)).execute("act"), Rejection);
});

test("the extra runs of a command end, sooner in a larger state", () => {
  const extraRuns = (filler: number): number => {
    let runs = 0;
    const shop = shopOf(() => void runs++, filler);
    // These use up the trials for values that no snapshot can hold.
    for (let time = 0; time < 1_000; time++) shop.execute("other");
    for (let time = 0; time < 2_000; time++) shop.execute("act");
    return runs - 2_000;
  };
  deepEqual([0, 9_000, 10_000].map(extraRuns), [1_000, 12, 0]);
});

test("a state with a cycle is not checked", () => {
  const shop = shopOf((shop) => void Object.assign(shop.counts, { self: shop.counts }));
  for (let time = 0; time < 2; time++) equal(shop.execute("act"), undefined);
  ok(Object.hasOwn(shop.query("all").counts, "self"));
});

scenario("a group fails a mistake on all members, also after its other trial runs have ended", async (nodes) => {
  const machine = definitionOf(rejecting((shop) => (shop.counts["a"] = 0)));
  const groups = [];
  for (const name of ["ada", "bob", "cyd"])
    groups.push((await nodes.start(name)).groups.join("shop", { machine, expect: 3 }));
  await groups[0]?.executeMany(new Array<"other">(1_000).fill("other"));
  for (const group of groups) {
    await rejects(
      group.executeMany(["other", "act"]),
      (error: MosaikError) =>
        error.code === "command-failed" && /changed state\.counts\.a before/.test(`${error.cause}`),
    );
    equal((await group.query("all")).result.counts["a"], 1);
  }
});

scenario("a query that changes the state fails each time, and leaves it as it was", async (nodes) => {
  const machine = defineMachine("scores", {
    state: () => ({ scores: [2, 1] }),
    commands: {},
    queries: {
      inPlace: ({ scores }) => scores.sort(),
      sorted: ({ scores }) => scores.toSorted(),
      all: (state) => state,
    },
  });
  const group = (await nodes.start("ada")).groups.join("scores", { machine, expect: 1 });
  for (let runs = 0; runs < 600; runs++)
    await rejects(group.query("inPlace"), /`inPlace` changed state\.scores\[\d\], which a query must not do/);
  deepEqual((await group.query("sorted")).result, [1, 2]);
  deepEqual((await group.query("all")).result, { scores: [2, 1] });
});

import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { type Books, isShopGood, judgeShop } from "../../../demo/shop-verdict.ts";
import { endOf, spawnNode } from "../../support/children.ts";

/** The exit code, and the last line of standard output. */
async function demo(...options: string[]): Promise<{ code: number | null; last: Record<string, unknown> }> {
  const { exitCode: code, stdout } = await endOf(
    spawnNode(["scripts/launch.mjs", "demo", "--shop", "--json", ...options]),
  );
  const lines = stdout.trim().split("\n");
  return { code, last: JSON.parse(lines.at(-1) ?? "{}") as Record<string, unknown> };
}

describe("what the demo of the shop concludes", () => {
  const supplied = { apples: 5 };
  const told = new Map([
    ["a-1", "ordered"],
    ["a-2", "cancelled"],
  ]);
  const sent = new Set(["a-1", "a-2", "a-3"]);
  const orders = {
    "a-1": { item: "apples", count: 2, state: "ordered" },
    "a-2": { item: "apples", count: 1, state: "cancelled" },
  };
  const good: Books = { stock: { apples: 3 }, orders };
  const evaluate = (...nodes: readonly Books[]) => judgeShop(supplied, told, sent, nodes);

  it("passes if every item is in stock or in an order, even an unacknowledged one", () => {
    equal(isShopGood(evaluate(good, good)), true);
    const more = { stock: { apples: 0 }, orders: { ...orders, "a-3": { item: "apples", count: 3, state: "ordered" } } };
    equal(isShopGood(evaluate(more, more)), true);
  });

  it("it is not if one node has lost or made a piece or an order", () => {
    equal(evaluate(good, { stock: { apples: 2 }, orders }).stockLost, 1);
    equal(evaluate(good, { stock: { apples: 4 }, orders }).stockMade, 1);
    equal(evaluate(good, { stock: { apples: 3, pears: 1 }, orders }).stockMade, 1);
    equal(evaluate(good, { stock: { apples: 5 }, orders: { "a-2": orders["a-2"] } }).lost, 1);
    const oversold = { ...orders, "a-3": { item: "apples", count: 4, state: "ordered" } };
    equal(evaluate(good, { stock: { apples: -1 }, orders: oversold }).stockLost, 1);
    equal(evaluate(good, { ...good, orders: { ...orders, "e-1": { ...orders["a-2"] } } }).foreign, 1);
    equal(isShopGood(judgeShop(supplied, new Map(), sent, [good])), false);
  });
});

describe("the demo of the shop, with real processes", () => {
  it("kills its leader, and neither makes nor loses stock", async () => {
    const { code, last } = await demo();
    equal(code, 0);
    const fields = ["acknowledged", "lost", "foreign", "stockMade", "stockLost", "formationMs", "failoverMs"];
    deepEqual(Object.keys(last), fields);
    ok(Number(last["acknowledged"]) >= 600);
    ok(Number(last["failoverMs"]) > 0);
  });

  it("would see it if one piece were gone", async () => {
    const { code, last } = await demo("--delete-one");
    deepEqual([code, last["stockLost"], last["stockMade"], last["lost"]], [1, 1, 0, 0]);
  });
});

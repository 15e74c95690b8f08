import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { Overlay } from "./overlay.ts";

class Buyer {
  readonly name = "ada";
}

interface Shop {
  orders: unknown[];
  byId: Map<unknown, unknown>;
  open: Set<unknown>;
  last?: unknown;
}

const shopOf = (): Shop => ({ orders: [{ buyer: "bob" }], byId: new Map([["a", [1]]]), open: new Set([1]) });

function intruderAfter(change: (shop: Shop) => void, shop = shopOf()): string | undefined {
  const overlay = new Overlay();
  change(overlay.view(shop) as Shop);
  const name = overlay.unstorableIn(shop)?.name;
  equal(overlay.isExact, true);
  deepEqual(shop, shopOf(), "the state is as before");
  return name;
}

describe("what a command leaves in a state", () => {
  it("is reported with its path if no snapshot can hold it", () => {
    const buyer = new Buyer();
    equal(
      intruderAfter(({ orders }) => orders.push({ buyer })),
      "state.orders[1].buyer",
    );
    equal(
      intruderAfter((shop) => (shop.last = () => 1)),
      "state.last",
    );
    equal(
      intruderAfter(({ byId }) => byId.set("b", [{ buyer }])),
      "state.byId.get(…)[0].buyer",
    );
    equal(
      intruderAfter(({ byId }) => byId.set(buyer, 1)),
      "a key of state.byId",
    );
    equal(
      intruderAfter(({ open }) => open.add(/a/)),
      "state.open.values()",
    );
  });

  it("may be any plain data or part of the state, and temporary values are ignored", () => {
    const plain = (shop: Shop): void => {
      shop.last = { of: shop.byId, and: [shop.orders, shop.open], at: new Date(1), bytes: new Float32Array(2) };
      shop.orders.unshift(new Map([[{ a: 1 }, new Set([null, undefined, Number.NaN, 2n ** 80n])]]));
      shop.orders.push(new Buyer());
      shop.orders.pop();
    };
    equal(intruderAfter(plain), undefined);
  });
});

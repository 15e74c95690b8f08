import { deepEqual, equal, rejects } from "node:assert/strict";
import { definePriorityQueue } from "../../../src/index.ts";
import { Ranks, resultOf } from "../client/setup.ts";
import { parity } from "./kit.ts";

const Top = definePriorityQueue<string, string>("top", { capacity: 2 });
const validate = (value: unknown) => (typeof value === "string" ? { value } : { issues: [{ message: "no" }] });
const Named = definePriorityQueue<string, string>("named", {
  schema: { "~standard": { version: 1, vendor: "test", validate } },
});

parity("every increment of a priority counts, and `rankOf` agrees with `range`", async (from) => {
  const ranks = from.collection(Ranks);
  const sums = await Promise.all([1, 2, 3].map((by) => resultOf(ranks.increment("ada", by, { value: `Ada ${by}` }))));
  deepEqual(sums, [1, 3, 6]);
  await Promise.all([ranks.increment("bob", 6), ranks.increment("cyd")]);
  deepEqual(
    [...(await ranks.range())],
    [
      { key: "cyd", value: null, priority: 1 },
      { key: "ada", value: "Ada 1", priority: 6 },
      { key: "bob", value: null, priority: 6 },
    ],
  );
  const keys = ["cyd", "ada", "bob", "absent"];
  deepEqual(await Promise.all(keys.map((key) => ranks.rankOf(key))), [0, 1, 2, undefined]);
  deepEqual(await Promise.all(keys.map((key) => ranks.rankOf(key, { descending: true }))), [2, 1, 0, undefined]);
  equal(await resultOf(ranks.increment("ada", 1, { ifPosition: 0 })), Number.NaN);
  await rejects(async () => ranks.rankOf("ada", { reverse: true } as object), { code: "bad-option" });
});

parity(
  "an increment keeps to the capacity and the schema, and to finite priorities",
  async (from) => {
    const [top, named] = [from.collection(Top), from.collection(Named)];
    for (const [key, by] of Object.entries({ ada: 2, bob: 1, cyd: 3 })) await top.increment(key, by);
    deepEqual(
      Array.from(await top.range(), ({ key }) => key),
      ["ada", "cyd"],
    );
    const sums = await Promise.all(
      [top.increment("dan", 1), top.increment("eve", 4), top.increment("fay", 5)].map(resultOf),
    );
    deepEqual(sums, [Number.NaN, 4, 5]);
    // The sum of `gil` is kept at first, and a later call evicts it.
    const later = await Promise.all(
      [top.increment("gil", 6), top.increment("hal", 7), top.increment("ian", 8)].map(resultOf),
    );
    deepEqual(later, [6, 7, 8]);
    await rejects(named.increment("ada"), { code: "bad-option", message: /needs a value/ });
    await named.increment("ada", 1, { value: "Ada" });
    equal(await resultOf(named.increment("ada")), 2);
    const overflow = from.transaction((on) => {
      on(named).increment("ada", Number.MAX_VALUE);
      on(named).increment("ada", Number.MAX_VALUE);
    });
    await rejects(overflow, { code: "bad-option" });
    equal((await named.get("ada"))?.priority, 2);
  },
  [Top, Named],
);

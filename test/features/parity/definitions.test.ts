// The caller's definition applies, although the gateway's has no options.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { z } from "zod";
import {
  defineCell,
  defineList,
  defineLocks,
  defineMap,
  definePriorityQueue,
  defineQueue,
  defineSet,
} from "../../../src/index.ts";
import { resultOf } from "../client/setup.ts";
import { parity } from "./kit.ts";

const schema = z.object({ age: z.number(), plan: z.string().default("free") });
const keys = z.string().toLowerCase().max(3);
const [GIVEN, STORED] = [
  { age: 30, password: "tea" },
  { age: 30, plan: "free" },
];

parity("every write validates and strips its values", async (from, { group }) => {
  const things = from.collection(defineMap("things", { schema }));
  const mode = from.collection(defineCell("mode", { schema }));
  const log = from.collection(defineList("log", { schema }));
  const ranks = from.collection(definePriorityQueue("ranks", { schema }));
  const jobs = from.collection(defineQueue("jobs", { schema }));
  const writes: ((value: typeof GIVEN) => Promise<unknown>)[] = [
    (value) => things.set("set", value),
    (value) => things.update("updated", () => value),
    (value) => from.transaction((on) => on(things).set("drafted", value)),
    (value) => mode.set(value),
    (value) => log.push(value),
    (value) => log.splice(0, 0, [value]),
    (value) => ranks.set({ key: "a", priority: 1, value }),
    (value) => ranks.update("a", { value }),
    (value) => ranks.increment("b", 1, { value }),
    (value) => jobs.add(value, { id: "a" }),
  ];
  for (const write of writes) {
    await rejects(write({ age: "old" } as never), { code: "schema-rejected" });
    await write(GIVEN);
  }
  const stored = [
    ...group.collection(defineMap("things")).values(),
    group.collection(defineCell("mode")).get(),
    ...group.collection(defineList("log")),
    ...Array.from(group.collection(definePriorityQueue("ranks")), ({ value }) => value),
    group.collection(defineQueue("jobs")).get("a")?.value,
  ];
  deepEqual(stored, Array(9).fill(STORED));
  deepEqual(await resultOf(things.update("updated", () => GIVEN)), { age: 30 });
});

parity("every call validates its key", async (from, { group }) => {
  const [stock, tags] = [from.collection(defineMap("stock", { keys })), from.collection(defineSet("tags", { keys }))];
  await Promise.all([stock.set("TEA", 1), tags.add("NEW"), tags.add("old")]);
  await stock.update("Tea", (now) => Number(now) + 1);
  await tags.deleteMany(["OLD"]);
  deepEqual([[...group.collection(defineMap("stock"))], await stock.get("tEa")], [[["tea", 2]], 2]);
  deepEqual([...(await tags.keys())], ["new"]);
  await rejects(stock.set("milk", 1), { code: "schema-rejected" });
  await rejects(from.collection(defineLocks("doors", { keys })).acquire("front"), { code: "schema-rejected" });
});

const euros = z.number().transform((value) => value * 100);
const Prices = defineMap("prices", { schema: euros });
const Recent = defineList<number>("recent", { maxLength: 1 });

parity(
  "a transform runs once, and an option applies that the gateway has too",
  async (from) => {
    const [prices, recent] = [from.collection(Prices), from.collection(Recent)];
    await Promise.all([prices.set("tea", 4), prices.update("milk", () => 2), recent.push(1), recent.push(2)]);
    deepEqual([await prices.get("tea"), await prices.get("milk"), await recent.at(0)], [400, 200, 2]);
  },
  [Prices, Recent],
);

parity("an option applies, or fails if only the gateway could apply it", async (from, { group, subject }) => {
  const log = from.collection(defineList<string>("log", { maxLength: 1 }));
  const stock = from.collection(defineMap<string, number>("stock", { schema: z.number().min(0) }));
  const calls: [string, () => Promise<unknown>][] = [
    ["maxLength", () => log.push("a")],
    ["maxLength", () => from.transaction((on) => on(log).push("a"))],
    ["limit", () => from.collection(defineQueue("jobs", { limit: { running: 1 } })).add("a")],
    ["permits", () => from.collection(defineLocks("doors", { permits: 2 })).run("front", () => {})],
    ["schema", () => from.collection(defineMap("things", { schema: euros })).set("tea", 4)],
    ["schema", () => stock.increment("tea")],
  ];
  for (const [option, call] of calls) {
    if (subject !== "client") await call();
    else await rejects(call(), { code: "bad-option", message: new RegExp(`"${option}", which only the gateway`) });
  }
  equal(group.collection(defineMap("things")).get("tea"), subject === "client" ? undefined : 400);
  await stock.set("tea", 1);
  equal(await log.at(0), subject === "client" ? undefined : "a");
});

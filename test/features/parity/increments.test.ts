import { deepEqual, equal, rejects } from "node:assert/strict";
import { z } from "zod";
import { defineMap } from "../../../src/index.ts";
import { Doors, Jobs, Log, resultOf } from "../client/setup.ts";
import { outcomeOf, times } from "../queues/setup.ts";
import { parity, read } from "./kit.ts";

const Left = defineMap<string, number>("left", { schema: z.number().min(0) });
const Floors = defineMap<string, number>("floors", {
  schema: z
    .number()
    .min(10)
    .refine((floor) => floor !== 13),
});

function withSchemas(title: string, play: Parameters<typeof parity>[1]): void {
  parity(title, play, [Left, Floors]);
}

withSchemas("concurrent increments stay within the schema", async (from) => {
  const [left, floors, log] = [from.collection(Left), from.collection(Floors), from.collection(Log)];
  await Promise.all([left.set("tea", 2), left.set("milk", 1), floors.set("lift", 10)]);
  const sold = await Promise.all(times(5, () => outcomeOf(resultOf(left.increment("tea", -1)))));
  deepEqual(sold.map(String), ["1", "0", ...times(3, () => "schema-rejected")]);
  await Promise.allSettled(times(5, () => floors.increment("lift")));
  const order = () =>
    from.transaction((on) => {
      on(left).increment("milk", -1);
      on(log).push("sold");
    });
  await Promise.allSettled(times(5, order));
  deepEqual(
    [await left.get("tea"), await floors.get("lift"), await left.get("milk"), await read(log.length)],
    [0, 12, 0, 1],
  );
});

withSchemas("a sum is validated even if the schema forbids 0, or after other writes of a transaction", async (from) => {
  const [left, floors] = [from.collection(Left), from.collection(Floors)];
  await rejects(floors.increment("new", 5), { code: "schema-rejected" });
  await left.set("tea", 1);
  await from.transaction((on) => {
    on(left).set("tea", 5);
    on(left).increment("tea", -4);
    on(left).clear();
    on(left).increment("tea", 2);
    on(left).increment("tea", -2);
  });
  deepEqual([await floors.get("new"), await left.get("tea")], [undefined, 0]);
});

const price = z
  .string()
  .regex(/^\d+\.\d\d$/)
  .transform((text) => Number(text.replace(".", "")));
const Texts = defineMap("texts", { schema: price });
const Cents = defineMap("cents", { schema: z.union([z.number().int().min(0), price]) });

parity(
  "if a schema takes only text, `increment` names a fix that works",
  async (from) => {
    const [texts, cents] = [from.collection(Texts), from.collection(Cents)];
    await Promise.all([texts.set("tea", "4.50"), cents.set("tea", "4.50")]);
    const failing = (texts as unknown as typeof cents).increment("tea", 5);
    await rejects(failing, { code: "schema-rejected", message: /must also accept numbers/ });
    equal(await resultOf(cents.increment("tea", 5)), 455);
    await rejects(cents.increment("tea", -456), { code: "schema-rejected", message: /^(?!.*accept numbers)/ });
  },
  [Texts, Cents],
);

withSchemas("an increment with a schema sets a lifetime only for a new key", async (from, { sleep }) => {
  const left = from.collection(Left);
  const hit = () => resultOf(left.increment("hits", 1, { ttlMs: 1_000 }));
  equal(await hit(), 1);
  await sleep(600);
  equal(await hit(), 2);
  await sleep(600);
  equal(await hit(), 1);
});

withSchemas(
  "an increment that was predicted wrongly keeps its order, its lock and its job",
  async (from, { soon, group }) => {
    const left = from.collection(Left);
    await from.collection(Doors).run("front", (lease) => {
      void left.set("tea", 5);
      void left.increment("tea", 1, { lease });
    });
    await Promise.all([
      left.set("milk", 5),
      left.increment("milk"),
      left.set("milk", 100),
      left.increment("milk", -99),
    ]);
    deepEqual([await left.get("tea"), await left.get("milk")], [6, 1]);
    const jobs = from.collection(Jobs);
    await Promise.all(times(20, () => jobs.add("sell")));
    const worker = jobs.work(
      async ({ finish }) => {
        void left.set("sold", 0, { ifPosition: 0 });
        await finish((on) => on(left).increment("sold", 2));
      },
      { concurrency: 5, attempts: 1 },
    );
    await soon(() => group.collection(Left).get("sold") === 40);
    await worker.close();
  },
);

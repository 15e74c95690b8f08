import { deepEqual, equal, rejects } from "node:assert/strict";
import { z } from "zod";
import { DELETE, defineCell, defineMap, defineQueue } from "../../../src/index.ts";
import { resultOf, Things } from "../client/setup.ts";
import { parity } from "./kit.ts";

class Money {
  readonly #cents = 250;
  toJSON(): object {
    return { cents: this.#cents };
  }
}
class Order {
  due = new Date(5);
  prices = new Map([["tea", [new Money()]]]);
}
const PLAIN = { due: new Date(5), prices: new Map([["tea", [{ cents: 250 }]]]) };
const Orders = defineQueue<unknown, unknown>("orders");

parity(
  "class instances in a job's value, progress and result arrive as plain data",
  async (from, { group, soon }) => {
    const orders = from.collection(Orders);
    await orders.add(new Order(), { id: "returned" });
    await from.transaction((on) => void on(orders).add(new Order(), { id: "finished" }));
    await group.collection(Orders).addMany([{ value: new Order() }]);
    const seen: unknown[] = [];
    orders.work(async (job) => {
      await job.save(new Order());
      seen.push([job.value, job.progress]);
      return job.id === "finished" ? job.finish(() => new Order()) : new Order();
    });
    await soon(() => [...group.collection(Orders).jobs("done")].length === 3);
    for (const id of ["returned", "finished"]) {
      const job = await orders.get(id);
      deepEqual(job?.state === "done" && job.result, PLAIN);
    }
    group.collection(Orders).schedule("often", 1_000, new Order());
    await soon(() => seen.length >= 4);
    deepEqual(seen.slice(0, 4), Array(4).fill([PLAIN, PLAIN]));
  },
  [Orders],
);

parity(
  "a job with a cycle or with hidden data is rejected",
  async (from) => {
    const order = new Order();
    for (const value of [Object.assign(order, { lines: [{ order }] }), { pattern: /a/ }])
      await rejects(from.collection(Orders).add(value), { code: "not-encodable" });
  },
  [Orders],
);

parity(
  "a `Buffer` comes back as a `Buffer`, except through a client",
  async (from, { group, soon, subject }) => {
    const given = { file: Buffer.from("hi"), bytes: Uint8Array.of(1) };
    const expected = subject === "client" ? { ...given, file: Uint8Array.from(given.file) } : given;
    const [things, orders] = [from.collection(Things), from.collection(Orders)];
    await things.set("a", given);
    await things.update("a", (now) => now);
    deepEqual(await things.get("a"), expected);
    const seen: unknown[] = [];
    orders.work(async (job) => {
      await job.save(given);
      seen.push(job.value);
      return given;
    });
    await orders.add(given, { id: "a" });
    await soon(() => group.collection(Orders).counts.done === 1);
    const job = await orders.get("a");
    deepEqual([seen[0], job?.progress, job?.state === "done" && job.result], Array(3).fill(expected));
  },
  [Orders],
);

const Item = z.object({ id: z.number() });
const schema = z.object({
  visits: z.string().transform(Number),
  plan: z.string().default("free"),
  items: z.array(Item),
  byName: z.map(z.string(), Item),
});
const Users = defineMap("users", { schema });
const Admin = defineCell("admin", { schema });
const Renamed = defineCell("renamed", { schema: Item.transform(({ id }) => ({ key: id })) });

parity(
  "`update` omits the fields that the schema has stripped, and keeps the type of its input",
  async (from) => {
    const item = { id: 1, isNew: true };
    const given = { visits: "2", isNew: true, items: [item], byName: new Map([["a", item]]) };
    const copy = structuredClone(given);
    const kept = { visits: "2", items: [{ id: 1 }], byName: new Map([["a", { id: 1 }]]) };
    const users = from.collection(Users);
    deepEqual(await resultOf(users.update("ada", () => given)), kept);
    deepEqual(await resultOf(from.collection(Admin).update(() => given)), kept);
    deepEqual(given, copy);
    equal(await resultOf(users.update("ada", () => kept)), kept);
    equal(await resultOf(users.update("ada", () => DELETE)), undefined);
    deepEqual(await resultOf(from.collection(Renamed).update(() => ({ id: 1 }))), { id: 1 });
  },
  [Users, Admin, Renamed],
);

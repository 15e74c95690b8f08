// An `update` with the old schema, after a new build has stored further fields.
import { deepEqual, rejects } from "node:assert/strict";
import { z } from "zod";
import { defineCell, defineMap } from "../../../src/index.ts";
import { resultOf } from "../client/setup.ts";
import { parity } from "./kit.ts";

const User = z.object({
  name: z.string(),
  address: z.object({ city: z.string() }).optional(),
  orders: z.array(z.object({ lines: z.array(z.object({ id: z.number() })) })).optional(),
});
type User = z.infer<typeof User>;
const Users = defineMap("users", { schema: User });
const Admin = defineCell("admin", { schema: User });
const Strict = defineMap("strict", { schema: User.strict() });
const Scores = z.array(z.object({ points: z.number(), note: z.string().optional() }));
const Board = defineCell("board", { schema: Scores.transform((all) => all.toSorted((a, b) => a.points - b.points)) });
const Payment = z.discriminatedUnion("state", [
  z.object({ state: z.literal("held"), card: z.string() }),
  z.object({ state: z.literal("paid") }),
]);
const Bill = defineCell("bill", { schema: z.object({ last: Payment, all: z.array(Payment) }) });
const PLAIN = [defineMap("users"), defineCell("admin"), defineMap("strict"), defineCell("board"), defineCell("bill")];
const rename = (user: User | undefined): User => ({ ...user, name: "bob" });

for (const side of ["the caller's", "the gateway's"]) {
  const scenario = (title: string, play: Parameters<typeof parity>[1]): void =>
    parity(
      `${title}, with ${side} schema`,
      play,
      side === "the caller's" ? PLAIN : [Users, Admin, Strict, Board, Bill],
    );
  /** A client that passes only the name leaves the schema to its gateway. */
  const chosen = <T extends { readonly name: string }>(definition: T, subject: string): T =>
    (subject === "client" && side === "the gateway's" ? definition.name : definition) as T;

  scenario("`update` keeps the stored fields that it returns unchanged", async (from, { group, subject }) => {
    const [users, stored] = [from.collection(chosen(Users, subject)), group.collection(defineMap("users"))];
    const ada = { name: "ada", plan: { seats: [1] }, address: { city: "Bern", zip: 3000 } };
    await Promise.all([stored.set("a", ada), group.collection(defineCell("admin")).set(ada)]);
    deepEqual(await resultOf(users.update("a", rename)), { ...ada, name: "bob" });
    await from.collection(chosen(Admin, subject)).update(rename);
    deepEqual([stored.get("a"), group.collection(Admin).get()], Array(2).fill({ ...ada, name: "bob" }));
    await users.update("a", (user) => {
      const { plan, address } = user as typeof ada;
      plan.seats.push(2);
      return { name: "cyd", plan, address, password: "tea" };
    });
    deepEqual(stored.get("a"), { name: "cyd", address: ada.address });
    await users.update("a", () => ({ name: "cyd", address: { city: "Bern" } }));
    deepEqual(stored.get("a"), { name: "cyd", address: { city: "Bern" } });
  });

  scenario("`update` accepts a schema that sorts an array", async (from, { group, subject }) => {
    const board = from.collection(chosen(Board, subject));
    await board.set([{ points: 2, note: "record" }]);
    await board.update((all = []) => [...all, { points: 1 }]);
    deepEqual(group.collection(Board).get(), [{ points: 1 }, { points: 2, note: "record" }]);
  });

  scenario("`update` drops a field that the schema knows in the stored value", async (from, { group, subject }) => {
    const [bill, stored] = [from.collection(chosen(Bill, subject)), group.collection(defineCell("bill"))];
    const held = { state: "held", card: "4242" };
    const pay = (payment?: object) => ({ ...payment, state: "paid" as const });
    const payAll = () => bill.update((now) => ({ last: pay(now?.last), all: now?.all.map(pay) ?? [] }));
    await stored.set({ last: held, all: [held, pay()] });
    deepEqual([await resultOf(payAll()), stored.get()], Array(2).fill({ last: pay(), all: [pay(), pay()] }));
    await stored.set({ last: { ...held, note: "gift" }, all: [] });
    await payAll();
    deepEqual(stored.get(), { last: { state: "paid", note: "gift" }, all: [] });
    await stored.set({ last: held, all: [{ ...held, note: "gift" }] });
    await rejects(payAll(), { code: "schema-rejected", message: /stored field `note` inside an array/ });
  });

  scenario("`update` fails if it cannot keep a stored field", async (from, { group, subject }) => {
    const [users, stored] = [from.collection(chosen(Users, subject)), group.collection(defineMap("users"))];
    const ada = { name: "ada", orders: [{ lines: [] }, { lines: [{ id: 1, note: "gift" }] }] };
    await Promise.all([stored.set("a", ada), group.collection(defineMap("strict")).set("a", { name: "a", plan: 1 })]);
    await rejects(users.update("a", rename), {
      code: "schema-rejected",
      message: /stored field `note` inside an array/,
    });
    await rejects(from.collection(chosen(Strict, subject)).update("a", rename), { code: "schema-rejected" });
    deepEqual(stored.get("a"), ada);
    await users.update("a", () => ({ name: "ada", orders: [{ lines: [{ id: 1, isNew: true }] }] }));
    deepEqual(stored.get("a"), { name: "ada", orders: [{ lines: [{ id: 1 }] }] });
  });
}

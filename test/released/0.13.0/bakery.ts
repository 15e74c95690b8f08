// The application whose stores and backup were recorded: flows that have failed, a counter with a schema, a class with a list, a plain state, and a
// database whose transaction lends its lock.
import { rejects } from "node:assert/strict";
import * as kysely from "kysely";
import { z } from "zod";
import * as mosaik from "../../../src/index.ts";
import { defineDatabase, kyselyOf, openDatabase } from "../../../src/sqlite/index.ts";
import { failIfBroken } from "../0.12.0/market.ts";

const STATES = ["waiting", "delayed", "blocked", "done", "failed", "cancelled"] as const;
const Books = defineDatabase("books", { migrations: ["CREATE TABLE entries (text TEXT UNIQUE)"] });

class Line {
  length = 0;

  apply({ type }: { type: "join" | "leave" }): void {
    this.length += type === "join" ? 1 : -1;
  }
  query(_: null) {
    return this.length;
  }
  snapshot() {
    return [this.length];
  }
  restore([length]: Iterable<unknown>) {
    this.length = length as number;
  }
}
const Lines = mosaik.defineClassMachine("line", () => new Line(), { commands: ["join", "leave"] });

export const tillMachine = (price: number) =>
  mosaik.defineMachine("till", {
    state: () => ({ cents: 0 }),
    commands: { sell: (state) => (state.cents += price) },
    queries: { cents: (state) => state.cents },
  });

export type Bakery = ReturnType<typeof openBakery>;
export type Exports = Readonly<Record<"shop" | "line" | "till" | "books", Uint8Array>>;

export function openBakery(network: mosaik.Network, tuning: mosaik.OpenOptions["tuning"] = {}, from?: Exports) {
  const optionsOf = (name: keyof Exports) => ({ expect: 1, tuning, from: from && [from[name]] });
  const shop = network.collections.join("shop", optionsOf("shop"));
  return {
    network,
    shop,
    stock: shop.collection(mosaik.defineMap("stock", { schema: z.number().min(0) })),
    steps: shop.collection(mosaik.defineQueue<string>("steps")),
    hooks: shop.collection(mosaik.defineQueue<string>("hooks", { limitPerKey: { running: 2 } })),
    line: network.groups.join("line", { ...optionsOf("line"), machine: Lines }),
    till: network.groups.join("till", { ...optionsOf("till"), machine: tillMachine(300) }),
    books: openDatabase(network, Books, optionsOf("books")),
  };
}

/** @param aheadMs - the TTL of an entry, and the delay of a retry */
export async function fillBakery(bakery: Bakery, aheadMs: number): Promise<void> {
  const { shop, stock, hooks, line, till, books } = bakery;
  await line.executeMany([{ type: "join" }, { type: "join" }, { type: "leave" }]);
  for (let count = 0; count < 2; count++) await till.execute("sell");

  // The write on `books` passes the lock of the transaction.
  await kyselyOf<kysely.Kysely<object>>(kysely, books)
    .transaction()
    .execute(async (tx) => {
      await kysely.sql`SELECT 1`.execute(tx);
      await books.query("INSERT INTO entries VALUES ('passed')");
      await kysely.sql`INSERT INTO entries VALUES ('committed')`.execute(tx);
    });

  await stock.set("rolls", 2.5);
  await stock.set("cakes", 1, { ttlMs: aheadMs });
  await Promise.all([stock.increment("rolls", -1), stock.increment("rolls", -1)]);
  await rejects(stock.increment("rolls", -1), { code: "schema-rejected" });

  await fillSteps(bakery);
  // This job waits for its retry without a place in the order of its key.
  await hooks.add("refused", { id: "refused", key: "ada", backoffMs: aheadMs });
  const worker = hooks.work(() => Promise.reject(Object.assign(new Error("down"), { stack: "Error: down" })));
  await shop.when.matches(() => hooks.counts.delayed === 1);
  await worker.close();
  await hooks.add("next", { id: "next", key: "ada" });
}

/** Leaves three jobs after a failed one: one has failed for that, one is retried and waits for it, and one runs anyway. */
async function fillSteps({ shop, steps }: Bakery): Promise<void> {
  const after = ["baked", "broken"].map((id) => ({ queue: "steps", id }));
  for (const { id } of after) await steps.add(id, { id });
  for (const id of ["failed", "retried"]) await steps.add(id, { id, after });
  const worker = steps.work(({ id }) => failIfBroken(id));
  await shop.when.matches(() => steps.counts.failed === 3);
  await worker.close();
  await steps.retry("retried");
  await steps.add("anyway", { id: "anyway", after, runAfterFailure: true });
}

/** All that the application can read, as JSON keeps it. */
export async function contentOf({ shop, stock, steps, hooks, line, till, books }: Bakery): Promise<unknown> {
  await shop.sync();
  const content = {
    stock: [...stock],
    jobs: [steps, hooks].map((queue) => STATES.map((state) => [...queue.jobs(state)])),
    line: (await line.query(null)).result,
    till: (await till.query("cents")).result,
    entries: (await books.query("SELECT text FROM entries ORDER BY rowid")).rows,
  };
  return JSON.parse(JSON.stringify(content));
}

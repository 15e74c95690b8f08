// The application whose stores and backups were recorded: entries with a TTL, jobs that wait for others, a class with timers, and a database.
import { rejects } from "node:assert/strict";
import * as mosaik from "../../../src/index.ts";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";

const STATES = ["waiting", "delayed", "blocked", "done", "failed", "cancelled"] as const;
const Ledger = defineDatabase("ledger", {
  migrations: ["CREATE TABLE sales (item TEXT UNIQUE, price REAL)", "ALTER TABLE sales ADD photo BLOB"],
});

type TillCommand =
  | { type: "sell" | "refund"; cents: number }
  | { type: "remind"; id: string; afterMs: number }
  | { type: "fire"; id: string };

class Till {
  cents = 0;
  fired: string[] = [];

  apply(command: TillCommand, context: mosaik.ApplyContext): void {
    if (command.type === "remind") mosaik.setTimer(context, command.id, context.timeMs + command.afterMs);
    else if (command.type === "fire") this.fired.push(command.id);
    else if (command.cents === 0) throw new mosaik.Rejection("free");
    else this.cents += command.type === "sell" ? command.cents : -command.cents;
    if (this.cents < 0) throw new Error("a bug");
  }
  query(_: null) {
    return { cents: this.cents, fired: [...this.fired] };
  }
  snapshot() {
    return [this.query(null)];
  }
  restore(chunks: Iterable<unknown>) {
    Object.assign(this, ...chunks);
  }
}

const Tills = mosaik.defineClassMachine("till", () => new Till(), {
  commands: ["sell", "refund", "remind", "fire"],
  onTimer: (id) => ({ type: "fire", id }) as const,
});

export type Market = ReturnType<typeof openMarket>;
export type Exports = Readonly<Record<"front" | "jobs" | "till" | "ledger", Uint8Array>>;

export function openMarket(network: mosaik.Network, tuning: mosaik.OpenOptions["tuning"] = {}, from?: Exports) {
  const optionsOf = (name: keyof Exports) => ({ expect: 1, tuning, from: from && [from[name]] });
  const front = network.collections.join("front", optionsOf("front"));
  const jobs = network.collections.join("jobs", optionsOf("jobs"));
  const limitPerKey = { running: 1, rate: { count: 1, perMs: 5_000 } };
  return {
    front,
    jobs,
    sessions: front.collection(mosaik.defineMap<string, string>("sessions")),
    doors: front.collection(mosaik.defineLocks("doors")),
    steps: jobs.collection(mosaik.defineQueue<string>("steps", { limitPerKey })),
    till: network.groups.join("till", { ...optionsOf("till"), machine: Tills }),
    ledger: openDatabase(network, Ledger, optionsOf("ledger")),
  };
}

/**
 * @param aheadMs - the TTL of the entries, and the time until the last timer fires
 * @returns the fencing token of a lock
 */
export async function fillMarket(market: Market, aheadMs: number): Promise<number> {
  const { sessions, doors, till, ledger } = market;
  await ledger.transaction(async (tx) => {
    await tx.query("INSERT INTO sales VALUES ('tea', 2.5, x'00ff')");
    await tx.query("INSERT INTO sales VALUES (?, ?, NULL)", ["größer", 3]);
  });
  await fillSteps(market);

  await till.execute({ type: "sell", cents: 1_200 });
  await till.execute({ type: "refund", cents: 200 });
  await rejects(till.execute({ type: "sell", cents: 0 }), { code: "command-rejected" });
  await rejects(till.execute({ type: "refund", cents: 5_000 }), { code: "command-failed" });
  await till.execute({ type: "remind", id: "late", afterMs: aheadMs });
  await till.execute({ type: "remind", id: "early", afterMs: aheadMs / 2 });

  await sessions.set("kept", "ada");
  await sessions.set("expired", "bob", { ttlMs: 1 });
  await sessions.set("ttl", "cyd", { ttlMs: aheadMs });
  await sessions.set("touched", "dan", { ttlMs: aheadMs / 10 });
  await sessions.touch("touched", { ttlMs: aheadMs });
  await market.front.when.matches(() => !sessions.has("expired"));
  return doors.run("front", ({ token }) => token);
}

/** Leaves jobs that wait for a job that is done, has failed, will succeed or will fail, and three jobs of one key. */
async function fillSteps({ jobs, steps }: Market): Promise<void> {
  const add = (id: string, after?: string) =>
    steps.add(id, { id, after: after === undefined ? [] : [{ queue: "steps", id: after }] });
  for (const id of ["built", "broken"]) await add(id);
  const worker = steps.work(({ id }) => failIfBroken(id));
  await jobs.when.matches(() => steps.counts.done + steps.counts.failed === 2);
  await worker.close();
  for (const id of ["pending", "broken later"]) await add(id);
  for (const id of ["built", "broken", "pending", "broken later"]) await add(`after ${id}`, id);
  for (const id of ["first", "second", "third"]) await steps.add(id, { id, key: "ada" });
}

export function failIfBroken(id: string): void {
  // A real stack would put the paths of the recorder into the recording.
  if (id.startsWith("broken")) throw Object.assign(new mosaik.Rejection("broken"), { stack: "Rejection: broken" });
}

/** All that the application can read, as JSON keeps it. */
export async function contentOf({ front, jobs, sessions, steps, till, ledger }: Market): Promise<unknown> {
  await Promise.all([front.sync(), jobs.sync()]);
  const content = {
    sessions: [...sessions],
    steps: STATES.map((state) => [...steps.jobs(state)]),
    till: (await till.query(null)).result,
    sales: (await ledger.query("SELECT item, price, hex(photo) AS photo FROM sales ORDER BY rowid")).rows,
  };
  return JSON.parse(JSON.stringify(content));
}

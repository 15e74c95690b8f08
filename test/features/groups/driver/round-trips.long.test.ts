// The table of round trips in the guide "Zones and regions".
import { equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { defineLocks, defineMachine, defineMap, defineQueue, type Network } from "../../../../src/index.ts";
import type { Sim, SimApp } from "../../../../src/sim/index.ts";
import { defineDatabase, openDatabase, type Queryable } from "../../../../src/sqlite/index.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { simulate } from "../../../support/simulate.ts";

const GUIDE = new URL("../../../../docs/guides/regions.md", import.meta.url);
const ROUND_TRIP_MS = 200;

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by: number) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});
const Orders = defineDatabase("orders", { migrations: ["CREATE TABLE orders (id INTEGER PRIMARY KEY)"] });

const ROLES = {
  leader: { expect: 3 },
  follower: { expect: 3, leadership: "never" },
  other: { expect: 3, leadership: "never" },
  observer: { leadership: "observer" },
} as const;

type Name = keyof typeof ROLES;

async function start(network: Network, name: Name) {
  const counter = network.groups.join("counter", { machine: Counter, ...ROLES[name] });
  const shop = network.collections.join("shop", ROLES[name]);
  const db = openDatabase(network, Orders, ROLES[name]);
  await Promise.all([counter.when.online(), shop.when.online(), db.when.online()]);
  return { counter, shop, db };
}

type App = Awaited<ReturnType<typeof start>>;
type Operation = (app: App) => Promise<unknown>;

/** The operations of each row, by the start of its first cell. */
const ROWS: Record<string, readonly Operation[]> = {
  "`get`": [
    async ({ shop }) => shop.collection(defineMap("prices")).get("tea"),
    ({ counter }) => counter.query("value", { consistency: "weak" }),
    ({ db }) => db.query("SELECT * FROM orders", [], { consistency: "weak" }),
  ],
  "A strong": [
    ({ counter }) => counter.query("value"),
    ({ shop }) => shop.sync(),
    ({ db }) => db.query("SELECT * FROM orders"),
  ],
  "`set`": [
    ({ shop }) => shop.collection(defineMap("prices")).set("tea", 4),
    ({ shop }) => shop.collection(defineQueue("mails")).add("hello"),
    ({ db }) => db.query("INSERT INTO orders DEFAULT VALUES"),
  ],
  "`execute`": [({ counter }) => counter.execute({ add: 1 })],
  "`locks.run`": [({ shop }) => shop.collection(defineLocks("orders")).run("o-1", () => {})],
  "A SQL transaction": [({ db }) => db.transaction(order), ({ db }) => db.transaction(order, { optimistic: true })],
};

async function order(tx: Queryable): Promise<void> {
  await tx.query("SELECT count(*) FROM orders");
  await tx.query("INSERT INTO orders DEFAULT VALUES");
}

/** The first call also opens a session or creates a collection, so the second one counts. */
async function roundTripsOf(sim: Sim, network: Network, call: () => Promise<unknown>): Promise<number> {
  await call();
  await sim.sleep(1_000);
  const startMs = network.clock.nowMs();
  await call();
  return Math.round((2 * (network.clock.nowMs() - startMs)) / ROUND_TRIP_MS) / 2;
}

/** Compares one column of the guide's table with the calls of a node. */
async function checkColumn(sim: Sim, column: number, node: SimApp<App>): Promise<void> {
  const lines = readFileSync(GUIDE, "utf8").split("\n");
  for (const [row, operations] of Object.entries(ROWS)) {
    const documented = Number(lines.find((line) => line.startsWith(`| ${row}`))?.split("|")[2 + column]);
    for (const operation of operations)
      equal(await roundTripsOf(sim, node.network, () => node.run(operation)), documented, `${node.name}: ${operation}`);
  }
}

const NAMES = Object.keys(ROLES) as Name[];
const FAR = { delayMs: ROUND_TRIP_MS / 2 };
const ONE_SEED = { seed: FIRST_SEED, seeds: 1 };

it("voters in three regions take as many round trips as the guide says", () =>
  simulate(async (sim) => {
    const { leader, follower, other } = await sim.app(NAMES, start);
    sim.link([leader, follower, other], [leader, follower, other], FAR);
    await checkColumn(sim, 0, leader);
    await checkColumn(sim, 1, follower);
  }, ONE_SEED));

it("an observer far from the voters takes as many round trips as the guide says", () =>
  simulate(async (sim) => {
    const { leader, follower, other, observer } = await sim.app(NAMES, start);
    sim.link(observer, [leader, follower, other], FAR);
    await checkColumn(sim, 2, observer);
  }, ONE_SEED));

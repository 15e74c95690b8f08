// libsql's floats during an upgrade from 0.6.0, and the repairs in the changelog.
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Sim, SimNode } from "../../../src/sim/index.ts";
import type { Director } from "../../../src/sim/simulate.ts";
import { type Database, libsqlOf } from "../../../src/sqlite/index.ts";
import { CURRENT, openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { ROOT } from "../../support/root.ts";
import { simulate } from "../../support/simulate.ts";
import { column } from "./kit.ts";

const release = await releaseOf("0.6.0");
const page = readFileSync(join(ROOT, "docs/changelog-archive.md"), "utf8");
const [TO_INTEGERS = "", TO_FLOATS = ""] = page.match(/^UPDATE items .*/gm) ?? [];
const [INSERT, FIND] = ["INSERT INTO items VALUES (?)", "SELECT * FROM items WHERE code = ?"];
const migrations = ["CREATE TABLE items (code TEXT); INSERT INTO items VALUES ('007'), ('1.5'), ('tea')"];
const open = ({ network }: SimNode): Database => openDatabase(network, "shop", { expect: 2, migrations } as never);

/** @returns the number of rows */
async function runWithFloat(db: Database, sql: string, value: number): Promise<number> {
  const libsql = libsqlOf(db);
  const body = JSON.stringify({ stmt: { sql, args: [{ type: "float", value }] } });
  const response = await libsql.fetch(`${libsql.url}/v1/execute`, { method: "POST", body });
  return JSON.parse(await response.text()).result.rows.length;
}

async function upgrade(sim: Sim): Promise<void> {
  const { simulation } = sim as Director;
  simulation.creatorOf = ({ name }) => (name === "ada" ? CURRENT : release).createNode;
  const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
  const [db, old] = [open(ada), open(bob)];
  await Promise.all([db.when.online(), old.when.online()]);
  await runWithFloat(db, INSERT, 5);
  equal(await runWithFloat(db, FIND, 5), 1);
  deepEqual(await column(old, "SELECT code FROM items"), ["007", "1.5", "tea", "5"]);

  simulation.creatorOf = () => CURRENT.createNode;
  bob.crash();
  await bob.restart();
  const upgraded = open(bob);
  await sim.sleep(11 * 60_000);
  await runWithFloat(db, INSERT, 6);
  equal(await runWithFloat(db, FIND, 5), 0);
  await db.query(TO_FLOATS);
  equal(await runWithFloat(db, FIND, 5), 1);
  await db.query(TO_INTEGERS);
  deepEqual(await column(upgraded, "SELECT code FROM items"), ["007", "1.5", "tea", "5", "6"]);
}

test("reads and writes bind floats only after the switch, and the documented repairs work", () =>
  simulate(upgrade, { seeds: 1 }));

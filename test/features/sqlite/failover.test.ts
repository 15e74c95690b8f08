// The main path of a replicated database, which `npm test` always runs.
import { deepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import { column, withDatabase } from "./kit.ts";
import { byRole } from "./member-kit.ts";

const migrations = ["CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)"];
const INSERT = "INSERT INTO orders (item) VALUES (?)";

test("a database keeps its rows and accepts writes when the leader crashes, and that member catches up", () =>
  withDatabase({ migrations }, async (cluster) => {
    const { 0: leader, 1: writer, 2: reader } = byRole(cluster);
    await writer.db.query(INSERT, ["tea"]);
    leader.node.crash();
    await writer.db.transaction(async (tx) => {
      const [first] = await column(tx, "SELECT item FROM orders");
      await tx.query(INSERT, [`more ${first}`]);
    });
    await leader.node.restart();
    for (const db of [reader.db, cluster.open(leader.node)])
      deepEqual(await column(db, "SELECT item FROM orders ORDER BY id"), ["tea", "more tea"]);
  }));

test("the writes that a restarted member gets before it is online have the group's version, and keep their order", () =>
  withDatabase({ migrations: ["CREATE TABLE early (n)"], members: 1 }, async ({ sim, nodes: [node], open }) => {
    await node.network.close();
    await node.restart();
    const db = open(node, { migrations: [] });
    const stale = rejects(db.query("INSERT INTO early VALUES (last_insert_rowid())"), { code: "command-rejected" });
    const writes: Promise<unknown>[] = [];
    for (let n = 0; n < 200; n++) {
      writes.push(db.query("INSERT INTO early VALUES (?)", [n]));
      await sim.sleep(10);
    }
    await Promise.all([stale, ...writes]);
    deepEqual(await column(db, "SELECT n FROM early"), [...writes.keys()]);
  }));

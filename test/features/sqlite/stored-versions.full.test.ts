// Databases that a release has stored at a version at which no member sends commands any more. It needs the git history.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import type { Database } from "../../../src/sqlite/index.ts";
import { CURRENT, openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { column } from "./kit.ts";
import { clusterOf, NAMES } from "./stored-kit.ts";

const RELEASES = { 1: await releaseOf("0.5.0"), 2: await releaseOf("0.6.0") };
const migrations = ["CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE RESTRICT)"];
const reasonOfDelete = (db: Database): Promise<unknown> =>
  db.query("DELETE FROM p").catch((error) => error.details.reason);

for (const [version, release] of Object.entries(RELEASES)) {
  for (const [when, down] of [
    ["with all voters", []],
    ["although a voter is down", ["cyd"]],
  ] as [string, string[]][]) {
    scenario(`a database at version ${version} moves to version 3 immediately, ${when}`, async (nodes) => {
      const cluster = clusterOf(nodes);
      const [old] = await cluster.open(release, { migrations });
      await old.batch([["INSERT INTO p VALUES (1)"], ["INSERT INTO c VALUES (1)"]]);
      // Version 1 gives a different reason, and replays this command with it.
      equal(await reasonOfDelete(old), version === "1" ? "constraint" : "foreign-key");

      const startMs = nodes.nowMs();
      const up = NAMES.filter((name) => !down.includes(name));
      const dbs = await cluster.open(CURRENT, { migrations }, up);
      // Only version 3 takes a write of more than 1 MiB.
      await dbs[0].query("INSERT INTO p VALUES (length(?))", [new Uint8Array(1_100_000)]);
      ok(nodes.nowMs() - startMs < 10_000, `the first write took until ${nodes.nowMs() - startMs} ms after the start`);
      equal(nodes.network("ada").status().groups[0]?.version, 3);
      equal(await reasonOfDelete(dbs[1]), "foreign-key");

      for (const name of down) dbs.push(openDatabase(await cluster.start(name), "shop", { expect: 3, migrations }));
      for (const db of dbs) deepEqual(await column(db, "SELECT id FROM p"), [1, 1_100_000]);
    });
  }
}

scenario("upgrading frees a group of 0.5.0 that a result without a digest has stopped", async (nodes) => {
  const large = `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)
    SELECT b, b, b, b FROM n, (SELECT zeroblob(16) AS b) LIMIT 70000 * (SELECT count(*) FROM p)`;
  const cluster = clusterOf(nodes);
  const [old] = await cluster.open(RELEASES[1], { migrations, expect: 1 }, ["ada"]);
  let resolve = (): void => {};
  const hasRead = new Promise<void>((done) => {
    resolve = done;
  });
  const inserted = hasRead.then(() => old.query("INSERT INTO p VALUES (1)"));
  // In 0.5.0, calls on the database join the transaction.
  const work = async (): Promise<void> => {
    await old.query(large);
    await old.query("INSERT INTO c VALUES (NULL)");
    resolve();
    await inserted;
  };
  await rejects(old.transaction(work, { timeoutMs: 700 }), { code: "outcome-unknown" });
  await rejects(old.query("INSERT INTO p VALUES (9)"), { code: "storage-full" });
  nodes.log.length = 0;

  const [db] = await cluster.open(CURRENT, { migrations, expect: 1 }, ["ada"]);
  await db.query("INSERT INTO p VALUES (2)");
  deepEqual([await column(db, "SELECT id FROM p"), await column(db, "SELECT p FROM c")], [[1, 2], []]);
});

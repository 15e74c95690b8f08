// A graceful close moves the journal into the file, but a busy thread or a failing disk cannot delay it for long.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { SHUTDOWN } from "../../../src/env/index.ts";
import { Engine } from "../../../src/sqlite/file/engine.ts";
import { JOURNAL } from "./engine-kit.ts";
import { type Cluster, withDatabase } from "./kit.ts";
import { filesOf, insert, replacing, rowCount } from "./member-kit.ts";

const ALONE = { members: 1, migrations: ["CREATE TABLE t (n, padding)"] };

function journalBytes(cluster: Cluster): number {
  const files = filesOf(cluster, cluster.nodes[0]);
  return files.list().includes(JOURNAL) ? files.open(JOURNAL).size() : 0;
}

it("a close empties the journal, even during a backup and a transaction", () =>
  withDatabase(ALONE, async (cluster) => {
    const { sim, nodes, dbs, open } = cluster;
    const [db] = dbs;
    await db.backup()[Symbol.asyncIterator]().next();
    await insert(db, 5);
    const unfinished = db.transaction((tx) => insert(tx, 1).then(() => sim.sleep(60_000))).catch(({ code }) => code);
    await sim.sleep(100);
    ok(journalBytes(cluster) > 0);
    await db.group.close();
    equal(journalBytes(cluster), 0);
    deepEqual([await rowCount(open(nodes[0])), await unfinished], [5, "closed"]);
  }));

it("a close stops a thread that does not answer, and loses nothing", () =>
  withDatabase(ALONE, async (cluster) => {
    const { sim, nodes, dbs, open } = cluster;
    await insert(dbs[0], 5);
    await replacing(
      Engine.prototype,
      "push",
      () => () => {},
      async () => {
        let isClosed = false;
        void dbs[0].close().then(() => {
          isClosed = true;
        });
        await sim.until(() => isClosed, { withinMs: SHUTDOWN.release.fileMs + 1_000 });
      },
    );
    ok(journalBytes(cluster) > 0);
    equal(await rowCount(open(nodes[0])), 5);
  }));

// Writes that do not fit into one log entry.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import type { Database, Queryable, QueryOptions } from "../../../src/sqlite/index.ts";
import { UPLOAD_IDLE_MS, Uploads } from "../../../src/sqlite/parts/uploads.ts";
import { column, withDatabase } from "./kit.ts";
import { byRole, COMPACTING, diskOf, recover, replacing } from "./member-kit.ts";

const MIB = 2 ** 20;
const ALONE = { migrations: COMPACTING.migrations, members: 1 };
const PATIENT = { timeoutMs: 120_000 };
/** The length of its pattern is odd, so all parts differ. */
const LARGE = Buffer.alloc(1.25 * MIB, "a photo");

function add(
  on: Pick<Queryable, "query">,
  n: number,
  padding: Uint8Array | null = null,
  options?: QueryOptions,
): Promise<unknown> {
  return on.query("INSERT INTO t VALUES (?, ?)", [n, padding], options);
}

const numbers = (db: Database): Promise<unknown[]> => column(db, "SELECT n FROM t");

async function assertHoldsOnly(db: Database, expected: Buffer): Promise<void> {
  const stored = await column(db, "SELECT padding FROM t");
  deepEqual(
    stored.map((bytes) => expected.equals(bytes as Uint8Array)),
    [true],
  );
}

/** Passes `run` a promise that resolves once any member has applied a part, and the kinds of all steps so far. */
function watchingParts(run: (firstPart: Promise<void>, kinds: string[]) => Promise<void>): Promise<void> {
  const kinds: string[] = [];
  let onPart = (): void => {};
  const firstPart = new Promise<void>((resolve) => {
    onPart = resolve;
  });
  const watch = (apply: Uploads["apply"]): Uploads["apply"] =>
    function (this: Uploads, step, ...rest) {
      kinds.push(step.kind);
      if (step.kind === "part") onPart();
      apply.call(this, step, ...rest);
    };
  return replacing(Uploads.prototype, "apply", watch, () => run(firstPart, kinds));
}

it("a write may have 16 MiB, and a larger one is rejected before it is sent", () =>
  withDatabase(ALONE, async ({ dbs: [db] }) => {
    const largest = Buffer.alloc(16 * MIB - 200, "a video");
    await add(db, 1, largest);
    await assertHoldsOnly(db, largest);
    const { position } = db.group;
    const expected = {
      code: "too-large",
      outcome: "not-applied",
      message: /at most 16 MiB of SQL and parameters, got/,
    };
    await rejects(add(db, 2, new Uint8Array(16 * MIB)), expected);
    equal(db.group.position, position);
  }));

it("the text of a migration or a statement may be large, and a large batch fails as a whole", () => {
  const sql = `INSERT INTO t VALUES (1, '${LARGE}')`;
  return withDatabase({ members: 1, migrations: [`CREATE TABLE t (n, padding); ${sql}`] }, async ({ dbs: [db] }) => {
    await db.query(sql);
    await rejects(db.batch([[sql], ["DELETE FROM nowhere"]]), /no such table/);
    deepEqual(await column(db, "SELECT length(padding) FROM t"), [LARGE.length, LARGE.length]);
  });
});

it("a large write keeps its place among the writes and transactions of its process", () =>
  withDatabase(ALONE, async ({ dbs: [db] }) => {
    const writes = [add(db, 1), add(db, 2, LARGE), add(db, 3), add(db, 4, LARGE), add(db, 5)];
    await db.connect().exec("BEGIN; INSERT INTO t (n) VALUES (6); COMMIT");
    await Promise.all(writes);
    deepEqual(await numbers(db), [1, 2, 3, 4, 5, 6]);
  }));

for (const [holdMs, uploads] of [
  [1_000, 2],
  [UPLOAD_IDLE_MS + 3_000, 3],
] as const)
  it(`a large write waits ${holdMs} ms for a large transaction, and is sent again only if it has expired`, () =>
    withDatabase({ ...ALONE, ...PATIENT }, ({ sim, dbs: [db] }) =>
      watchingParts(async (_, kinds) => {
        const connection = db.connect({ transactionTimeoutMs: PATIENT.timeoutMs });
        await connection.query("BEGIN IMMEDIATE");
        const writes = Promise.all([add(db, 2, LARGE), add(db, 3)]);
        for (let ms = 0; ms < holdMs; ms += 1_000) await Promise.all([connection.query("SELECT 1"), sim.sleep(1_000)]);
        await add(connection, 1, LARGE);
        await connection.query("COMMIT");
        await writes;
        deepEqual([await numbers(db), kinds.filter((kind) => kind === "start").length], [[1, 2, 3], uploads]);
      }),
    ));

it("a write that is aborted between its parts is not applied, and drops them", () =>
  withDatabase(COMPACTING, (cluster) =>
    watchingParts(async (firstPart, kinds) => {
      const { db } = byRole(cluster)[1];
      const controller = new AbortController();
      void firstPart.then(() => controller.abort(new Error("given up")));
      await Promise.all([rejects(add(db, 1, LARGE, { signal: controller.signal }), /given up/), add(db, 2)]);
      deepEqual(await numbers(db), [2]);
      ok(kinds.includes("drop"));
    }),
  ));

it("a write survives snapshots and the leader's crash between its parts, and then a restart of all", () =>
  withDatabase({ ...COMPACTING, tuning: { snapshotEveryEntries: 8 } }, (cluster) =>
    watchingParts(async (firstPart) => {
      const { 0: leader, 1: follower } = byRole(cluster);
      void firstPart.then(() => leader.node.crash());
      // It has more parts than there are entries between two snapshots.
      const larger = Buffer.concat([LARGE, LARGE]);
      await add(follower.db, 1, larger, PATIENT);
      for (const node of cluster.nodes) if (node !== leader.node) node.crash();
      for (const node of cluster.nodes) await node.restart();
      for (const db of cluster.nodes.map((node) => cluster.open(node, PATIENT))) await assertHoldsOnly(db, larger);
    }),
  ));

it("a write continues after a recovery between its parts, and outlasts the next one", () =>
  withDatabase({ ...ALONE, members: 3 }, (cluster) =>
    watchingParts(async (firstPart) => {
      const { node, db } = byRole(cluster)[0];
      const written = add(db, 1, LARGE, PATIENT);
      await firstPart;
      for (const other of cluster.nodes) if (other !== node) other.crash();
      await db.group.when.noQuorum();
      await recover(cluster, db);
      await written;
      await recover(cluster, db);
      node.crash();
      await node.restart();
      await assertHoldsOnly(cluster.open(node), LARGE);
    }),
  ));

it("a write whose parts could fill the volume is rejected before it is sent", () =>
  withDatabase(ALONE, async (cluster) => {
    const [node] = cluster.nodes;
    const disk = diskOf(cluster, node);
    const filesOf = disk.filesOf.bind(disk);
    // The smallest reserve is 24 MiB.
    disk.filesOf = (...args) => Object.assign(filesOf(...args), { freeBytes: () => 27 * MIB });
    await node.restart();
    const db = cluster.open(node);
    await add(db, 1);
    await rejects(add(db, 2, LARGE), { code: "storage-full", outcome: "not-applied", message: /spare disk space/ });
  }));

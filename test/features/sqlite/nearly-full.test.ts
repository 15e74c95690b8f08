// The problem and the metrics of a database that nears `maxBytes` or the end of a volume.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import type { SimNode } from "../../../src/sim/index.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { withDatabase } from "./kit.ts";
import { diskOf } from "./member-kit.ts";

const MIB = 2 ** 20;
const migrations = ["CREATE TABLE photos (id INTEGER PRIMARY KEY, body BLOB)"];

const warningsOf = ({ network }: SimNode): string[] =>
  network
    .status()
    .problems.flatMap(({ code, message }) =>
      code === "group-full" || code === "storage-low" ? `${code}: ${message}` : [],
    );
const metricOf = ({ network }: SimNode, name: string): number =>
  Number(new RegExp(`^mosaik_database_${name}\\{.*\\} (\\d+)$`, "m").exec(network.metrics())?.[1]);

/** Each row takes about 5% of a mebibyte. */
async function insert(db: Database, rows: number): Promise<void> {
  for (let row = 0; row < rows; row++) await db.query("INSERT INTO photos (body) VALUES (zeroblob(49000))");
}

it("every member reports a database that nears `maxBytes`, until rows are deleted", () =>
  withDatabase({ migrations, maxBytes: MIB }, async ({ sim, nodes, dbs: [db], open }) => {
    const counts = async (): Promise<number[]> => {
      await sim.sleep(1_000);
      return nodes.map((node) => warningsOf(node).length);
    };
    await insert(db, 15);
    deepEqual(await counts(), [0, 0, 0]);
    await insert(db, 2);
    deepEqual(await counts(), [1, 1, 1]);
    const [, , cyd] = nodes;
    match(
      warningsOf(cyd).join(),
      /^group-full: database `shop` uses most of the 1048576 bytes .*: delete rows, or raise `maxBytes`/,
    );
    await rejects(insert(db, 5), { code: "group-full" });

    await cyd.restart();
    await open(cyd).when.online();
    deepEqual(await counts(), [1, 1, 1]);
    for (const { network } of nodes) equal(network.status().ready, true);

    await db.query("DELETE FROM photos WHERE id > 16");
    deepEqual(await counts(), [1, 1, 1], "between the two thresholds");
    await db.query("DELETE FROM photos WHERE id > 5");
    deepEqual(await counts(), [0, 0, 0]);
    await cyd.restart();
    await open(cyd).when.online();
    deepEqual(await counts(), [0, 0, 0]);
    ok(metricOf(cyd, "bytes") > 0.9 * MIB && metricOf(cyd, "used_bytes") < 0.4 * MIB, cyd.network.metrics());
  }));

it("the smallest `maxBytes` among a member's open handles counts", () =>
  withDatabase({ migrations, maxBytes: 8 * MIB, members: 1 }, async ({ nodes: [ada], dbs: [db], open }) => {
    await insert(db, 18);
    const state = () => [warningsOf(ada).length, metricOf(ada, "max_bytes")];
    const [first, second] = [open(ada, { maxBytes: MIB }), open(ada, { maxBytes: MIB }), open(ada)];
    deepEqual(state(), [1, MIB]);
    await first.close();
    deepEqual(state(), [1, MIB]);
    await second.close();
    deepEqual(state(), [0, 8 * MIB]);
  }));

it("a volume that other files have filled is not blamed on the database", () =>
  withDatabase({ migrations, members: 1 }, async (cluster) => {
    const [ada] = cluster.nodes;
    const volume = { freeBytes: 10 * MIB, usedBytes: 54 * MIB };
    const disk = diskOf(cluster, ada);
    const filesOf = disk.filesOf.bind(disk);
    const sizes = { freeBytes: () => volume.freeBytes, usedBytes: () => volume.usedBytes };
    disk.filesOf = (...args) => Object.assign(filesOf(...args), sizes);
    await ada.restart();
    await cluster.open(ada).when.online();
    const blamesOthers =
      /^other files have filled .*`shop` \(the database takes 1 MiB, and the volume has 10 MiB free\)(?!.*rows)/;
    await expectProblem(cluster, ada, "storage-low", blamesOthers);
    Object.assign(volume, { freeBytes: 0, usedBytes: 4_096 });
    await ada.restart();
    await cluster.open(ada).when.online();
    // The database is the cause now, but a `DELETE` would fail.
    await expectProblem(cluster, ada, "storage-low", /^database `shop` uses most .* has 0 MiB free\)(?!.*rows)/);
  }));

it("only the member whose volume is nearly full reports it, although it sends no writes", () =>
  withDatabase({ migrations, members: 2 }, async (cluster) => {
    const [[ada, bob], [db]] = [cluster.nodes, cluster.dbs];
    // The smallest reserve is 24 MiB, so this leaves a quarter of a mebibyte beyond the file.
    let freeBytes = 24.25 * MIB;
    const disk = diskOf(cluster, bob);
    const filesOf = disk.filesOf.bind(disk);
    disk.filesOf = (...args) => Object.assign(filesOf(...args), { freeBytes: () => freeBytes });
    await bob.restart();
    await cluster.open(bob).when.online();
    deepEqual(warningsOf(bob), []);
    // A member measures its volume after each mebibyte of commands.
    const write = async (sql: string): Promise<void> => {
      for (let time = 0; time < 6; time++) await db.query(sql, [new Uint8Array(MIB / 2)]);
    };
    await write("INSERT INTO photos (body) VALUES (?)");
    await expectProblem(cluster, bob, "storage-low", /^database `shop` uses most of the space .*: enlarge the volume/);
    ok(metricOf(bob, "used_bytes") > 0.75 * metricOf(bob, "space_bytes"));
    deepEqual([warningsOf(ada), bob.network.status().ready], [[], true]);
    freeBytes = 1_000 * MIB;
    await write("DELETE FROM photos WHERE id = length(?)");
    await expectResolved(cluster, bob, "storage-low");
  }));

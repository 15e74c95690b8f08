// What a database does about statements and migrations that keep its thread busy.
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import type { MosaikError } from "../../../src/env/index.ts";
import type { Sim } from "../../../src/sim/index.ts";
import type { EngineRequest } from "../../../src/sqlite/file/messages.ts";
import { EngineClient } from "../../../src/sqlite/member/engine-client.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { type Cluster, withDatabase } from "./kit.ts";
import { insert, problemOf, replacing, rowCount } from "./member-kit.ts";

const TABLE = "CREATE TABLE t (n)";

/** Runs a scenario with one member, whose thread takes as many milliseconds for a command as a comment in it says. */
function withSlowThread(scenario: (cluster: Cluster) => Promise<void>): Promise<void> {
  let sim: Sim;
  const costOf = (request: EngineRequest): number =>
    request.type === "apply" ? Number(/takes (\d+) ms/.exec(Buffer.from(request.bytes).toString())?.[1] ?? 0) : 0;
  const slow = (start: EngineClient["start"]): EngineClient["start"] =>
    function (this: EngineClient, connect) {
      start.call(this, (events) => {
        const link = connect(events);
        const queue: EngineRequest[] = [];
        let isBusy = false;
        const work = async (): Promise<void> => {
          for (isBusy = true; queue.length > 0; ) {
            const batch = queue.splice(0, 256);
            const ms = batch.reduce((sum, request) => sum + costOf(request), 0);
            if (ms > 0) await sim.sleep(ms);
            link.post(batch);
          }
          isBusy = false;
        };
        return { ...link, post: (requests) => void (queue.push(...requests) > 0 && !isBusy && work()) };
      });
    };
  return replacing(EngineClient.prototype, "start", slow, () =>
    withDatabase({ members: 1, migrations: [TABLE] }, (cluster) => {
      sim = cluster.sim;
      return scenario(cluster);
    }),
  );
}

/** Starts a write every `gapMs`. @returns the promise of each one's error code, or of "ok" */
async function offer({ sim, dbs }: Cluster, count: number, gapMs: number, costMs: number): Promise<Promise<string>[]> {
  const ends: Promise<string>[] = [];
  for (let n = 0; n < count; n++) {
    const write = dbs[0].query(`INSERT INTO t /* takes ${costMs} ms */ VALUES (1)`);
    ends.push(write.then(() => "ok").catch(({ code }: MosaikError) => code));
    await sim.sleep(gapMs);
  }
  return ends;
}

it("rejects the writes that exceed its capacity, completes the others, and reports the overload", () =>
  withSlowThread(async (cluster) => {
    const { nodes, dbs } = cluster;
    const offered = await offer(cluster, 600, 20, 120);
    match(problemOf(nodes[0], "database-behind"), /seconds behind with its writes/);
    await dbs[0].query("SELECT 1", [], { consistency: "weak", timeoutMs: 4_000 });
    const ends = await Promise.all(offered);
    deepEqual(new Set(ends), new Set(["ok", "overloaded"]));
    const applied = ends.filter((end) => end === "ok").length;
    ok(applied >= 90, `only ${applied} writes were applied`);
    equal(await rowCount(dbs[0]), applied);
    await expectResolved(cluster, nodes[0], "database-behind");
  }));

it("rejects no write because of one long statement or a burst, and reports the long statement", () =>
  withSlowThread(async (cluster) => {
    const long = await offer(cluster, 1, 1, 6_000);
    const reported = expectProblem(cluster, cluster.nodes[0], "database-behind", /unless a migration is running/);
    const behind = await offer(cluster, 140, 50, 5);
    await reported;
    const burst = await offer(cluster, 100, 5, 20);
    deepEqual(new Set(await Promise.all([...long, ...behind, ...burst])), new Set(["ok"]));
  }));

it("forgets how slow earlier writes were once it has caught up", () =>
  withSlowThread(async (cluster) => {
    const earlier = await offer(cluster, 3, 1_500, 1_400);
    const slow = await offer(cluster, 1, 1, 1_400);
    const cheap = await offer(cluster, 110, 10, 0);
    deepEqual(new Set(await Promise.all([...earlier, ...slow, ...cheap])), new Set(["ok"]));
  }));

for (const [how, script] of [
  ["fails", "CREATE UNIQUE INDEX i ON t (n)"],
  ["rolls back", "CREATE TABLE u (n UNIQUE); INSERT OR ROLLBACK INTO u SELECT n FROM t"],
] as const)
  it(`runs a migration that ${how} once in five minutes, however many processes send it`, () =>
    withDatabase({ members: 1, migrations: [TABLE] }, async ({ sim, nodes, dbs, open }) => {
      const start = (): Promise<void> => open(nodes[0], { migrations: [TABLE, script] }).when.online();
      await insert(dbs[0], 1);
      await insert(dbs[0], 1);
      doesNotMatch(await start().then(String, String), /runs again|undefined/);
      // The script would succeed now, so a failure shows that it has not run.
      await dbs[0].query("DELETE FROM t");
      await sim.sleep(200_000);
      await rejects(start(), /UNIQUE constraint failed.*runs again only 5 minutes/);
      await sim.sleep(101_000);
      await start();
    }));

// A member's link fails while it copies the file. All times are virtual.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import type { SimNode } from "../../../src/sim/index.ts";
import { Freeze } from "../../../src/sqlite/file/freeze.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { type Traffic, timeCopy, withTraffic } from "../groups/copy-kit.ts";
import { type Cluster, withDatabase } from "./kit.ts";
import { COMPACTING, insert, readWholeFile, recover, replacing, rowCount, watchingFreezes } from "./member-kit.ts";

const MB = 1_000_000;
const ROWS = 40;
const OBSERVER = { leadership: "observer", expect: undefined } as never;

interface Copy extends Cluster {
  readonly far: SimNode;
  readonly copy: Database;
  readonly traffic: Traffic;
  readonly source: { readonly node: SimNode; readonly db: Database };
  readonly others: SimNode[];
}

async function fill({ dbs }: Cluster, bytes: number): Promise<void> {
  for (let row = 0; row < ROWS; row++)
    await dbs[0].query("INSERT INTO t (padding) VALUES (zeroblob(?))", [bytes / ROWS]);
}

/** Runs `scenario` once a member has copied half of a file over a slow link. */
function halfway(role: "observer" | "learner", scenario: (copy: Copy) => Promise<void>): Promise<void> {
  return withDatabase(COMPACTING, (cluster) =>
    withTraffic(async (traffic) => {
      const { sim, nodes, dbs, open } = cluster;
      await fill(cluster, 8 * MB);
      const far = await sim.node("far");
      sim.link(far, nodes, { delayMs: 75, mbitPerSecond: 2 });
      const copy = open(far, role === "observer" ? OBSERVER : {});
      await sim.until(() => traffic.bytes > 4 * MB, { withinMs: 60_000 });
      const at = nodes.findIndex(({ network }) => network.peerId === traffic.lastSource);
      const source = { node: nodes[at] as SimNode, db: dbs[at] as Database };
      await scenario({ ...cluster, far, copy, traffic, source, others: nodes.filter((node) => node !== source.node) });
    }),
  );
}

it("a copy fills more than half of a link of 100 Mbit/s and 150 ms", () =>
  withDatabase(COMPACTING, (cluster) =>
    withTraffic(async (traffic) => {
      const { sim, nodes, open } = cluster;
      await fill(cluster, 30 * MB);
      const far = await sim.node("far");
      sim.link(far, nodes, { delayMs: 75, mbitPerSecond: 100 });
      const copy = open(far, OBSERVER);
      const tookMs = await timeCopy(sim, far, traffic, 30 * MB);
      ok(tookMs < 4_200, `took ${tookMs} ms`);
      deepEqual([await rowCount(copy), traffic.repeated], [ROWS, 0]);
    }),
  ));

for (const role of ["observer", "learner"] as const)
  it(`a copy resumes after an outage, although its source returns last (${role})`, () =>
    halfway(role, async ({ sim, nodes, dbs, far, copy, traffic, source }) => {
      const freezes = await watchingFreezes(
        () => Promise.resolve(),
        async () => {
          sim.cut(far, nodes);
          await Promise.all([insert(dbs[0], ROWS), sim.sleep(25_000)]);
          sim.heal();
          sim.cut(far, source.node);
          await sim.sleep(7_000);
          sim.heal();
          await copy.when.online({ timeoutMs: 60_000 });
        },
      );
      deepEqual([await rowCount(copy), freezes, traffic.repeated], [2 * ROWS, 0, 0]);
    }));

it("a copy starts again elsewhere if its source stays away for as long as the copy has taken", () =>
  halfway("learner", async ({ sim, far, copy, traffic, source }) => {
    sim.cut(far, source.node);
    // Otherwise the other files have the same bytes.
    await insert(source.db, 1);
    await sim.until(() => traffic.repeated > 0, { withinMs: 35_000 });
    await copy.when.online({ timeoutMs: 60_000 });
    equal(await rowCount(copy), ROWS + 1);
  }));

/** The source has noticed that the member is gone, and has applied a write since its freeze. */
async function abandon({ sim, nodes, far, source }: Copy): Promise<void> {
  sim.cut(far, nodes);
  await insert(source.db, 1);
  await sim.sleep(11_000);
}

async function expectPrompt({ source }: Copy, work: () => Promise<unknown>): Promise<void> {
  const { clock } = source.node.network;
  const startMs = clock.nowMs();
  await work();
  ok(clock.nowMs() - startMs < 3_000, `took ${clock.nowMs() - startMs} ms`);
}

it("a backup does not wait for the absent member", () =>
  halfway("learner", async (copy) => {
    await abandon(copy);
    await expectPrompt(copy, () => readWholeFile(copy.source.db));
  }));

it("`recover` does not wait for the absent member", () =>
  halfway("observer", async (copy) => {
    await abandon(copy);
    for (const node of copy.others) node.crash();
    await copy.source.db.group.when.noQuorum();
    await expectPrompt(copy, () => recover(copy, copy.source.db));
  }));

it("writes do not wait for the absent member", () =>
  halfway("learner", async (copy) => {
    await abandon(copy);
    const withSmallLimit = (allows: Freeze["allows"]): Freeze["allows"] =>
      function (this: Freeze, weight, gauges) {
        return allows.call(this, 20_000 * weight, gauges);
      };
    await replacing(Freeze.prototype, "allows", withSmallLimit, () =>
      expectPrompt(copy, () => insert(copy.source.db, 60)),
    );
  }));

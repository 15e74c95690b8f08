// A source of 0.9.0 ignores more than four concurrent requests for chunks. All times are virtual.
import { equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { ChunkRequests } from "../../../../src/groups/catch-up/chunk-requests.ts";
import type { Director, Sim } from "../../../../src/sim/simulate.ts";
import { CURRENT, openDatabase, releaseOf } from "../../../compat/builds/builds.ts";
import { simulate } from "../../../support/simulate.ts";
import { COMPACTING, replacing, rowCount } from "../../sqlite/member-kit.ts";
import { timeCopy, withTraffic } from "../copy-kit.ts";

const release = await releaseOf("0.9.0");
const ROWS = 40;
const BYTES = 12_000_000;

/** Lets an observer copy a database over a link of 100 Mbit/s and 150 ms. */
async function startCopy(sim: Sim, isOld: (name: string) => boolean) {
  (sim as Director).simulation.creatorOf = ({ name }) => (isOld(name) ? release : CURRENT).createNode;
  const voters = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
  const [db] = voters.map(({ network }) => openDatabase(network, "shop", { ...COMPACTING, expect: 3 } as never));
  for (let row = 0; row < ROWS; row++) await db?.query("INSERT INTO t (padding) VALUES (zeroblob(?))", [BYTES / ROWS]);
  const far = await sim.node("far");
  sim.link(far, voters, { delayMs: 75, mbitPerSecond: 100 });
  return { far, copy: openDatabase(far.network, "shop", { ...COMPACTING, leadership: "observer" } as never) };
}

it("a source of 0.9.0 gets four requests at a time, and so ignores none", async () => {
  let most = 0;
  const watch = (add: ChunkRequests["add"]): ChunkRequests["add"] =>
    function (this: ChunkRequests, chunk) {
      add.call(this, chunk);
      most = Math.max(most, this.size);
    };
  await replacing(ChunkRequests.prototype, "add", watch, () =>
    withTraffic((traffic) =>
      simulate(
        async (sim) => {
          const { far, copy } = await startCopy(sim, (name) => name !== "far");
          const tookMs = await timeCopy(sim, far, traffic, BYTES);
          ok(tookMs < 3_000, `took ${tookMs} ms`);
          equal(await rowCount(copy), ROWS);
        },
        { seeds: 1 },
      ),
    ),
  );
  equal(most, 4);
});

it("a member of 0.9.0 copies from a newer source", () =>
  simulate(
    async (sim) => {
      const { copy } = await startCopy(sim, (name) => name === "far");
      await copy.when.online({ timeoutMs: 10_000 });
      equal(await rowCount(copy), ROWS);
    },
    { seeds: 1 },
  ));

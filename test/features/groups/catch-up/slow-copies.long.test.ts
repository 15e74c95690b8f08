// Snapshots and logs cross distant, slow and flapping links once. All times are virtual.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { SnapshotServer } from "../../../../src/groups/catch-up/snapshot-server.ts";
import { MemberConnection } from "../../../../src/groups/peers/member-connection.ts";
import type { Sim, SimNode } from "../../../../src/sim/index.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { simulate } from "../../../support/simulate.ts";
import { replacing } from "../../sqlite/member-kit.ts";
import { Files, type Shelf, startShelf, type Traffic, timeCopy, withTraffic } from "../copy-kit.ts";

const SLOW = { delayMs: 75, mbitPerSecond: 2 };
const MB = 1_000_000;

function play(title: string, scenario: (sim: Sim, traffic: Traffic) => Promise<void>): void {
  it(title, async () => {
    for (const seed of SEEDS)
      await withTraffic((traffic) => simulate((sim) => scenario(sim, traffic), { seed, seeds: 1 }));
  });
}

/** Cuts `far` off from all voters but one follower. */
async function leaveOneSource(sim: Sim, { voters, far }: Shelf): Promise<{ only: SimNode; others: SimNode[] }> {
  const only = voters.find(({ network }) => network.status().groups[0]?.leader !== network.peerId) as SimNode;
  const others = voters.filter((voter) => voter !== only);
  await sim.sleep(5_000);
  sim.cut(far, others);
  return { only, others };
}

play("one source fills more than half of a link of 100 Mbit/s and 150 ms", async (sim, traffic) => {
  const shelf = await startShelf(sim, 50 * MB, { delayMs: 75, mbitPerSecond: 100 });
  const { far, join } = shelf;
  await leaveOneSource(sim, shelf);
  const group = join("observer");
  const tookMs = await timeCopy(sim, far, traffic, 50 * MB);
  ok(tookMs < 8_000, `took ${tookMs} ms`);
  await group.when.online();
  equal(traffic.repeated, 0);
});

for (const [mbitPerSecond, chunksMax] of [
  [2, 2],
  [20, 5],
] as const)
  play(`at most ${chunksMax} chunks queue on a link of ${mbitPerSecond} Mbit/s`, async (sim, traffic) => {
    const { join } = await startShelf(sim, 10 * MB, { delayMs: 75, mbitPerSecond });
    const pending = new Map<MemberConnection, Set<number>>();
    let most = 0;
    const watch = (send: MemberConnection["send"]): MemberConnection["send"] =>
      function (this: MemberConnection, frame) {
        if (frame.type === "snapshot-fetch") {
          const chunks = [...(pending.get(this) ?? []), frame.chunk].filter((chunk) => !traffic.chunks.includes(chunk));
          pending.set(this, new Set(chunks));
          most = Math.max(most, chunks.length);
        }
        return send.call(this, frame);
      };
    await replacing(MemberConnection.prototype, "send", watch, () =>
      join("observer").when.online({ timeoutMs: 60_000 }),
    );
    deepEqual([most, traffic.repeated], [chunksMax, 0]);
  });

for (const role of ["observer", "learner"] as const)
  play(
    `the copy of a snapshot resumes after outages, although there are newer ones (${role})`,
    async (sim, traffic) => {
      const { voters, far, writer, compact, join } = await startShelf(sim, 12 * MB, SLOW);
      const group = join(role);
      for (const [bytes, outageMs] of [
        [3 * MB, 15_000],
        [6 * MB, 45_000],
      ] as const) {
        await sim.until(() => traffic.bytes > bytes, { withinMs: 60_000 });
        sim.cut(far, voters);
        await Promise.all([compact(), sim.sleep(outageMs)]);
        sim.heal();
      }
      await group.when.reaches(writer.position, { timeoutMs: 90_000 });
      equal(traffic.repeated, 0);
    },
  );

play("chunks that arrive after a short outage are not requested again", async (sim, traffic) => {
  const shelf = await startShelf(sim, 20 * MB, { delayMs: 75, mbitPerSecond: 50 });
  const { far, join } = shelf;
  // Otherwise the offer of another source may overtake the late chunks, and that source is asked for them.
  const { only, others } = await leaveOneSource(sim, shelf);
  const group = join("observer");
  await sim.until(() => traffic.bytes > 10 * MB, { withinMs: 60_000 });
  sim.cut(only, far, { oneWay: true });
  await sim.sleep(4_000);
  sim.heal();
  sim.cut(far, others);
  await group.when.online({ timeoutMs: 30_000 });
  equal(traffic.repeated, 0);
});

for (const hasFinished of [true, false])
  play(
    `sources release a snapshot ${hasFinished ? "soon after its copy" : "a minute after its last use"}`,
    async (sim, traffic) => {
      const { far, join } = await startShelf(sim, 2 * MB, SLOW);
      const servers = new Set<SnapshotServer>();
      const watch = (onFetch: SnapshotServer["onFetch"]): SnapshotServer["onFetch"] =>
        function (this: SnapshotServer, ...request) {
          servers.add(this);
          onFetch.apply(this, request);
        };
      await replacing(SnapshotServer.prototype, "onFetch", watch, async () => {
        const group = join("learner");
        if (hasFinished) return group.when.online({ timeoutMs: 30_000 });
        await sim.until(() => traffic.bytes > 0, { withinMs: 30_000 });
        far.crash();
      });
      const isKept = (): boolean => [...servers].some(({ isInUse }) => isInUse);
      ok(isKept());
      await sim.until(() => !isKept(), { withinMs: hasFinished ? 15_000 : 65_000 });
    },
  );

play("the log crosses a link of 2 Mbit/s once, in a long fetch and in bursts", async (sim) => {
  const { ada, bob, cyd, far } = await sim.group(Files, ["ada", "bob", "cyd", "far"], {
    leadership: { far: "observer" },
  });
  sim.link(far, [ada, bob, cyd], SLOW);
  const sent: number[] = [];
  const watch = (send: MemberConnection["send"]): MemberConnection["send"] =>
    function (this: MemberConnection, frame) {
      if (frame.type === "entries")
        for (const { index, data } of frame.entries) if (data.length > 1_000) sent.push(index);
      return send.call(this, frame);
    };
  const write = async (count: number, bytes: number): Promise<void> => {
    for (let done = 0; done < count; done++) await ada.group.execute({ add: new Uint8Array(bytes) });
    await far.group.when.reaches(ada.group.position, { timeoutMs: 45_000 });
  };
  await replacing(MemberConnection.prototype, "send", watch, async () => {
    await write(16, 500_000);
    // Each burst meets the observer's repeated request at a different moment.
    for (let pauseMs = 700; pauseMs < 1_100; pauseMs += 25) {
      await sim.sleep(pauseMs);
      await write(1, 50_000);
    }
  });
  deepEqual([new Set(sent).size, sent.length], [32, 32]);
});

play("the leader keeps its log through an outage of a voter that copies from a follower", async (sim, traffic) => {
  const tuning = { snapshotEveryEntries: 16, spreadLeaders: false };
  const { ada, bob, far } = await sim.group(Files, ["ada", "bob", "far"], { tuning });
  const write = async (count: number, bytes: number): Promise<void> => {
    for (let done = 0; done < count; done++)
      await Promise.all([ada.group.execute({ add: new Uint8Array(bytes) }), sim.sleep(20)]);
  };
  await sim.elect(ada);
  sim.cut(far, [ada, bob]);
  await sim.sleep(12_000);
  await write(64, 100_000);
  await write(64, 0);
  sim.link(far, [ada, bob], SLOW);
  sim.heal();
  await sim.until(() => traffic.bytes > 4 * MB, { withinMs: 60_000 });
  sim.cut(far, [ada, bob]);
  await sim.sleep(20_000);
  await write(64, 0);
  sim.heal();
  await far.group.when.reaches(ada.group.position, { timeoutMs: 90_000 });
  equal(traffic.repeated, 0);
});

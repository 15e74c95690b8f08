// While a state machine is busy, the follower that the majority does not need gets its commands later. What that saves and costs, in virtual time.
import { equal, ok } from "node:assert/strict";
import { SimDisk } from "../../../../src/storage/index.ts";
import { framesPerCall } from "../../../support/groups/frames-per-call.ts";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { msOf } from "../../collections/members.ts";

const NAMES = ["ada", "bob", "cyd"];
const HOP_MS = 0.2;
const DELAY_MS = 5;

async function start(nodes: Nodes, isOnDisk: boolean) {
  const groups: Counters[] = [];
  for (const name of NAMES) {
    const disk = new SimDisk(name, nodes.world.random.fork(`disk/${name}`));
    const network = await nodes.start(name, isOnDisk ? { disk } : {});
    groups.push(network.groups.join("counter", { machine: Counter, expect: 3 }));
  }
  for (const group of groups) await group.execute({ add: 0 });
  await nodes.sleep(500);
  nodes.hopUs = HOP_MS * 1_000;
  const followers = groups.filter(({ isLeader }) => !isLeader) as [Counters, Counters];
  return { followers, leaderName: NAMES[groups.findIndex(({ isLeader }) => isLeader)] as string };
}

async function makeBusy(writer: Counters): Promise<void> {
  for (let count = 0; count < 10; count++) await writer.execute({ add: 1 });
}

for (const isOnDisk of [false, true]) {
  const where = isOnDisk ? "on disk" : "in memory";

  scenario(`${where}, a follower's commands average at most 5.5 frames back to back`, async (nodes) => {
    const [writer] = (await start(nodes, isOnDisk)).followers;
    const frames = await framesPerCall(nodes, () => writer.execute({ add: 1 }));
    ok(frames >= 4 && frames <= 5.5, `${frames} frames per command`);
  });

  scenario(`${where}, the third member is at most 5 ms late`, async (nodes) => {
    const [writer, other] = (await start(nodes, isOnDisk)).followers;
    await makeBusy(writer);
    const lagMs = await msOf(nodes, other.when.reaches(writer.position));
    ok(lagMs <= DELAY_MS + HOP_MS, `${lagMs} ms`);
  });

  scenario(`${where}, a strong read on the third member takes one round trip, and is current`, async (nodes) => {
    const [writer, other] = (await start(nodes, isOnDisk)).followers;
    await makeBusy(writer);
    const read = other.query("value");
    const tookMs = await msOf(nodes, read);
    ok(tookMs < 2.5 * HOP_MS, `${tookMs} ms`);
    equal((await read).result, 10);
  });

  // One of the two followers is the first to campaign.
  for (const at of [0, 1])
    scenario(
      `${where}, writes resume after one turn if the leader crashes while follower ${at} is behind`,
      async (nodes) => {
        const { followers, leaderName } = await start(nodes, isOnDisk);
        const [writer, other] = [followers[1 - at], followers[at]] as [Counters, Counters];
        await makeBusy(writer);
        nodes.kill(leaderName);
        const write = other.execute({ add: 1 });
        const tookMs = await msOf(nodes, write);
        ok(tookMs < 50, `${tookMs} ms`);
        equal((await write).result, 11);
      },
    );
}

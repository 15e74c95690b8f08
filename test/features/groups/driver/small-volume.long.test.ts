// Groups on volumes that are small for their log, with the real sizes of segments.
import { equal, ok, rejects } from "node:assert/strict";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import { USUAL_SIZES } from "../../../../src/storage/file/segment-write-planner.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { documented, MiB } from "../../../support/groups/sizing.ts";

const VALUE = new Uint8Array(MiB / 4 - 100).fill(7);
const definition = {
  state: () => ({ slots: [] as Uint8Array[], count: 0 }),
  commands: {
    put: (state: { slots: Uint8Array[]; count: number }, [at, value]: [number, Uint8Array]) => {
      state.slots[at] = value;
      return ++state.count;
    },
  },
};
const Slots = defineMachine("slots", definition);
/** Never compacts its log, as 0.4.0 did on a small volume. */
const Uncompacted = defineMachine("slots", { ...definition, snapshot: false });
type SlotGroup = Group<typeof Slots>;

function volume(nodes: Nodes, name: string, bytes: number, onStep?: (step: string) => void): FileDisk {
  const disk = new FileDisk(nodes.world.random.fork(name), onStep, USUAL_SIZES);
  disk.files.setRoom(bytes);
  return disk;
}

async function join(nodes: Nodes, name: string, disk: FileDisk, options: object = {}): Promise<SlotGroup> {
  return (await nodes.start(name, { disk })).groups.join("slots", { machine: Slots, expect: 1, ...options });
}

/** @returns the number of commands that the group has applied */
async function overwrite(group: SlotGroup, mebibytes: number, slots = 2): Promise<number> {
  let count = 0;
  for (let at = 0; at < 4 * mebibytes; at++) count = (await group.execute({ put: [at % slots, VALUE] })).result;
  return count;
}

const isFull = (nodes: Nodes, name: string): boolean =>
  (nodes.network(name).inspect().groups as { isFull: boolean }[])[0]?.isFull === true;

scenario(
  "a small, busy group stays within the disk formula, and its snapshots add few bytes and syncs",
  async (nodes) => {
    const counts = { snapshotBytes: 0, snapshots: 0, syncs: 0, usedBytesMax: 0 };
    const disk: FileDisk = volume(nodes, "ada", 1_024 * MiB, (step) => {
      counts.snapshotBytes += Number(/write \d+\+(\d+) .*snapshot-/.exec(step)?.[1] ?? 0);
      if (/ sync .*snapshot-/.test(step)) counts.snapshots++;
      if (/ sync/.test(step)) counts.syncs++;
      counts.usedBytesMax = Math.max(counts.usedBytesMax, disk.files.usedBytes);
    });
    const commands = await overwrite(await join(nodes, "ada", disk), 32, 4);
    const report = JSON.stringify(counts);
    ok(counts.usedBytesMax <= Math.min(20 * MiB, documented("disk", MiB)), report);
    ok(counts.snapshots <= 32 / 4 && counts.snapshotBytes <= 0.26 * 32 * MiB, report);
    ok(counts.syncs - commands <= 3 * 32, report);
  },
);

for (const tuning of [{}, { snapshotEveryEntries: 100_000 }]) {
  scenario(
    `a volume of three times the data keeps accepting writes, with the tuning ${JSON.stringify(tuning)}`,
    async (nodes) => {
      const ada = await join(nodes, "ada", volume(nodes, "ada", 15 * MiB), { tuning });
      equal(await overwrite(ada, 30, 20), 120);
    },
  );
}

scenario("a volume that an uncompacted log has filled recovers after a restart", async (nodes) => {
  const disk = volume(nodes, "ada", 12 * MiB);
  const before = await join(nodes, "ada", disk, { machine: Uncompacted });
  await rejects(overwrite(before, 12));
  ok(isFull(nodes, "ada"));
  const { position } = before;
  await nodes.network("ada").close();
  // This is space for a snapshot, but not for a segment.
  disk.files.setRoom(disk.files.usedBytes + 0.9 * MiB);
  equal(await overwrite(await join(nodes, "ada", disk), 12), position + 48);
});

scenario(
  "a follower whose state is ahead of its full disk frees its log, and loses nothing in a crash",
  async (nodes) => {
    const disk = volume(nodes, "cyd", 64 * MiB);
    const ada = await join(nodes, "ada", volume(nodes, "ada", 64 * MiB), { expect: 3 });
    await join(nodes, "bob", volume(nodes, "bob", 64 * MiB), { expect: 3, leadership: "reluctant" });
    const tuning = { snapshotEveryEntries: 1_000 };
    const restart = () => join(nodes, "cyd", disk, { expect: 3, leadership: "reluctant", tuning });
    const cyd = await restart();
    await nodes.within(20_000, Promise.all([ada.when.isLeader(), cyd.when.online()]));
    await overwrite(ada, 3.5);
    await nodes.sleep(1_000);
    disk.files.setRoom(disk.files.usedBytes);
    const count = await overwrite(ada, 4);
    await nodes.sleep(1_000);
    ok(isFull(nodes, "cyd"));
    // The group is idle, and `cyd` has all entries in memory, so it fetches no snapshot.
    disk.files.setRoom(disk.files.usedBytes + 0.9 * MiB);
    await nodes.within(
      10_000,
      nodes.until(() => !isFull(nodes, "cyd")),
    );
    nodes.kill("cyd");
    disk.crash();
    // The crash may undo the compaction, and the writes below need space too.
    disk.files.setRoom(64 * MiB);
    nodes.kill("bob");
    equal(await overwrite(await restart(), 1), count + 4);
  },
);

scenario("data that has outgrown the space for its snapshot can use the rest of the volume", async (nodes) => {
  const disk = volume(nodes, "ada", 32 * MiB);
  const ada = await join(nodes, "ada", disk);
  for (let at = 0, failures = 0; failures < 2; at++) {
    const isWritten = await ada.execute({ put: [at, VALUE] }).then(
      () => true,
      () => false,
    );
    failures = isWritten ? 0 : failures + 1;
    await nodes.sleep(isWritten ? 20 : 5_000);
  }
  ok(disk.files.usedBytes > 28 * MiB, `${disk.files.usedBytes} bytes are used`);
});

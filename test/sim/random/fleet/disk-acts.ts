// Acts in which volumes go bad.
import { assert } from "../../../../src/env/index.ts";
import type { CollectionGroup } from "../../../../src/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { putBackup } from "../../disks/backups.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { RunViolation } from "../../invariants/index.ts";
import { groupOf } from "./pods.ts";
import { FIRST, range, type Stage, shuffled } from "./stage.ts";

/** Pods that all answer each other form a group well within this time, if they may. */
const FORM_MS = 12_000;

export async function rollDiskBack({ simulation, random, pods, application }: Stage): Promise<void> {
  const victim = random.pick(FIRST);
  const pod = pods.get(victim);
  const stores = pod.groups.flatMap((group) => pods.storeOf(pod, group.name) ?? []);
  const putBack = snapshotVolume(pod.node);
  await simulation.sleep(random.between(1_000, 8_000));
  await pods.stop(victim);
  // The other two must have every entry, or the rollback would destroy half of its quorum.
  await simulation.sleep(3_000);
  putBack();
  for (const { member } of stores) simulation.invariants.excuseRollback(member);
  simulation.faults.count("rolled-back");
  await pods.start([victim]);
  await pods.untilReady("a disk was rolled back");
  const other = random.pick(FIRST.filter((ordinal) => ordinal !== victim));
  await pods.stop(other);
  await application.write(pods.get(victim)).catch((cause) => {
    if (cause instanceof RunViolation) throw cause;
    throw new RunViolation("fleet-returns", `the restored web-${victim} cannot write without web-${other}`, cause);
  });
  await pods.start([other]);
}

/** @returns a function that puts the copy back */
function snapshotVolume({ disk }: SimulatedNode): () => void {
  if (disk instanceof SimDisk) return disk.putBack.bind(disk, disk.copy());
  assert(disk instanceof FileDisk, "a pod has a simulated disk");
  return disk.putBack.bind(disk, disk.copy());
}

/** One damaged store heals automatically. After two, the operator recovers the group on the third pod. */
export async function damageSomeStores(stage: Stage): Promise<void> {
  const { simulation, random, pods, application } = stage;
  const [kept, ...others] = shuffled(random, FIRST) as [number, ...number[]];
  const victims = others.slice(0, random.between(1, 2));
  const group = random.pick(pods.get(kept).groups);
  const lostUs = simulation.world.nowUs;
  await stopAndDamage(stage, victims, group);
  await pods.start(victims);
  if (victims.length === 1) return;
  await simulation.sleep(random.between(15_000, 40_000));
  await application.recover(group, lostUs);
}

/** No pod has the group any more, so it stays down until the operator restores a backup. */
export async function damageAllStores(stage: Stage): Promise<void> {
  const { simulation, random, pods, application } = stage;
  const group = random.pick(pods.get(0).groups);
  const backupUs = simulation.world.nowUs;
  const chunks: Uint8Array[] = [];
  for await (const chunk of group.export()) chunks.push(chunk);
  await simulation.sleep(random.between(0, 3_000));
  await stopAndDamage(stage, FIRST, group);
  await pods.start(shuffled(random, FIRST));
  // `expect` pods with new volumes would be enough for an empty group.
  const added = range(12, 12 + random.between(0, 2));
  await pods.start(added);
  await expectOutage(stage, group.name);
  for (const ordinal of FIRST.filter(() => random.chance(2, 3))) {
    const { node } = pods.get(ordinal);
    await pods.stop(ordinal);
    if (random.chance(1, 2)) emptyAside(node);
    await pods.start([ordinal]);
  }
  await expectOutage(stage, group.name);
  if (random.chance(1, 3)) return application.stop();
  for (const ordinal of added) await pods.stop(ordinal);
  const holders = random.chance(1, 2) ? FIRST : [random.pick(FIRST)];
  const nodes = holders.map((ordinal) => pods.get(ordinal).node);
  await Promise.all(FIRST.map((ordinal) => pods.stop(ordinal)));
  for (const node of nodes) putBackup(node, group.name, Buffer.concat(chunks));
  application.excuseWritesSince(group.name, backupUs);
  await pods.start(shuffled(random, FIRST));
  simulation.faults.count("restore");
}

async function stopAndDamage(stage: Stage, ordinals: readonly number[], { id }: CollectionGroup): Promise<void> {
  const { simulation, random, pods } = stage;
  const nodes = ordinals.map((ordinal) => pods.get(ordinal).node);
  if (random.chance(1, 2)) await Promise.all(ordinals.map((ordinal) => pods.stop(ordinal)));
  else for (const ordinal of ordinals) pods.cutPower(ordinal);
  for (const node of nodes) {
    // A single bit may be in a torn write, which the store drops anyway.
    for (let bits = 0; bits < 4; bits++)
      simulation.trace.add(node.name, `decay of ${diskOf(node).decay(new RegExp(`/groups/${id}/log-`))}`);
    simulation.faults.count("bit-flip");
  }
  await simulation.sleep(random.between(100, 3_000));
}

/** @throws RunViolation if a pod serves the group, or one of the first pods hides that it has lost its store */
async function expectOutage({ simulation, pods }: Stage, name: string): Promise<void> {
  await simulation.sleep(FORM_MS);
  for (const pod of pods.running) {
    if (groupOf(pod, name).state === "online")
      throw new RunViolation("no-empty-restart", `${pod.node.name} serves ${name}, although all stores were damaged`);
  }
  for (const { node, probe } of FIRST.map((ordinal) => pods.get(ordinal))) {
    if (probe() === undefined) throw new RunViolation("no-empty-restart", `${node.name} is ready without ${name}`);
    const { problems } = node.network.status();
    if (!problems.some(({ code, group }) => code === "store-lost" && group === name))
      throw new RunViolation("no-empty-restart", `${node.name} reports only ${JSON.stringify(problems)}`);
  }
}

function emptyAside(node: SimulatedNode): void {
  const { files } = diskOf(node);
  for (const path of files.paths()) if (/\/aside\/[^/]+$/.test(path)) files.lose(path);
}

function diskOf({ disk }: SimulatedNode): FileDisk {
  assert(disk instanceof FileDisk, "a run that damages stores has files");
  return disk;
}

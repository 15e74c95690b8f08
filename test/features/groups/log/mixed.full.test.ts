// Groups next to the real code of earlier releases, and after a rollback to one. It needs the git history.
import { deepEqual, equal, rejects } from "node:assert/strict";
import type { createNode } from "../../../../src/network/index.ts";
import { SimDisk } from "../../../../src/storage/sim/sim-disk.ts";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { exportOf } from "../../../released/stored-nodes.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { counted, expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { TwoGroups } from "../../../support/groups/two-groups.ts";
import { type Account, account, BE, balanceOf, deposit, LE, type Settings } from "../account.ts";

const release = await releaseOf("0.3.0");
const OLD = release.createNode;

function starter(nodes: Nodes, options: object) {
  const disks = new Map<string, SimDisk>();
  return async (name: string, create?: typeof createNode, settings: Settings = {}): Promise<Account> => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const network = await nodes.start(name, { disk, ...(create && { create }) });
    return network.groups.join("account", { expect: 1, ...options, machine: account(settings) });
  };
}

function allowErrors(nodes: Nodes): void {
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
}

for (const snapshotEveryEntries of [8, 1_000]) {
  const tuning = { snapshotEveryEntries };
  const title = `with a snapshot every ${snapshotEveryEntries} entries`;

  scenario(`a store of the release adopts its codec, and can be rolled back, ${title}`, async (nodes) => {
    const start = starter(nodes, { tuning });
    await deposit(await start("ada", OLD), 20);
    await deposit(await start("ada"), 20);
    await rejects(balanceOf(await start("ada", undefined, { codec: BE })), { code: "machine-failed" });
    await deposit(await start("ada", OLD), 20);
    equal(await balanceOf(await start("ada")), 180);
    allowErrors(nodes);
  });

  scenario(`a store of the release changes its codec at the upgrade, ${title}`, async (nodes) => {
    const start = starter(nodes, { tuning });
    await deposit(await start("ada", OLD), 20);
    const settings = { codec: BE, previousCodecs: [LE] };
    await deposit(await start("ada", undefined, settings), 1);
    equal(await balanceOf(await start("ada", undefined, settings)), 63);
  });

  scenario(`each node has the record after a rolling upgrade under load, ${title}`, async (nodes) => {
    const start = starter(nodes, { tuning, expect: 3 });
    const names = ["ada", "bob", "cyd"];
    const groups = [await start("ada"), await start("bob", OLD), await start("cyd", OLD)];
    await groups[0]?.when.online();
    for (const name of names) await deposit(await start(name), 20);
    await nodes.sleep(3_000);
    for (const name of names) await nodes.network(name).close();
    for (const name of names)
      await rejects(balanceOf(await start(name, undefined, { codec: BE })), { code: "machine-failed" });
    for (const name of names) await nodes.network(name).close();
    const rolledBack = [await start("ada", OLD), await start("bob", OLD), await start("cyd")];
    for (const group of rolledBack) equal(await balanceOf(group), 180);
    allowErrors(nodes);
  });
}

scenario("the release and this code restore each other's backups", async (nodes) => {
  nodes.invariants.allowRivals();
  let from: Uint8Array | undefined;
  for (const create of [undefined, OLD, undefined]) {
    const group = await starter(nodes, { from })("ada", create);
    await deposit(group, 1);
    from = await exportOf(group);
  }
  equal(await balanceOf(await starter(nodes, { from })("ada")), 9);
});

const ON_0_4_0 = { node: { create: (await releaseOf("0.4.0")).createNode } };

scenario("a returned voter of 0.4.0 and a current one both join the recovered group", async (nodes) => {
  const fleet = new TwoGroups(nodes);
  const names = ["ada", "bob", "cyd"];
  await fleet.start(["ada", "bob"]);
  await fleet.start(["cyd"], ON_0_4_0);
  await fleet.group("ada").execute({ add: 5 });
  await nodes.sleep(1_000);
  fleet.kill(["bob", "cyd"]);
  await nodes.within(20_000, fleet.group("ada").when.noQuorum());
  await fleet.group("ada").recover({ acceptDataLoss: true });
  await fleet.group("ada").execute({ add: 6 });
  await fleet.start(["bob"]);
  await fleet.start(["cyd"], ON_0_4_0);
  await fleet.untilReady(names);
  for (const name of names) equal(await counted(fleet.group(name), "strong"), 11);
});

scenario("a young group and an older one of 0.4.0, which reports no age, both stay ready", async (nodes) => {
  const fleet = new TwoGroups(nodes);
  const names = ["ada", "bob"];
  await fleet.start(["ada"], { ...ON_0_4_0, join: { expect: 1 } });
  await fleet.group("ada").execute({ add: 5 });
  await nodes.sleep(10_000);
  await fleet.start(["bob", "cyd"], { apartFrom: ["ada"], join: { expect: 2 } });
  await fleet.group("bob").execute({ add: 100 }, { timeoutMs: 90_000 });
  nodes.heal();
  await fleet.until(() => fleet.reporting("rival", names).length === 2);
  deepEqual(fleet.ready(names), names);
  await fleet.endAsRivals();
});

const ON_0_5_0 = { create: (await releaseOf("0.5.0")).createNode };

scenario("nodes of 0.5.0 do not count a member with a lost store towards an empty group", async (nodes) => {
  const disk = new FileDisk(nodes.world.random.fork("ada"));
  const [first] = await nodes.join(["ada"], { expect: 1 }, { disk });
  await first?.execute({ add: 5 });
  await nodes.network("ada").close();
  for (const path of disk.files.paths()) if (/\/groups\/.*\/log-/.test(path)) disk.files.flip(path, 0);
  nodes.invariants.onExtinct();
  const lost = await nodes.join(["ada"], { expect: 3 }, { disk });
  const fresh = await nodes.join(["dan", "eve"], { expect: 3 }, ON_0_5_0);
  await nodes.sleep(90_000);
  for (const group of [...lost, ...fresh]) deepEqual([group.state, group.voters], ["joining", 0]);
});

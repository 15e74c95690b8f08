// A log of 0.3.0 does not name its state machine or codec, so the first leader after the upgrade records them. It needs the git history.
import { equal, rejects } from "node:assert/strict";
import type { createNode } from "../../../../src/network/index.ts";
import { SimDisk } from "../../../../src/storage/sim/sim-disk.ts";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { exportOf } from "../../../released/stored-nodes.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { type Account, account, BE, balanceOf, deposit, LE, type Settings } from "../account.ts";

const release = await releaseOf("0.3.0");
const OLD = release.createNode;
const NAMES = ["ada", "bob", "cyd"];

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

  scenario(`each member of 0.3.0 adopts the codec, ${title}`, async (nodes) => {
    const start = starter(nodes, { tuning, expect: 3 });
    const deploy = async (create?: typeof createNode, settings?: Settings) => {
      await Promise.all(NAMES.map((name) => nodes.has(name) && nodes.network(name).close()));
      const groups: Account[] = [];
      for (const name of NAMES) groups.push(await start(name, create, settings));
      return groups as [Account, ...Account[]];
    };
    await deposit((await deploy(OLD))[0], 20);
    await deposit((await deploy())[0], 20);
    await nodes.sleep(3_000);
    for (const group of await deploy(undefined, { codec: BE }))
      await rejects(balanceOf(group), { code: "machine-failed" });
    allowErrors(nodes);
    for (const group of await deploy()) equal(await balanceOf(group), 120);
  });

  scenario(`a store of 0.3.0 changes its codec at the upgrade, ${title}`, async (nodes) => {
    const start = starter(nodes, { tuning });
    await deposit(await start("ada", OLD), 20);
    const settings = { codec: BE, previousCodecs: [LE] };
    await deposit(await start("ada", undefined, settings), 1);
    equal(await balanceOf(await start("ada", undefined, settings)), 63);
  });
}

scenario("a backup of 0.3.0 is restored with the codec", async (nodes) => {
  nodes.invariants.allowRivals();
  const old = await starter(nodes, {})("ada", OLD);
  await deposit(old, 1);
  const from = await exportOf(old);
  equal(await balanceOf(await starter(nodes, { from })("ada")), 3);
});

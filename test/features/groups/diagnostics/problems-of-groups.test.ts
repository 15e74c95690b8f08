// The problems of a group as its users meet them. Each has a message, and ends once its advice is followed. `no-candidate` is in never-leads.test.ts,
// `replicas-differ` in comparison.test.ts.
import { equal } from "node:assert/strict";
import { mosaikError } from "../../../../src/env/index.ts";
import { memoryStorageFactory, SimDisk, type StorageFactory } from "../../../../src/storage/index.ts";
import { Counter, type Counters, expectErrors, type NodeOptions, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const SEEDS = [1];

scenario(
  "`waiting`, `voter-lost` and `no-quorum` are resolved once the missing nodes start",
  async (nodes) => {
    const disks = new Map(
      ["ada", "bob", "cyd"].map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]),
    );
    const start = async (name: string): Promise<void> => {
      const disk = disks.get(name) as SimDisk;
      (await nodes.start(name, { disk, nodeName: name })).groups.join("cron", { expect: 3, machine: Counter });
    };
    await start("ada");
    await expectProblem(nodes, "ada", "waiting", /`cron`.* 1 of .*3.*(start|`expect`)/s);
    await start("bob");
    await start("cyd");
    await expectResolved(nodes, "ada", "waiting");
    await nodes.sleep(5_000);

    const kill = (name: string): void => {
      nodes.kill(name);
      disks.get(name)?.crash();
    };
    kill("cyd");
    await expectProblem(
      nodes,
      "ada",
      "voter-lost",
      /^voter `cyd` at .* has been unreachable since .*; one more failure would stop group/,
    );
    kill("bob");
    await expectProblem(
      nodes,
      "ada",
      "no-quorum",
      /has no quorum: 1 of 3 voters reachable, 2 needed.*`bob`.*`cyd`.*`mosaik recover`/,
    );
    await start("bob");
    await expectResolved(nodes, "ada", "no-quorum");
    await expectProblem(nodes, "ada", "voter-lost", /^voter `cyd`/);
    await start("cyd");
    await expectResolved(nodes, "ada", "voter-lost");
  },
  SEEDS,
);

scenario(
  "`rival` names both incarnations, and is resolved once one is discarded",
  async (nodes) => {
    const error =
      "rival-incarnation: split brain, two groups with this name are serving; drop one of them with `mosaik discard`, which loses its writes, so back it up first";
    expectErrors(nodes, error, error);
    nodes.invariants.allowRivals();
    const groups: Counters[] = [];
    for (const name of ["ada", "bob"]) {
      const disk = new SimDisk(name, nodes.world.random.fork(name));
      const network = await nodes.start(name, { bootstrap: [], disk, nodeName: name });
      const group = network.groups.join("counter", { expect: 1, machine: Counter });
      await nodes.within(20_000, group.execute({ add: 1 }));
      groups.push(group);
    }
    await nodes.network("bob").discovery.dial(nodes.network("ada").status().addresses);
    const idOf = (name: string): string =>
      (nodes.network(name).inspect().groups as [{ incarnation: string }])[0].incarnation;
    const sentence = new RegExp(
      `has a split brain, and both incarnations are serving: ${idOf("ada")} here, ${idOf("bob")} on \`bob\`.*\`mosaik discard\``,
    );
    await expectProblem(nodes, "ada", "rival", sentence);
    const discard = idOf("bob") as Counters["id"];
    await groups[1]?.close();
    nodes.network("bob").groups.join("counter", { expect: 1, machine: Counter, discard });
    await expectResolved(nodes, "ada", "rival");
    await expectResolved(nodes, "bob", "rival");
  },
  SEEDS,
);

scenario(
  "a voter that restarts without a quorum reports `rival`, although it has applied nothing",
  async (nodes) => {
    const error =
      "rival-incarnation: split brain, two groups with this name are serving; drop one of them with `mosaik discard`, which loses its writes, so back it up first";
    expectErrors(nodes, error, error);
    nodes.invariants.allowRivals();
    const disks = new Map(
      ["ada", "bob", "cyd"].map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]),
    );
    const start = async (name: string, expect: number, options: NodeOptions = {}) => {
      const network = await nodes.start(name, { ...options, disk: disks.get(name) as SimDisk, nodeName: name });
      return network.groups.join("counter", { expect, machine: Counter });
    };
    const [ada] = [await start("ada", 2), await start("bob", 2)];
    await ada.execute({ add: 1 });
    for (const name of ["ada", "bob"]) {
      nodes.kill(name);
      disks.get(name)?.crash();
    }
    await (await start("cyd", 1, { bootstrap: [] })).execute({ add: 1 });
    const restarted = await start("ada", 2);
    await expectProblem(nodes, "ada", "rival", /on `cyd`/);
    equal(restarted.position, 0);
  },
  SEEDS,
);

scenario(
  "`storage-full` is resolved once there is disk space again",
  async (nodes) => {
    const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
    const group = (await nodes.start("ada", { disk })).groups.join("counter", { expect: 1, machine: Counter });
    await nodes.within(20_000, group.when.online());
    disk.setRoom(0);
    const padding = Array.from({ length: 60 }, () => group.execute({ note: "x".repeat(1_000) }, { timeoutMs: 60_000 }));
    const written = Promise.allSettled(padding);
    await expectProblem(
      nodes,
      "ada",
      "storage-full",
      /this node has no disk space left for group `counter`: free some space/,
    );
    disk.setRoom();
    await expectResolved(nodes, "ada", "storage-full");
    await written;
  },
  SEEDS,
);

scenario(
  "`ended` includes the error, and is resolved once the node joins again",
  async (nodes) => {
    expectErrors(nodes, "the group's member stopped");
    let isBroken = true;
    const good = memoryStorageFactory(nodes.world.env("ada"));
    const storage: StorageFactory = {
      isDurable: true,
      open: async (group) => {
        if (!isBroken) return good.open(group);
        throw mosaikError("storage-failed", "no permission to write /var/lib/mosaik", {
          details: { path: "/var/lib/mosaik" },
        });
      },
    };
    const { groups } = await nodes.start("ada", { storage });
    const group = groups.join("counter", { expect: 1, machine: Counter });
    await expectProblem(
      nodes,
      "ada",
      "ended",
      /member of group `counter` has failed: .*no permission to write .*`join` again/,
    );
    isBroken = false;
    await group.close();
    const again = groups.join("counter", { expect: 1, machine: Counter });
    await expectResolved(nodes, "ada", "ended");
    equal((await again.execute({ add: 1 })).result, 1);
  },
  SEEDS,
);

import { deepEqual } from "node:assert/strict";
import type { RoleOptions } from "../../../../src/groups/index.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

interface Watched {
  readonly group: Counters;
  /** The input of each command, and the position of each `reset`. */
  readonly events: readonly (number | string)[];
}

/** Returns a function that starts a member on its disk, and watches it from the moment it joins. */
function starter(nodes: Nodes): (name: string, role: RoleOptions) => Promise<Watched> {
  const disks = new Map<string, FileDisk>();
  return async (name, role) => {
    const disk = disks.get(name) ?? new FileDisk(nodes.world.random.fork(name));
    disks.set(name, disk);
    const group = (await nodes.start(name, { disk })).groups.join("counter", { ...role, machine: Counter });
    const events: (number | string)[] = [];
    void (async () => {
      for await (const event of group.watch())
        events.push(event.type === "reset" ? `reset ${event.position}` : event.input);
    })();
    return { group, events };
  };
}

for (const size of [1, 3]) {
  scenario(`after a restart of all ${size} members, a watch yields one reset, and then new commands`, async (nodes) => {
    const start = starter(nodes);
    const names = NAMES.slice(0, size);
    for (const [inputs, expected] of [
      [
        [1, 2],
        [1, 2],
      ],
      [[3], ["reset 2", 3]],
      [[], ["reset 3"]],
    ] as const) {
      const members: Watched[] = [];
      for (const name of names) members.push(await start(name, { expect: size }));
      await Promise.all(members.map(({ group }) => group.when.online()));
      for (const add of inputs) await members[0]?.group.execute({ add });
      await nodes.sleep(1_000);
      for (const { events } of members) deepEqual(events, expected);
      await Promise.all(names.map((name) => nodes.network(name).close()));
    }
  });
}

for (const [kind, name, role] of [
  ["a restarted voter", "cyd", { expect: 3 }],
  ["a new member", "dan", { expect: 3 }],
  ["a new observer", "dan", { leadership: "observer" }],
] as const) {
  scenario(`${kind} skips the group's history, but not a command that it sends before it is online`, async (nodes) => {
    const start = starter(nodes);
    const ada = await start("ada", { expect: 3 });
    await start("bob", { expect: 3 });
    const cyd = await start("cyd", { expect: 3 });
    await cyd.group.execute({ add: 1 });
    await nodes.network("cyd").close();
    await ada.group.execute({ add: 2 });
    const { group, events } = await start(name, role);
    await group.execute({ add: 3 });
    await nodes.sleep(1_000);
    deepEqual(events, ["reset 2", 3]);
  });
}

scenario("a member that was disconnected reports the commands that it missed", async (nodes) => {
  const start = starter(nodes);
  const ada = await start("ada", { expect: 3 });
  await start("bob", { expect: 3 });
  const cyd = await start("cyd", { expect: 3 });
  await cyd.group.when.online();
  nodes.cut(["cyd"], ["ada", "bob"]);
  await nodes.sleep(5_000);
  await ada.group.execute({ add: 1 });
  nodes.heal();
  await nodes.within(30_000, cyd.group.when.reaches(1));
  await nodes.sleep(100);
  deepEqual(cyd.events, [1]);
});

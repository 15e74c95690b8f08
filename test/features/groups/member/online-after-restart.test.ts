import { deepEqual } from "node:assert/strict";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { Counter, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];
/** Their replay takes several slices. */
const WRITES = 4_000;

scenario("after all members restart, none is online before it has replayed its log", async (nodes) => {
  const disks = NAMES.map((name) => new FileDisk(nodes.world.random.fork(name)));
  const start = async (name: string, at: number) => {
    const network = await nodes.start(name, { disk: disks[at] });
    const counter = network.groups.join("counter", { expect: 3, machine: Counter });
    return { counter, position: counter.when.online().then(() => counter.position) };
  };
  const [first] = await Promise.all(NAMES.map(start));
  for (let count = 0; count < WRITES; count += 100)
    await Promise.all(Array.from({ length: 100 }, () => first?.counter.execute({ add: 1 })));
  for (let restart = 0; restart < 2; restart++) {
    for (const name of NAMES) nodes.kill(name);
    const members = await Promise.all(NAMES.map(start));
    deepEqual(await Promise.all(members.map(({ position }) => position)), [WRITES, WRITES, WRITES]);
  }
});

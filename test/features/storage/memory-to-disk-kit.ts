import { deepEqual, ok } from "node:assert/strict";
import { defineMachine, type Group } from "../../../src/groups/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { type NodeOptions, type Nodes, scenario } from "../../support/groups/nodes.ts";

const Orders = defineMachine("orders", {
  state: () => ({ ids: [] as number[] }),
  commands: { place: ({ ids }, id: number) => void ids.push(id) },
  queries: { ids: ({ ids }) => ids },
});

/** Replaces the members of an in-memory group one by one with members on disk, while all of them write. */
async function moveToDisk(nodes: Nodes, size: number, startsFirst: boolean, old: NodeOptions): Promise<void> {
  const serving = new Map<string, Group<typeof Orders>>();
  const disks = new Map<string, FileDisk>();
  const start = async (name: string, options: NodeOptions): Promise<Group<typeof Orders>> =>
    (await nodes.start(name, options)).groups.join("orders", { machine: Orders, expect: size });
  const ready = (name: string): Promise<void> => nodes.within(30_000, nodes.network(name).when.ready(), name);
  const names = ["ada", "bob", "cyd"].slice(0, size);
  for (const name of names) serving.set(name, await start(name, old));
  await Promise.all(names.map(ready));

  const acknowledged: number[] = [];
  let isWriting = true;
  let call: Promise<unknown> = Promise.resolve();
  const writing = (async () => {
    for (let id = 0; isWriting; id++) {
      call = ([...serving.values()][id % serving.size] as Group<typeof Orders>).execute({ place: id });
      await call;
      acknowledged.push(id);
      await nodes.sleep(20);
    }
  })();
  for (const name of names) {
    const stop = async (): Promise<void> => {
      serving.delete(name);
      await call;
      await nodes.network(name).close();
    };
    await nodes.sleep(200);
    if (!startsFirst) await stop();
    const next = startsFirst ? `${name}-2` : name;
    disks.set(next, new FileDisk(nodes.world.random.fork(next)));
    const group = await start(next, { disk: disks.get(next) });
    await ready(next);
    serving.set(next, group);
    if (startsFirst) await stop();
  }
  isWriting = false;
  await writing;
  ok(acknowledged.length > 5 * size);

  for (const name of disks.keys()) nodes.kill(name);
  const restarted = [];
  for (const [name, disk] of disks) {
    disk.crash();
    restarted.push(await start(name, { disk }));
  }
  for (const group of restarted) deepEqual((await group.query("ids")).result, acknowledged);
}

/** @param old - the options of the members in memory */
export function memoryToDiskScenarios(release: string, old: NodeOptions): void {
  for (const [size, startsFirst] of [
    [3, false],
    [3, true],
    [1, true],
  ] as const) {
    const deploy = `a deploy that ${startsFirst ? "starts" : "stops"} first`;
    scenario(
      `${deploy} moves a group of ${size} on ${release} from memory to disk, where it survives a power cut`,
      (nodes) => moveToDisk(nodes, size, startsFirst, old),
    );
  }
}

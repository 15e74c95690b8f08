// A node without `bootstrap` on a random port looks alone when it joins, but the application can still introduce it to other nodes. Only its wait
// before forming then keeps a write from going to a second group.
import { deepEqual } from "node:assert/strict";
import type { Network } from "../../../../src/index.ts";
import { createNode } from "../../../../src/network/node.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import {
  Counter,
  type Counters,
  counted,
  type NodeOptions,
  type Nodes,
  scenario,
} from "../../../support/groups/nodes.ts";

/** The node asks for port 0, and gets the address that the simulator has picked for it. */
const UNKNOWN: NodeOptions = {
  bootstrap: [],
  create: (name, options, world) => {
    const transport: typeof world.transport = (init) => world.transport({ ...init, listen: options.listen as string });
    return createNode(name, { ...options, listen: "127.0.0.1:0" }, { ...world, transport });
  },
};
const addressOf = (network: Network): string => network.discovery.self.addresses[0] as string;
const join = (network: Network): Counters => network.groups.join("counter", { machine: Counter, expect: 1 });

async function expectTotal(nodes: Nodes, groups: readonly Counters[], total: number): Promise<void> {
  await nodes.sleep(10_000);
  deepEqual(await Promise.all(groups.map((group) => counted(group))), [total, total]);
}

scenario("two nodes that join before one dials the other form one group", async (nodes) => {
  const [ada, bob] = [await nodes.start("ada", UNKNOWN), await nodes.start("bob", UNKNOWN)];
  const groups = [join(ada), join(bob)];
  await bob.discovery.dial(addressOf(ada));
  await Promise.all(groups.map((group) => group.execute({ add: 1 })));
  await expectTotal(nodes, groups, 2);
});

for (const [how, introduce] of [
  ["`dial`", (network: Network, address: string) => network.discovery.dial(address)],
  ["a new `bootstrap`", (network: Network, bootstrap: string) => network.update({ bootstrap })],
] as const) {
  scenario(`a node that finds the group by ${how} just after its first write sends that write there`, async (nodes) => {
    const ada = await nodes.start("ada", UNKNOWN);
    const existing = join(ada);
    await existing.execute({ add: 5 });
    const bob = await nodes.start("bob", UNKNOWN);
    const added = join(bob);
    const write = added.execute({ add: 1 });
    await nodes.sleep(100);
    await introduce(bob, addressOf(ada));
    await write;
    await expectTotal(nodes, [existing, added], 6);
  });
}

scenario("a new node waits for one that starts next with its address, and has the group on disk", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  await join(await nodes.start("ada", { ...UNKNOWN, disk })).execute({ add: 5 });
  await nodes.network("ada").close();
  const bob = await nodes.start("bob", UNKNOWN);
  const added = join(bob);
  const write = added.execute({ add: 1 });
  await nodes.sleep(100);
  const existing = join(await nodes.start("ada", { ...UNKNOWN, disk, bootstrap: addressOf(bob) }));
  await write;
  await expectTotal(nodes, [existing, added], 6);
});

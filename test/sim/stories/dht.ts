import { deepEqual, equal, match } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import type { Group } from "../../../src/groups/index.ts";
import type { SimNode } from "../../../src/sim/index.ts";
import { Counter } from "./cast.ts";
import type { Behavior } from "./simulated-dht.ts";
import { story } from "./story.ts";

const secret = "the secret of the simulated network";
const join = (node: SimNode): Group<typeof Counter> =>
  node.network.groups.join("counter", { machine: Counter, expect: 1 });
const problemOf = (node: SimNode): string =>
  node.network.status().problems.find(({ code }) => code === "no-bootstrap")?.message ?? "";

story("two lone founders that start together in a DHT with silent and lying nodes form one group", async (sim) => {
  const faulty: readonly Behavior[] = ["silent", "forging", "silent", "garbling", "forgetful", "careless", "replaying"];
  const { bootstrap } = sim.dht(20, (index) => faulty[index - 1] ?? "honest");
  const nodes = await Promise.all(["ada", "bob"].map((name) => sim.node(name, { bootstrap, secret })));
  const sums = await Promise.all(
    nodes.map(async (node) => {
      const group = join(node);
      await group.when.online();
      return (await group.execute({ add: 1 })).result;
    }),
  );
  deepEqual(sums.sort(), [1, 2]);
});

story("a lone founder reports a silent DHT, and forms its group only once the DHT answers", async (sim) => {
  const dht = sim.dht(3);
  dht.setAll("silent");
  const ada = await sim.node("ada", { bootstrap: dht.bootstrap, secret });
  const group = join(ada);
  await sim.sleep(60_000);
  equal(group.state, "joining");
  match(problemOf(ada), /^this node cannot find others with `dht:.+`: no DHT router answers \(tried 1\)/);
  const waiting = ada.network.status().problems.find(({ code }) => code === "waiting");
  match(waiting?.message ?? "", /may already exist on another node, so this node waits for an answer from `bootstrap`/);
  dht.setAll("honest");
  await sim.until(() => group.state === "online", { withinMs: 80_000 });
  equal(problemOf(ada), "");
});

story("a lone founder waits for a node that it sees in the DHT but cannot reach", async (sim) => {
  const { bootstrap } = sim.dht(1);
  const ada = await sim.node("ada", { bootstrap, secret });
  const first = join(ada);
  await sim.until(() => first.state === "online", { withinMs: 20_000 });
  await first.execute({ add: 1 });
  const bob = await sim.node("bob", { bootstrap, secret });
  sim.cut(ada, bob);
  const second = join(bob);
  await sim.sleep(45_000);
  if (second.state === "online") await second.execute({ add: 1 });
  match(problemOf(bob), /cannot connect to the announced nodes.*crashed.*10 minutes.*`dataDir`/);
  sim.heal();
  await sim.until(() => second.state === "online", { withinMs: 30_000 });
  equal((await second.query("value")).result, 1);
});

story("a lone founder waits for a node that has its own private address behind another NAT", async (sim) => {
  const options = { bootstrap: sim.dht(1).bootstrap, secret };
  const start = (name: string) =>
    sim.simulation.addNode(name, options, { nat: name, privateAddress: "192.168.1.2:7000" });
  await start("ada");
  await sim.sleep(15_000);
  const { network } = await start("bob");
  const group = network.groups.join("room", { expect: 1 });
  await sim.sleep(30_000);
  equal(group.state, "joining");
  const messages = network.status().problems.map(({ message }) => message);
  match(messages.join(), /cannot connect to the announced nodes \(192\.168\.1\.2:7000\).*start a relay/);
});

story("nodes behind NAT that hold all slots of the DHT meet through a relay that starts later", async (sim) => {
  const dht = sim.dht(1);
  const options = { bootstrap: dht.bootstrap, secret };
  for (let count = 0; count < LIMITS.dhtSlots; count++) {
    await sim.simulation.addNode(`home ${count}`, options, { nat: `nat ${count}`, privateAddress: "192.168.1.2:7000" });
    await sim.sleep(200);
  }
  await sim.sleep(10_000);
  equal(dht.targetCount, LIMITS.dhtSlots);
  await sim.node("relay", { ...options, relay: true });
  const knowsAll = ({ network }: Pick<SimNode, "network">): boolean =>
    network.discovery.peers().length === LIMITS.dhtSlots;
  await sim.meets(() => sim.simulation.nodes.every(knowsAll), { withinMs: 300_000 });
  const groups = ["home 0", "home 7"].map((name) =>
    sim.simulation.node(name).network.groups.join("counter", { machine: Counter, expect: 2 }),
  );
  await sim.until(() => groups.every(({ state }) => state === "online"), { withinMs: 30_000 });
});

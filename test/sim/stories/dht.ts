import { deepEqual, equal, match, ok } from "node:assert/strict";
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

story("two nodes that start together form one group despite unresponsive and lying DHT nodes", async (sim) => {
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

story("a node reports an unresponsive DHT, and forms no group until it responds", async (sim) => {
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
  // The next read is up to a minute away, and a lone node in a private DHT then takes up to 46 s to settle.
  await sim.until(() => group.state === "online", { withinMs: 60_000 + 46_000 });
  equal(problemOf(ada), "");
});

story("group formation waits for a node that it sees in the DHT but cannot reach", async (sim) => {
  const { bootstrap } = sim.dht(1);
  const ada = await sim.node("ada", { bootstrap, secret });
  const first = join(ada);
  await sim.until(() => first.state === "online", { withinMs: 25_000 });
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

story("group formation waits for a node with the same private address behind a different NAT", async (sim) => {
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
  await sim.until(() => dht.targetCount === LIMITS.dhtSlots, { withinMs: 60_000 });
  await sim.node("relay", { ...options, relay: true });
  const knowsAll = ({ network }: Pick<SimNode, "network">): boolean =>
    network.discovery.peers().length === LIMITS.dhtSlots;
  await sim.meets(() => sim.simulation.nodes.every(knowsAll), { withinMs: 300_000 });
  const groups = ["home 0", "home 7"].map((name) =>
    sim.simulation.node(name).network.groups.join("counter", { machine: Counter, expect: 2 }),
  );
  await sim.until(() => groups.every(({ state }) => state === "online"), { withinMs: 30_000 });
});

story("a new node joins the running group after a private DHT's router restarts empty", async (sim) => {
  const dht = sim.dht(1);
  const options = { bootstrap: dht.bootstrap, secret };
  const first = join(await sim.node("ada", options));
  await sim.until(() => first.state === "online", { withinMs: 25_000 });
  await first.execute({ add: 1 });
  await sim.node("bob", options);
  await sim.sleep(70_000);
  for (const [index, downMs] of [0, 0, 45_000].entries()) {
    dht.setAll("silent");
    await sim.sleep(downMs);
    dht.setAll("honest");
    for (const { items } of dht.nodes) items.clear();
    const node = await sim.node(`new ${index}`, options);
    const group = join(node);
    await sim.until(() => group.state === "online", { withinMs: 40_000 });
    equal((await group.execute({ add: 1 })).result, index + 2);
    await node.network.close();
    await sim.sleep(20_000);
  }
});

story("nodes meet although crashed relays hold all slots of the DHT", async (sim) => {
  const dht = sim.dht(1);
  const options = { bootstrap: dht.bootstrap, secret };
  for (let count = 1; count <= LIMITS.dhtSlots; count++) {
    const node = await sim.node(`old ${count}`, { ...options, relay: true });
    await sim.until(() => dht.targetCount === count, { withinMs: 15_000 });
    node.crash();
  }
  const nodes = await Promise.all(["ada", "bob"].map((name) => sim.node(name, options)));
  await sim.meets(() => nodes.every(({ network }) => network.discovery.peers().length === 1), { withinMs: 45_000 });
});

story("with one of two DHT routers down, group formation reports it and waits, and nodes still meet", async (sim) => {
  const options = { bootstrap: `${sim.dht(1).bootstrap} dht:198.51.100.9:6881`, secret };
  const ada = await sim.node("ada", options);
  const group = join(ada);
  await sim.sleep(45_000);
  equal(group.state, "joining");
  match(problemOf(ada), /check the router at 198\.51\.100\.9:6881/);
  await sim.node("bob", options);
  await sim.meets(() => ada.network.discovery.peers().length === 1, { withinMs: 10_000 });
});

story("four nodes stay below libtorrent's limits for one address while they rotate their secret", async (sim) => {
  const dht = sim.dht(4);
  const next = "the next secret of the simulated network";
  const nodes = await Promise.all(
    ["ada", "bob", "cyd", "dan"].map((name) => sim.node(name, { bootstrap: dht.bootstrap, secret })),
  );
  for (const secrets of [[secret], [secret, next], [next]]) {
    await Promise.all(nodes.map(({ network }) => network.update({ secret: secrets })));
    await sim.sleep(60_000);
  }
  ok(nodes.every((node) => node.network.discovery.peers().length === 3 && problemOf(node) === ""));
  ok(dht.targetCount > 4);
  for (const { to, atMs } of dht.queries) {
    const window = dht.queries.filter((one) => one.to === to && one.atMs >= atMs && one.atMs < atMs + 10_000);
    const bytes = window.reduce((sum, { replyBytes }) => sum + replyBytes, 0);
    ok(window.length < 50 && bytes < 8_192, `${window.length} packets and ${bytes} bytes from ${atMs} ms`);
  }
});

import { deepEqual, equal, match, ok } from "node:assert/strict";
import type { Network } from "../../../../src/network/network.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";

const codes = (network: Network): string[] => network.status().problems.map(({ code }) => code);
const lines = (nodes: Nodes, node: string, level: string): string[] =>
  nodes.log.filter((line) => line.node === node && line.level === level).map(({ message }) => message);
const deadline = (nodes: Nodes, ms: number): AbortSignal => {
  const controller = new AbortController();
  // This does the same as `AbortSignal.timeout`, in virtual time.
  void nodes.sleep(ms).then(() => controller.abort(new DOMException("timed out", "TimeoutError")));
  return controller.signal;
};

scenario("an ordinary start, an orderly end and a restart print no warning", async (nodes) => {
  const networks = await Promise.all(["ada", "bob", "cyd"].map((nodeName) => nodes.start(nodeName, { nodeName })));
  const groups = networks.map((network) => network.groups.join("cron", { expect: 3 }));
  await Promise.all(groups.map((group) => group.when.online()));
  await nodes.sleep(5_000);
  for (const network of networks) {
    deepEqual(network.status().problems, []);
    const [group] = network.status().groups;
    deepEqual([group?.voters, group?.votersConnected], [3, 3]);
  }
  const leaders = nodes.log.filter(({ message }) => message.includes("leads group `cron`"));
  deepEqual([...new Set(leaders.map(({ node }) => node))].sort(), ["ada", "bob", "cyd"], "each says who leads");
  await networks[0]?.close();
  const again = await nodes.start("ada", { nodeName: "ada" });
  await again.groups.join("cron", { expect: 3 }).when.online();
  await nodes.sleep(10_000);
  deepEqual(
    nodes.log.filter(({ level }) => level === "warn" || level === "error"),
    [],
  );
});

scenario("a dead voter, and then a lost majority, are reported by name, with the fix", async (nodes) => {
  const [ada, bob, cyd] = (await Promise.all(
    ["ada", "bob", "cyd"].map((nodeName) => nodes.start(nodeName, { nodeName })),
  )) as [Network, Network, Network];
  const [group] = [ada, bob, cyd].map((network) => network.groups.join("cron", { expect: 3 }));
  await ada.when.ready();
  await Promise.all([bob.when.ready(), cyd.when.ready()]);
  await nodes.sleep(2_000);

  nodes.kill("cyd");
  await nodes.sleep(20_000);
  const [lost, ...others] = ada.status().problems;
  deepEqual([lost?.code, lost?.group, others], ["voter-lost", "cron", []]);
  match(
    lost?.message ?? "",
    /^voter `cyd` at 10\.0\.0\.\d:7000 has been unreachable since .* UTC; one more failure would stop group/,
  );
  deepEqual([ada.status().ready, ada.status().groups[0]?.votersConnected], [true, 2], "and the group goes on");
  deepEqual(lines(nodes, "ada", "warn"), [lost?.message]);

  nodes.kill("bob");
  await nodes.sleep(3_000); // by then no member leads any more
  const error = await group?.when.isLeader({ signal: deadline(nodes, 20_000) }).catch((cause: unknown) => cause);
  ok(error instanceof DOMException, "the reason of the signal, as it is");
  deepEqual(codes(ada), ["no-quorum"]);
  const [{ message } = { message: "" }] = ada.status().problems;
  match(
    message,
    /has no quorum: 1 of 3 voters reachable, 2 needed.*`bob` at .* has been unreachable since .*`cyd` at .* `mosaik recover`/,
  );
  equal((error.cause as Error).message.startsWith(message), true);
  equal(lines(nodes, "ada", "warn").at(-1), message);

  await nodes.sleep(1_000);
  await ada.close();
  deepEqual(ada.status().problems, []);
});

scenario("a wrong secret and a bootstrap address without a node are reported with the address", async (nodes) => {
  const secret = "the secret of this network";
  await nodes.start("ada", { secret });
  const eve = await nodes.start("eve", { secret: "what eve believes it is" });
  const fay = await nodes.start("fay", { secret, bootstrap: "10.9.9.9:7000" });
  await nodes.sleep(15_000);
  const messages = (network: Network): string =>
    network
      .status()
      .problems.map(({ message }) => message)
      .join();
  match(messages(eve), /the node at 10\.0\.0\.1:7000 rejected this node because its `secret` differs/);
  match(messages(fay), /^bootstrap address 10\.9\.9\.9:7000 cannot be reached/);
  equal(lines(nodes, "fay", "warn").length, 1);
  ok(!JSON.stringify(nodes.log).includes("eve believes"), "no secret in the log");
});

scenario("members whose group secret differs by a line end are one group, without a warning", async (nodes) => {
  const secret = "a secret of the group";
  const [ada] = await nodes.join(["ada"], { expect: 2, secret });
  const [bob] = await nodes.join(["bob"], { expect: 2, secret: `${secret}\n` });
  await nodes.within(5_000, Promise.all([ada?.when.online(), bob?.when.online()]));
  deepEqual(lines(nodes, "ada", "warn"), []);
});

for (const role of ["leader", "follower"]) {
  scenario(
    `a frozen ${role} is reported within five seconds, although its connections are still open`,
    async (nodes) => {
      const names = ["ada", "bob", "cyd"];
      const networks = await Promise.all(names.map((nodeName) => nodes.start(nodeName, { nodeName })));
      const groups = new Map(names.map((name) => [name, nodes.network(name).groups.join("cron", { expect: 3 })]));
      await Promise.all(networks.map((network) => network.when.ready()));
      await nodes.sleep(2_000);

      const isLeader = (name: string): boolean => groups.get(name)?.isLeader === true;
      const frozen = names.find((name) => isLeader(name) === (role === "leader")) as string;
      nodes.kill(frozen, { silent: true });
      await nodes.sleep(5_000);
      const leader = names.find((name) => name !== frozen && isLeader(name)) as string;
      const { problems } = nodes.network(leader).status();
      deepEqual([problems.map(({ code }) => code), groups.get(leader)?.votersConnected], [["voter-lost"], 2]);
      match(problems[0]?.message ?? "", new RegExp(`^voter \`${frozen}\` at `));
      deepEqual(lines(nodes, leader, "warn"), [problems[0]?.message]);
    },
  );
}

scenario("a leader that steps down does not report that a frozen voter is back", async (nodes) => {
  const names = ["ada", "bob", "cyd"];
  const groups = await nodes.online(names, { expect: 3 });
  await nodes.sleep(2_000);
  const leads = groups.findIndex(({ isLeader }) => isLeader);
  const [leader = "", next = "", frozen = ""] = [...names.slice(leads), ...names];
  const resolved = (): string[] => lines(nodes, leader, "info").filter((line) => line.startsWith("resolved: voter"));
  nodes.cut([frozen], [leader, next]);
  await nodes.sleep(4_000);
  deepEqual(codes(nodes.network(leader)), ["voter-lost"]);
  await groups[leads]?.transferLeadership(nodes.network(next).peerId);
  await nodes.sleep(15_000);
  deepEqual([resolved(), codes(nodes.network(leader))], [[], ["voter-lost"]]);
  nodes.heal();
  await nodes.sleep(15_000);
  deepEqual(codes(nodes.network(leader)), []);
});

scenario("a node that resumes after a freeze gets time to reconnect before it logs a lost quorum", async (nodes) => {
  await nodes.online(["ada", "bob", "cyd"], { expect: 3 });
  await nodes.sleep(2_000);
  const host = nodes.world.node("cyd");
  for (const [reconnectMs, warnings] of [
    [2_500, 0],
    [20_000, 1],
  ] as const) {
    host.pause();
    await nodes.sleep(20_000);
    nodes.deafen(["ada", "bob"], ["cyd"]);
    host.resume();
    await nodes.sleep(reconnectMs);
    nodes.heal();
    await nodes.sleep(10_000);
    equal(lines(nodes, "cyd", "warn").filter((line) => line.includes("no quorum")).length, warnings);
  }
});

scenario(
  "a killed voter is logged immediately, and one that closed gracefully only if it stays away",
  async (nodes) => {
    const start = async (nodeName: string): Promise<Network> => {
      const disk = new SimDisk(nodeName, nodes.world.random.fork(nodeName));
      const network = await nodes.start(nodeName, { nodeName, disk });
      network.groups.join("cron", { expect: 3 });
      return network;
    };
    const [ada, bob, cyd] = await Promise.all(["ada", "bob", "cyd"].map(start));
    await Promise.all([ada?.when.ready(), bob?.when.ready(), cyd?.when.ready()]);
    await nodes.sleep(2_000);

    await cyd?.close();
    await nodes.sleep(59_000);
    deepEqual(lines(nodes, "ada", "warn"), []);
    await nodes.sleep(3_000);
    match(lines(nodes, "ada", "warn").join("\n"), /^voter `cyd` at [^\n]*$/);

    nodes.kill("bob");
    await nodes.sleep(2_000);
    match(lines(nodes, "ada", "warn").at(-1) ?? "", /Missing: `bob` at .*, `cyd` at /);
  },
);

scenario("the log is quiet while nodes with data start one after the other", async (nodes) => {
  const disks = new Map(["ada", "bob", "cyd"].map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
  const start = async (nodeName: string): Promise<Network> => {
    const network = await nodes.start(nodeName, { nodeName, disk: disks.get(nodeName) as SimDisk });
    network.groups.join("cron", { expect: 3 });
    return network;
  };
  const networks = await Promise.all([...disks.keys()].map(start));
  await Promise.all(networks.map((network) => network.when.ready()));
  for (const name of disks.keys()) {
    nodes.kill(name);
    disks.get(name)?.crash();
  }
  const before = nodes.log.length;
  for (const name of disks.keys()) {
    await start(name);
    await nodes.sleep(2_000);
  }
  await nodes.within(30_000, nodes.network("ada").when.ready());
  const warnings = nodes.log.slice(before).filter(({ level, message }) => level === "warn" && /voter/.test(message));
  deepEqual(warnings, []);
});

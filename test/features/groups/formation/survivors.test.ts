import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineLocks } from "../../../../src/collections/index.ts";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

/** @param bad - this build throws for that id */
const list = (bad?: string) =>
  defineMachine("list", {
    state: () => ({ ids: [] as string[] }),
    commands: {
      add: (state, id: string) => {
        if (id === bad) throw new TypeError("no customer");
        state.ids.push(id);
      },
    },
    queries: { all: ({ ids }) => ids },
  });
type List = Group<ReturnType<typeof list>>;

/** Acknowledges "a" and "b", and "c" right before all voters crash. Only the leader restarts, with a build that throws for `bad`. */
async function survivor(nodes: Nodes, bad?: string): Promise<{ group: List; name: string }> {
  const disks = NAMES.map((name) => new SimDisk(name, nodes.world.random.fork(name)));
  const start = async (at: number, machine: ReturnType<typeof list>): Promise<List> =>
    (await nodes.start(NAMES[at] as string, { disk: disks[at] as SimDisk })).groups.join("list", {
      expect: 3,
      machine,
    });
  const groups = [await start(0, list()), await start(1, list()), await start(2, list())];
  for (const id of ["a", "b"]) await groups[0]?.execute({ add: id });
  await nodes.sleep(200);
  const at = groups.findIndex(({ isLeader }) => isLeader);
  await groups[at]?.execute({ add: "c" });
  await nodes.sleep(20);
  for (const name of NAMES) nodes.kill(name);
  const group = await start(at, list(bad));
  await nodes.sleep(1_000);
  return { group, name: NAMES[at] as string };
}

async function backUp(group: List): Promise<Uint8Array[]> {
  const bytes: Uint8Array[] = [];
  for await (const chunk of group.export()) bytes.push(chunk);
  return bytes;
}

scenario("a backup of a restarted survivor has what is known to be committed, and reports the rest", async (nodes) => {
  const from = await backUp((await survivor(nodes)).group);
  const warning = nodes.log.find(({ message }) => message.startsWith("the backup omits"));
  deepEqual([warning?.fields["position"], warning?.fields["entriesLeftOut"]], [2, 1]);
  const network = await nodes.start("dan", { network: "other", bootstrap: [], hasUnseenHistory: true });
  const restored = network.groups.join("list", { expect: 1, machine: list(), from });
  deepEqual((await restored.query("all")).result, ["a", "b"]);
});

scenario("backup and recovery fail if this build throws for a command that was applied", async (nodes) => {
  const { group } = await survivor(nodes, "b");
  const refusal = { code: "machine-failed", message: /`add` at position 2 succeeded in an earlier build, but throws/ };
  await rejects(backUp(group), refusal);
  await rejects(group.recover({ acceptDataLoss: true, force: true }), refusal);
});

scenario("recovery reports a command that throws and may have been acknowledged", async (nodes) => {
  const { group, name } = await survivor(nodes, "c");
  await group.recover({ acceptDataLoss: true, force: true });
  deepEqual((await group.query("all")).result, ["a", "b"]);
  const network = nodes.network(name);
  ok(network.status().problems.some(({ code }) => code === "command-in-doubt"));
  const groups = network.inspect().groups as { commandsInDoubt: { input: unknown }[] }[];
  const inputs = groups[0]?.commandsInDoubt.map(({ input }) => input);
  deepEqual(inputs, ["c"]);
});

scenario("an observer loses its lock as soon as it sees that the group has formed again without it", async (nodes) => {
  const Locks = defineLocks("locks");
  const startVoters = async () => {
    const groups = [];
    // The voters would wait for the observer if its address were in their `bootstrap`.
    const options = { bootstrap: "10.0.0.1:7000" };
    for (const name of NAMES) groups.push((await nodes.start(name, options)).collections.join("jobs", { expect: 3 }));
    await Promise.all(groups.map((group) => group.when.online()));
    return groups;
  };
  await startVoters();
  const observer = (await nodes.start("observer")).collections.join("jobs", { leadership: "observer" });
  const lease = await observer.collection(Locks).acquire("job", { leaseMs: 60_000 });
  for (const name of NAMES) nodes.kill(name);
  nodes.invariants.onExtinct();
  nodes.cut(["observer"], NAMES);
  const [voter] = await startVoters();
  await voter?.collection(Locks).acquire("job");
  nodes.heal();
  await nodes.within(
    20_000,
    nodes.until(() => !lease.isHeld),
  );
  const hasJoined = nodes.log.some(({ node, message }) => node === "observer" && message === "a store was quarantined");
  equal(hasJoined, false, "the lock ends before the observer joins the new group");
});

// A follower has acknowledged a write, and the leader does not know yet that it is committed.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap } from "../../../src/collections/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";

const Orders = defineMap<string, string>("orders");
const Locks = defineLocks("locks");
/** The leader keeps its term for longer than an export waits. */
const TUNING = { electionTimeoutMs: 3_000 };

interface Pod {
  readonly name: string;
  readonly disk: SimDisk;
  readonly group: CollectionGroup;
}
type Trio = Readonly<Record<"leader" | "writer" | "third", Pod>>;

async function start(nodes: Nodes, name: string, disk: SimDisk): Promise<Pod> {
  const network = await nodes.start(name, { disk });
  return { name, disk, group: network.collections.join("shop", { expect: 3, tuning: TUNING }) };
}

async function startTrio(nodes: Nodes): Promise<Trio> {
  const pods: Pod[] = [];
  for (const name of ["ada", "bob", "cyd"])
    pods.push(await start(nodes, name, new SimDisk(name, nodes.world.random.fork(name))));
  for (const { group } of pods) await group.collection(Orders).set("a", "open", { timeoutMs: 30_000 });
  await nodes.sleep(2_000);
  const [leader, writer, third] = pods.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader));
  return { leader, writer, third } as Trio;
}

/** Completes a call on the writer, whose reply to the leader is held back until `heal`. The third voter does not get the entry. */
async function behindLeader<T>(nodes: Nodes, { leader, writer, third }: Trio, call: () => Promise<T>): Promise<T> {
  const { position, logEnd } = leader.group;
  nodes.cut([third.name], [leader.name, writer.name]);
  nodes.slownessUs = 5_000;
  const result = call();
  while (leader.group.logEnd.index === logEnd.index) await nodes.sleep(1);
  nodes.deafen([leader.name], [writer.name]);
  await nodes.within(500, result, "the follower's call");
  nodes.slownessUs = 0;
  equal(leader.group.position, position);
  return result;
}

async function payBehindLeader(nodes: Nodes): Promise<Trio> {
  const trio = await startTrio(nodes);
  await behindLeader(nodes, trio, () => trio.writer.group.collection(Orders).set("a", "paid"));
  return trio;
}

async function backUp({ group }: Pod, signal?: AbortSignal): Promise<Uint8Array[]> {
  const bytes: Uint8Array[] = [];
  for await (const chunk of group.export({ signal })) bytes.push(chunk);
  return bytes;
}

async function orderIn(nodes: Nodes, from: Uint8Array[]): Promise<string | undefined> {
  const network = await nodes.start("dan", { network: "other", bootstrap: [], hasUnseenHistory: true });
  return currentOrder({ group: network.collections.join("shop", { expect: 1, from }) });
}

async function currentOrder({ group }: Pick<Pod, "group">): Promise<string | undefined> {
  await group.sync({ timeoutMs: 60_000 });
  return group.collection(Orders).get("a");
}

const entriesLeftOut = ({ log }: Nodes): unknown[] =>
  log.filter(({ message }) => message.startsWith("the backup")).map(({ fields }) => fields["entriesLeftOut"]);

function healSoon(nodes: Nodes): void {
  void nodes.sleep(300).then(() => nodes.heal());
}

scenario("an export on the leader waits for a write that a follower has acknowledged", async (nodes) => {
  const { leader } = await payBehindLeader(nodes);
  healSoon(nodes);
  equal(await orderIn(nodes, await backUp(leader)), "paid");
  deepEqual(entriesLeftOut(nodes), []);
});

scenario("an export whose wait fails still completes, and reports what it left out", async (nodes) => {
  const { leader } = await payBehindLeader(nodes);
  const from = await nodes.within(2_500, backUp(leader));
  deepEqual(entriesLeftOut(nodes), [1]);
  equal(await orderIn(nodes, from), "open");
});

scenario("an export on a partitioned follower warns, although its own log has no later entry", async (nodes) => {
  const { third } = await payBehindLeader(nodes);
  await nodes.within(2_500, backUp(third));
  deepEqual(entriesLeftOut(nodes), [0]);
});

scenario("an export warns on a follower that has long lost its leader, too", async (nodes) => {
  const { third } = await payBehindLeader(nodes);
  await nodes.sleep(10_000);
  await nodes.within(2_500, backUp(third));
  deepEqual([third.group.leader, entriesLeftOut(nodes)], [undefined, [0]]);
});

scenario("a signal ends the wait of an export", async (nodes) => {
  const { leader } = await payBehindLeader(nodes);
  const controller = new AbortController();
  void nodes.sleep(50).then(() => controller.abort(new Error("enough")));
  await rejects(nodes.within(100, backUp(leader, controller.signal)), /enough/);
});

scenario("`sync` and a transaction without writes see the write on the leader, unlike `get`", async (nodes) => {
  const { leader } = await payBehindLeader(nodes);
  const orders = leader.group.collection(Orders);
  equal(orders.get("a"), "open");
  healSoon(nodes);
  const read = leader.group.transaction(() => orders.get("a"));
  deepEqual([await currentOrder(leader), (await read).result], ["paid", "paid"]);
});

scenario("the leader does not grant a lock that a follower has just acquired", async (nodes) => {
  const trio = await startTrio(nodes);
  const first = await behindLeader(nodes, trio, () => trio.writer.group.collection(Locks).acquire("k"));
  const locks = trio.leader.group.collection(Locks);
  healSoon(nodes);
  equal(await locks.tryAcquire("k"), undefined);
  await first.release();
  ok((await locks.acquire("k")).token > first.token);
});

scenario("a transfer to the voter that lacks the write keeps it", async (nodes) => {
  const { leader, third } = await payBehindLeader(nodes);
  const transfer = leader.group.transferLeadership(nodes.network(third.name).peerId);
  healSoon(nodes);
  await transfer;
  equal(await currentOrder(third), "paid");
});

scenario("the write survives if all members close together, and its author stays away", async (nodes) => {
  const { leader, writer, third } = await payBehindLeader(nodes);
  await Promise.all([leader, writer, third].map(({ name }) => nodes.network(name).close()));
  nodes.heal();
  await start(nodes, leader.name, leader.disk);
  equal(await currentOrder(await start(nodes, third.name, third.disk)), "paid");
});

scenario("a recovery on the leader keeps the write", async (nodes) => {
  const { leader, writer, third } = await payBehindLeader(nodes);
  for (const { name } of [writer, third]) nodes.kill(name, { silent: true });
  await leader.group.recover({ acceptDataLoss: true, force: true });
  equal(await currentOrder(leader), "paid");
});

for (const when of ["immediately", "late"]) {
  scenario(
    `the write survives a rollback of its author's store, if the previous leader connects ${when}`,
    async (nodes) => {
      const trio = await startTrio(nodes);
      const { leader, writer, third } = trio;
      const copy = writer.disk.copy();
      const member = nodes.invariants.presentOf(nodes.network(writer.name).peerId, writer.group.id)?.member;
      ok(member !== undefined);
      await behindLeader(nodes, trio, () => writer.group.collection(Orders).set("a", "paid"));
      nodes.kill(writer.name);
      writer.disk.crash();
      writer.disk.putBack(copy);
      nodes.invariants.excuseRollback(member);
      await nodes.sleep(15_000);
      equal(leader.group.isLeader, false);
      // The two voters that lack the write reach each other, but only one of them reaches the previous leader.
      nodes.heal();
      nodes.cut([third.name], [leader.name]);
      if (when === "late") {
        nodes.cut([writer.name], [leader.name]);
        void nodes.sleep(2_500).then(() => {
          nodes.heal();
          nodes.cut([third.name], [leader.name]);
        });
      }
      equal(await currentOrder(await start(nodes, writer.name, writer.disk)), "paid");
    },
  );
}

for (const who of ["writer", "third"] as const) {
  scenario(`the ${who} has the write once it is online after a restart`, async (nodes) => {
    const trio = await payBehindLeader(nodes);
    const { name, disk } = trio[who];
    for (const pod of [trio.writer, trio.third]) nodes.kill(pod.name);
    nodes.heal();
    nodes.slownessUs = 5_000;
    const { group } = await start(nodes, name, disk);
    await group.when.online();
    equal(group.collection(Orders).get("a"), "paid");
  });
}

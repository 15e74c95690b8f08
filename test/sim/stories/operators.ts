import { equal } from "node:assert/strict";
import type { Group } from "../../../src/groups/index.ts";
import type { SimNode } from "../../../src/sim/simulate.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

/** What a deploy does to a member. The process ends in order or is killed, and comes back with its disk or without. */
interface Deploy {
  readonly storage: "file" | "memory";
  readonly keepDisk: boolean;
  readonly mayKill: boolean;
}

/** By default a dead voter with a disk is replaced after half a minute. */
const REMOVE_DEAD_AFTER_MS = 4_000;

/** One pod, container or unit: a node that joins the group at each start. */
class Pod {
  readonly node: SimNode;
  readonly #storage: Deploy["storage"];
  readonly #expect: number;
  group: Group<typeof Counter>;

  constructor(node: SimNode, storage: Deploy["storage"], expect = 3) {
    this.node = node;
    this.#storage = storage;
    this.#expect = expect;
    this.group = this.#join();
  }

  async replace(sim: StorySim, { keepDisk, mayKill }: Deploy): Promise<void> {
    if (mayKill && sim.random() < 0.5) this.node.crash();
    else if (isUp(this.node)) await this.node.network.close();
    await this.node.restart({ keepDisk });
    this.group = this.#join();
  }

  #join(): Group<typeof Counter> {
    const tuning = { removeDeadAfterMs: REMOVE_DEAD_AFTER_MS };
    const options = { machine: Counter, expect: this.#expect, storage: this.#storage, tuning };
    return this.node.network.groups.join("counter", options);
  }
}

function isUp(node: SimNode): boolean {
  try {
    return node.network !== undefined;
  } catch {
    return false;
  }
}

/** Replaces one member after the other, twice. The script knows nothing but `ready`, and goes on once the last member is ready. */
async function deployTwice(sim: StorySim, deploy: Deploy, names = ["ada", "bob", "cyd"]): Promise<void> {
  const pods = await startPods(sim, names, deploy.storage, names.length);
  await underLoad(sim, pods, async () => {
    for (let round = 0; round < 2; round++) {
      for (const pod of pods) {
        await pod.replace(sim, deploy);
        await survived(isReady(sim, pod));
      }
    }
  });
}

/** Starts new pods at other addresses before the old ones end. The old ones never come back. */
async function surge(sim: StorySim, storage: Deploy["storage"], names = ["ada", "bob", "cyd"]): Promise<void> {
  const pods = await startPods(sim, names, storage, names.length);
  await underLoad(sim, pods, async () => {
    for (const name of ["dan", "eve", "fay"]) {
      const [next] = await startPods(sim, [name], storage, names.length);
      if (next !== undefined) pods.push(next);
      await pods.shift()?.node.network.close();
    }
  });
}

async function startPods(
  sim: StorySim,
  names: readonly string[],
  storage: Deploy["storage"],
  expect = 3,
): Promise<Pod[]> {
  const pods: Pod[] = [];
  for (const name of names) pods.push(new Pod(await sim.node(name), storage, expect));
  for (const pod of pods) await survived(isReady(sim, pod));
  return pods;
}

const isReady = (sim: StorySim, { node }: Pod): Promise<void> =>
  sim.until(() => node.network.status().ready, { withinMs: 60_000 });

/** Sends commands during the whole deploy. Each must succeed within ten seconds, and none may be lost. */
async function underLoad(sim: StorySim, pods: readonly Pod[], deploy: () => Promise<void>): Promise<void> {
  const client = await sim.node("client");
  const orders = client.network.groups.join("counter", { machine: Counter, leadership: "observer" });
  let sum = 0;
  let isOver = false;
  const load = (async () => {
    while (!isOver) {
      await orders.execute({ add: 1 }, { timeoutMs: 10_000 });
      sum++;
      await sim.sleep(20 + sim.random() * 20);
    }
  })();
  const steps = deploy();
  await survived(Promise.race([steps, load]).then(() => steps));
  isOver = true;
  await survived(load);
  for (const { group } of pods) equal((await group.query("value", { timeoutMs: 10_000 })).result, sum);
}

/** Reports a failure as a violation: a usual step of an operator stopped a group that was well. */
async function survived(work: Promise<unknown>): Promise<void> {
  try {
    await work;
  } catch (cause) {
    throw new RunViolation("survives-operators", cause instanceof Error ? cause.message : String(cause), cause);
  }
}

const deploys: readonly (readonly [what: string, deploy: Deploy])[] = [
  ["restarts a group in memory", { storage: "memory", keepDisk: true, mayKill: false }],
  ["kills members of a group in memory", { storage: "memory", keepDisk: false, mayKill: true }],
  ["restarts or kills members with their disks", { storage: "file", keepDisk: true, mayKill: true }],
  ["replaces machines, with empty disks", { storage: "file", keepDisk: false, mayKill: true }],
];
for (const [what, deploy] of deploys) {
  story(`a deploy that knows only ready ${what}, and nothing is lost`, (sim) => deployTwice(sim, deploy));
}
for (const storage of ["memory", "file"] as const) {
  const where = storage === "memory" ? "in memory" : "on disk";
  story(`a deploy that starts new machines before it stops the old ones keeps a group ${where}`, (sim) => {
    return surge(sim, storage);
  });
}
const SLOW = { faults: { delayMs: [50, 100] } } as const;
story(
  "a single member in memory is replaced by one that starts before it ends, however long messages take",
  (sim) => surge(sim, "memory", ["ada"]),
  SLOW,
);
story(
  "a deploy that knows only ready restarts two members in memory, however long messages take",
  (sim) => deployTwice(sim, { storage: "memory", keepDisk: true, mayKill: false }, ["ada", "bob"]),
  SLOW,
);

story(
  "a group that grows from three voters to five survives two crashes once the new members are ready",
  async (sim) => {
    const old = await startPods(sim, ["ada", "bob", "cyd"], "file");
    await old[0]?.group.execute({ add: 1 });
    // The leader promotes the lower id first. That node joins last, so it is the fourth voter, and must not be ready until there is a fifth.
    const nodes = [await sim.node("dan"), await sim.node("eve")];
    nodes.sort((a, b) => (a.network.peerId < b.network.peerId ? 1 : -1));
    const [first, second] = nodes as [SimNode, SimNode];
    const spare = new Pod(first, "file");
    await survived(isReady(sim, spare));
    // The second node waits for a vote only if the first one can already be promoted, which takes a second (`promoteAfterMs`).
    await sim.sleep(1_500);
    const newcomer = new Pod(second, "file");
    await survived(isReady(sim, newcomer));
    const added = [spare, newcomer];
    const leader = old.find(({ group }) => group.isLeader) as Pod;
    const follower = old.find((pod) => pod !== leader) as Pod;
    for (const { node } of [leader, follower]) node.crash();
    for (const { group } of added) await survived(group.execute({ add: 1 }, { timeoutMs: 20_000 }));
    for (const { group } of added) equal((await group.query("value")).result, 3);
  },
  SLOW,
);

story("a machine with a voter and a spare is replaced, and the vote does not go to the dead spare", async (sim) => {
  const pods = await startPods(sim, ["ada", "bob", "cyd", "dan"], "memory");
  await sim.sleep(2_000);
  const isVoter = ({ node, group }: Pod): boolean =>
    group.members.some(({ id, role }) => id === node.network.peerId && role === "voter");
  const spare = pods.find((pod) => !isVoter(pod));
  const voter = pods.find((pod) => isVoter(pod) && !pod.group.isLeader);
  // Both machines lose their power, so their links look alive for some seconds.
  spare?.node.pause();
  voter?.node.pause();
  new Pod(await sim.node("eve"), "memory");
  await sim.sleep(5_000);
  for (const pod of pods) {
    if (pod !== spare && pod !== voter) await survived(pod.group.execute({ add: 1 }, { timeoutMs: 15_000 }));
  }
});

story("a single voter stays available when the learner that is next to be promoted is unresponsive", async (sim) => {
  const [voter] = (await startPods(sim, ["ada"], "file", 1)) as [Pod];
  await voter.group.execute({ add: 1 });
  // The group grows only when it has two learners, and the leader promotes the lower id first.
  const nodes = [await sim.node("bob"), await sim.node("cyd")];
  nodes.sort((a, b) => (a.network.peerId < b.network.peerId ? -1 : 1));
  const [first, second] = nodes as [SimNode, SimNode];
  await survived(isReady(sim, new Pod(first, "file", 1)));
  // The connection to a paused node stays open for several seconds. If that node became the second voter, the group would lose its quorum.
  first.pause();
  new Pod(second, "file", 1);
  await sim.sleep(3_000);
  await survived(voter.group.execute({ add: 1 }, { timeoutMs: 10_000 }));
});

story(
  "two clusters with the same name that meet by mistake keep their own data, even after a rolling restart",
  async (sim) => {
    sim.allowRivals();
    // The address of a node follows from the order of the starts.
    const places = [1, 2, 3, 4, 5, 6].map((place) => `10.0.0.${place}:7000`);
    const clusters: Pod[][] = [];
    for (const from of [0, 3]) {
      const bootstrap = places.slice(from, from + 3);
      const pods: Pod[] = [];
      for (const address of bootstrap) pods.push(new Pod(await sim.node(`pod at ${address}`, { bootstrap }), "memory"));
      for (const pod of pods) await survived(isReady(sim, pod));
      await pods[0]?.group.execute({ add: from + 1 });
      clusters.push(pods);
    }
    const newcomer = new Pod(await sim.node("newcomer", { bootstrap: [places[0], places[3]] as string[] }), "memory");
    await sim.sleep(3_000);
    // The newcomer's addresses do not say which cluster is meant.
    await survived(Promise.resolve(newcomer.group.state).then((state) => equal(state, "joining")));
    for (const pods of clusters) {
      for (const pod of pods) {
        await pod.replace(sim, { storage: "memory", keepDisk: false, mayKill: false });
        await survived(isReady(sim, pod));
      }
    }
    for (const [i, pods] of clusters.entries()) {
      for (const { group } of pods) {
        const kept = group.query("value", { timeoutMs: 10_000 }).then(({ result }) => equal(result, 3 * i + 1));
        await survived(kept);
      }
    }
  },
);

story("an in-memory group that has lost its quorum forms again, empty, after a rolling restart", async (sim) => {
  const pods = await startPods(sim, ["ada", "bob", "cyd"], "memory");
  await pods[0]?.group.execute({ add: 1 });
  // The group survives the loss of one member, but not of two at once.
  const last = pods[Math.floor(sim.random() * pods.length)] as Pod;
  const lost = pods.filter((pod) => pod !== last);
  for (const { node } of lost) node.crash();
  for (const pod of lost) await pod.replace(sim, { storage: "memory", keepDisk: false, mayKill: false });
  await sim.sleep(20_000);
  equal(last.group.state, "no-quorum", "it has a copy, and waits for its operator");
  // The last voter ends now.
  sim.allowNewBeginning();
  for (const pod of [last, ...lost]) {
    await pod.replace(sim, { storage: "memory", keepDisk: false, mayKill: false });
    await sim.sleep(3_000);
  }
  for (const pod of pods) await survived(isReady(sim, pod));
  await survived(last.group.execute({ add: 2 }).then(({ result }) => equal(result, 2)));
});

story("in-memory learners form no new group during a partition, because the voters may still be alive", async (sim) => {
  const nodes: SimNode[] = [];
  for (const name of ["ada", "bob", "cyd", "dan", "eve", "fay"]) nodes.push(await sim.node(name));
  const options = { machine: Counter, expect: 3, maxVoters: 3, storage: "memory" } as const;
  const groups = nodes.map(({ network }) => network.groups.join("counter", options));
  await sim.until(() => groups.every(({ state }) => state === "online"), { withinMs: 60_000 });
  await groups[0]?.execute({ add: 1 });
  const voters = groups[0]?.members.filter(({ role }) => role === "voter").map(({ id }) => id) ?? [];
  const isVoter = ({ network }: SimNode): boolean => voters.includes(network.peerId);
  const spares = nodes.filter((node) => !isVoter(node));
  sim.cut(nodes.filter(isVoter), spares);
  // Twice the time after which a silent voter counts as dead.
  await sim.sleep(60_000);
  sim.heal();
  await sim.until(() => groups.every(({ state }) => state === "online"), { withinMs: 60_000 });
  for (const group of groups) equal((await group.query("value", { timeoutMs: 10_000 })).result, 1);
  equal((await groups[5]?.execute({ add: 1 }))?.result, 2);
});

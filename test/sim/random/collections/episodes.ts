import { MosaikError } from "../../../../src/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { NetworkFault } from "../../../../src/sim/network-faults.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { GROUP_EPISODES } from "../nodes/episodes.ts";
import { comes, operate, seize } from "../nodes/operators.ts";
import type { Episode, GroupEpisodeContext } from "../nodes/scene.ts";
import { type Client, type CollectionsRunContext, isAlive, pause } from "./client.ts";
import { LEASE_MS, type LockUsage } from "./locks.ts";
import { OBSERVER } from "./plan.ts";

/** What an episode may use in a collections run. */
export interface CollectionsEpisodeContext extends GroupEpisodeContext {
  readonly context: CollectionsRunContext;
  readonly locks: LockUsage;
  /** Runs a program with a new client on this node. Resolves when the program or its process ends. */
  runOn(node: SimulatedNode, program: (client: Client) => Promise<void>): Promise<void>;
}

type CollectionsEpisode = Episode<CollectionsEpisodeContext>;
export type CollectionsEpisodes = Readonly<Partial<Record<FaultKind, CollectionsEpisode>>>;

const Rows = defineMap<number, number>("rows");

/** Blocks all traffic to the node, and unless `isOneWay` also all traffic from it. @returns a function that ends the fault */
export function isolate(
  { simulation }: Pick<GroupEpisodeContext, "simulation">,
  { address }: SimulatedNode,
  isOneWay = false,
): () => void {
  const fault: NetworkFault = {
    kind: isOneWay ? "cut-one-way" : "cut",
    concerns: (from, to) => to === address || (!isOneWay && from === address),
    isBlocking: true,
  };
  simulation.networkFaults.begin(fault);
  return () => simulation.networkFaults.end(fault);
}

/**
 * One member is cut off and stays up, while all others are down for some seconds. Its clock counts the outage and theirs do not, so it returns with
 * a later group time. At that moment a follower that holds a lock may be cut off.
 */
const majorityRestart: CollectionsEpisode = (scene) =>
  operate(scene, "majority-restart", async () => {
    const { simulation, random, locks } = scene;
    const { nodes } = simulation;
    await seize(scene, nodes);
    const survivor = random.pick(nodes);
    const majority = nodes.filter((node) => node !== survivor);
    const reconnect = isolate(scene, survivor);
    for (const node of majority) node.crash();
    await simulation.sleep(random.between(2_000, 10_000));
    for (const node of majority) {
      await node.restart();
      scene.onRestarted(node);
    }
    await comes(scene, 5_000, () => majority.every(scene.isOnline));
    const holder = majority.find((node) => !scene.groupOf(node).isLeader) as SimulatedNode;
    let isWanted = true;
    for (const node of [holder, ...majority.filter((other) => other !== holder)]) {
      void scene.runOn(node, (client) => locks.hold(client, "outage", () => isWanted));
      await simulation.sleep(random.between(200, 1_200));
    }
    reconnect();
    if (random.chance(1, 2)) {
      const reconnectHolder = isolate(scene, holder);
      await simulation.sleep(LEASE_MS);
      reconnectHolder();
    }
    isWanted = false;
    for (const node of nodes) scene.release(node);
  });

/**
 * A follower asks for a lock and gets no answer. It stays away until its lease has lapsed, and then its link flaps. The others compact their logs
 * meanwhile, so it learns what happened from snapshots.
 */
const flapping: CollectionsEpisode = async (scene) => {
  const { simulation, random, locks } = scene;
  // The node needs a session, or it could not send a command without hearing from the leader.
  await simulation.sleep(1_000);
  const node = random.pick(simulation.nodes.filter((one) => !scene.groupOf(one).isLeader));
  const others = simulation.nodes.filter((other) => other !== node);
  await seize(scene, [node]);
  const { restores } = simulation.invariants.snapshots;
  let isWanted = true;
  const hold = (on: SimulatedNode, key: string): void =>
    void scene.runOn(on, (client) => locks.hold(client, key, () => isWanted));
  /** The node can still send for a moment. The reset drops what the others sent meanwhile. */
  const goDown = async (ms: number): Promise<void> => {
    const endDeafness = isolate(scene, node, true);
    await simulation.sleep(20);
    const reconnect = isolate(scene, node);
    endDeafness();
    await simulation.sleep(ms);
    for (const other of others) simulation.breakConnections("reset", node, other);
    reconnect();
  };
  // Other clients may be waiting for this node's locks, so one client keeps the log growing.
  void scene.runOn(random.pick(others), async (client) => {
    while (isWanted) {
      await client.call("set", (options) => client.group.collection(Rows).set(0, 0, options));
      await pause(client.home, 50);
    }
  });
  hold(node, "flap");
  void simulation.sleep(20).then(() => hold(random.pick(others), "flap"));
  await goDown(LEASE_MS + random.between(200, 1_500));
  for (let flaps = random.between(1, 3); flaps > 0; flaps--) {
    await comes(scene, 3_000, () => scene.groupOf(node).leader !== undefined, 1);
    hold(node, `flap ${flaps}`);
    await simulation.sleep(random.between(0, 3));
    await goDown(random.between(300, 1_200));
  }
  const position = Math.max(...others.map((other) => scene.groupOf(other).position));
  await comes(scene, 10_000, () => scene.groupOf(node).position >= position);
  await simulation.sleep(500);
  isWanted = false;
  simulation.faults.count("flapping", simulation.invariants.snapshots.restores - restores);
  scene.release(node);
};

const Ballast = defineMap<number, string>("ballast");
const BALLAST_SIZES = [32_768, 4_096, 512, 1];
const TOUCHES = 8;

/** A client fills the group up to `maxBytes`, and gives entries a TTL. A member restarts or is replaced while the group is full. */
const fullGroup: CollectionsEpisode = async (scene) => {
  const { simulation, random, context } = scene;
  const node = scene.anybodyOnline();
  if (node === undefined) return;
  context.mayBeFull = true;
  await scene.runOn(node, async (client) => {
    const ballast = client.group.collection(Ballast);
    let key = 0;
    for (const size of BALLAST_SIZES) {
      for (;;) {
        const written = await client.call("set", (options) => ballast.set(key, "x".repeat(size), options));
        if (written.type === "ok") key++;
        else if (MosaikError.is(written.error, "group-full")) break;
        else return;
      }
      simulation.faults.count("full-group");
    }
    for (let touched = 0; touched < Math.min(key, TOUCHES); touched++) {
      const result = await client.call("touch", (options) => ballast.touch(touched, { ...options, ttlMs: 36_000_000 }));
      if (result.type !== "ok" && MosaikError.is(result.error, "group-full"))
        throw new RunViolation("full-group", `touch failed on ${node.name}: ${result.error}`);
    }
  });
  await GROUP_EPISODES[random.pick(["crash", "lost-store"] as const)]?.(scene);
  await simulation.sleep(random.between(100, 1_000));
  await emptyBallast(scene);
};

async function emptyBallast(scene: CollectionsEpisodeContext): Promise<void> {
  let isEmpty = false;
  while (!isEmpty) {
    await scene.simulation.sleep(100);
    const node = scene.anybodyOnline();
    if (node === undefined) continue;
    await scene.runOn(node, async (client) => {
      const cleared = await client.call("clear", (options) => client.group.collection(Ballast).clear(options));
      if (cleared.type !== "ok" && MosaikError.is(cleared.error, "group-full"))
        throw new RunViolation("full-group", `clear failed on ${node.name}: ${cleared.error}`);
      isEmpty = cleared.type === "ok";
    });
  }
}

const Photos = defineMap<number, string>("photos");
/** A slow link keeps the import small, and so the run cheap. It takes two leases. */
const IMPORT = { bytesPerSecond: 20_000, photos: 20, photoBytes: 10_000 } as const;

/**
 * An observer holds a lock, and falls behind during an import, so only the voters can confirm its renewals. It may then be unable to send for about a
 * lease, while their answers are still in flight, and a different member waits for the lock.
 */
const slowImport: CollectionsEpisode = async (scene) => {
  const { simulation, random, locks } = scene;
  const node = simulation.nodes.find(({ name }) => name === OBSERVER);
  if (node === undefined) return;
  await seize(scene, [node]);
  const others = simulation.nodes.filter((one) => one !== node);
  const other = random.pick(others);
  const { links } = simulation;
  const slow = { delayUs: random.pick([0, 1_000_000]), bytesPerSecond: IMPORT.bytesPerSecond };
  const mute: NetworkFault = { kind: "cut-one-way", concerns: (from) => from === node.address, isBlocking: true };
  await scene.runOn(node, (client) =>
    locks.withLock(client, { key: "photos", waits: true }, async (lease) => {
      void scene.runOn(other, (rival) =>
        locks.withLock(rival, { key: "photos", waits: true }, () => pause(rival.home, 1_000)),
      );
      for (const { name } of others) links.set(name, OBSERVER, slow);
      let position = 0;
      await scene.runOn(other, async (importer) => {
        const photos = Array.from({ length: IMPORT.photos }, (_, key) => [key, "x".repeat(IMPORT.photoBytes)] as const);
        await importer.call("setMany", (options) => importer.group.collection(Photos).setMany(photos, options));
        ({ position } = importer.group);
      });
      await simulation.sleep(random.between(LEASE_MS, 1.5 * LEASE_MS));
      if (lease.isHeld && client.group.position < position) simulation.faults.count("import");
      if (random.chance(2, 3)) simulation.networkFaults.begin(mute);
      await simulation.sleep(random.between(LEASE_MS / 2, 1.5 * LEASE_MS));
      simulation.networkFaults.end(mute);
      await simulation.sleep(random.between(0, LEASE_MS));
    }),
  );
  simulation.networkFaults.end(mute);
  for (const { name } of others) links.set(name, OBSERVER, links.defaultOf?.(name, OBSERVER) ?? { delayUs: 0 });
  scene.release(node);
};

/** More concurrent writes than a member may have in flight. */
const WRITERS = 4_120;
/** A slow link keeps the member saturated with few writes per second, which keeps the run cheap. */
const SLOW_LINK = { fromUs: 400_000, toUs: 400_000 };
/** The product's default. The writes in flight on a link that turns slow can take 4 s, and must arrive within half a lease. */
const SATURATED_LEASE_MS = 15_000;

/** A follower writes as fast as it can for longer than a lease lasts, and must keep its lock. No other fault may be active. */
export const saturation: CollectionsEpisode = async (scene) => {
  const { simulation, random, locks } = scene;
  // A non-voter fetches the log piece by piece, so on this link it could not keep up with the frequent compactions even without load.
  const isVotingFollower = (node: SimulatedNode): boolean => {
    const { isLeader, members } = scene.groupOf(node);
    return !isLeader && members.some(({ id, role }) => id === node.peerId && role === "voter");
  };
  const node = random.pick(simulation.nodes.filter(isVotingFollower));
  const concerns = (from: string, to: string): boolean => from === node.address || to === node.address;
  const slowLink: NetworkFault = { kind: "delay", concerns, delay: SLOW_LINK };
  await scene.runOn(node, (client) =>
    locks.withLock(client, { key: "import", waits: true, leaseMs: SATURATED_LEASE_MS }, async (lease) => {
      const rows = client.group.collection(Rows);
      let isWriting = true;
      const backOff = (error: unknown): Promise<void> => {
        if (!MosaikError.is(error, "overloaded")) throw error;
        simulation.faults.count("saturation");
        // Short, uneven pauses refill a free slot before another call can take it.
        return pause(client.home, client.random.between(1, 40));
      };
      // In a busy run, the writes of all members exceed what the link delivers, and this one falls behind until it recovers.
      const patient = { timeoutMs: 2 * SATURATED_LEASE_MS };
      const write = async (): Promise<void> => {
        while (isWriting && isAlive(client.home)) await rows.set(0, 0, patient).catch(backOff);
      };
      simulation.networkFaults.begin(slowLink);
      const writing = Promise.all(Array.from({ length: WRITERS }, write));
      await Promise.race([writing, simulation.sleep(SATURATED_LEASE_MS)]);
      if (!lease.isHeld) throw new RunViolation("keeps-locks", `${node.name} lost its lock while it was saturated`);
      isWriting = false;
      simulation.networkFaults.end(slowLink);
      await writing;
    }),
  );
};

/** Faults that aim at locks, TTLs and limits. */
export const COLLECTIONS_EPISODES: CollectionsEpisodes = {
  "majority-restart": majorityRestart,
  flapping,
  "full-group": fullGroup,
  import: slowImport,
};

import type { CollectionsMachine, CollectionsState } from "../../../../src/collections/state/index.ts";
import { LIMITS, type SeededRandom, SimulationError } from "../../../../src/env/index.ts";
import { type OpenOptions, type RoleOptions, THIS_CODE } from "../../../../src/groups/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { DRIFT_PPM_MAX } from "../../../../src/sim/time-invariants.ts";
import { type Build, CURRENT } from "../../../compat/builds/builds.ts";
import { putBackup } from "../../disks/backups.ts";
import type { CollectionsInvariantName, JobInvariantName } from "../../invariants/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { GroupMembers } from "../nodes/cast.ts";
import { DISK_EPISODES } from "../nodes/disk-episodes.ts";
import { GROUP_EPISODES } from "../nodes/episodes.ts";
import { comes, OPERATOR_EPISODES } from "../nodes/operators.ts";
import type { GroupEpisodeContext } from "../nodes/scene.ts";
import { WORKLOAD_GROUP } from "../nodes/workload.ts";
import { Client, type CollectionsRunContext, type Home, isAlive } from "./client.ts";
import {
  COLLECTIONS_EPISODES,
  type CollectionsEpisodeContext,
  type CollectionsEpisodes,
  saturation,
} from "./episodes.ts";
import { LockUsage } from "./locks.ts";
import type { CollectionsPlan } from "./plan.ts";
import { failIfEnded } from "./setup.ts";

const EPISODES_AT_ONCE = 2;
const FORM_MS = 30_000;
export const HEAL_MS = 60_000;
/** Calls that were under way before the heal have ended by then. */
const RECOVER_MS = 3_500;
/** A node needs so long to notice that a link is half open. */
const HALF_OPEN_MS = LIMITS.keepAliveTimeoutMs + LIMITS.keepAliveIntervalMs;
/** Due entries must be gone, and readers must have caught up, within this time. */
const SETTLE_MS = 10_000;
const COMPARE_EVERY_MS = 4_000;
/** In a group with members of a release, each version leads for this long before the faults start. */
const LEAD_MS = 1_500;

/** The members of one group of collections, the clients on them, and the faults that they suffer. */
export class Members {
  readonly context: CollectionsRunContext;
  readonly cast: GroupMembers;
  readonly locks = new LockUsage();
  readonly #plan: CollectionsPlan;
  readonly #random: SeededRandom;
  readonly #startPrograms: (home: Home) => void;
  readonly #joiners: string[];
  readonly #homes = new Map<SimulatedNode, Home>();
  #clients: Client[] = [];
  #clientIds = 0;
  #stores = 0;

  /**
   * @param startPrograms - called for each process that starts after `form`
   * @param release - the code of some members
   */
  constructor(
    context: CollectionsRunContext,
    plan: CollectionsPlan,
    random: SeededRandom,
    startPrograms: (home: Home) => void,
    release?: Build,
  ) {
    this.context = context;
    this.cast = new GroupMembers(context.simulation, plan.founders.length, new Set(plan.observers));
    this.#plan = plan;
    this.#random = random;
    this.#startPrograms = startPrograms;
    this.#joiners = [...plan.joiners];
    const turns = context.simulation.random.fork("turns").chance(1, 2) && { snapshotTurnBytesMin: 0 };
    context.simulation.groupCode = { ...THIS_CODE, compareEveryMs: COMPARE_EVERY_MS, ...turns };
    if (release !== undefined) this.#mixWith(release);
  }

  /** One initial member always runs each version. The others pick one at each start, so they are upgraded and rolled back. */
  #mixWith(release: Build): void {
    const { simulation } = this.context;
    const random = simulation.random.fork("builds");
    const fixed = random.chance(1, 2) ? [CURRENT, release] : [release, CURRENT];
    simulation.creatorOf = (node) => {
      const build = fixed[this.#plan.founders.indexOf(node.name)] ?? random.pick(fixed);
      simulation.trace.add(node.name, `runs ${build.version}`);
      this.cast.builds.set(node, build);
      return build.createNode;
    };
  }

  #buildOf(node: SimulatedNode): Build {
    return this.cast.builds.get(node) ?? CURRENT;
  }

  async #leadWithEachVersion(): Promise<void> {
    if (this.cast.builds.size === 0) return;
    for (const { node, group } of this.homes.slice(0, 2)) {
      await group.transferLeadership(node.peerId);
      await this.expect(`${node.name} leads`, FORM_MS, () => group.isLeader);
      await this.context.simulation.sleep(LEAD_MS);
    }
  }

  /** The members that are running. */
  get homes(): readonly Home[] {
    return [...this.#homes.values()].filter(isAlive);
  }

  get areClientsDone(): boolean {
    return this.#clients.every(({ isDone }) => isDone);
  }

  /** Starts the first members, and waits until they are online. */
  async form(): Promise<readonly Home[]> {
    for (const name of [...this.#plan.founders, ...this.#plan.observers]) this.#join(await this.#addNode(name));
    await this.expect("all are online after the start", FORM_MS, () => this.cast.areAllOnline);
    return this.homes;
  }

  async #addNode(name: string): Promise<SimulatedNode> {
    const node = await this.context.simulation.addNode(name);
    if (this.#plan.hasSkew) node.machine.setDrift(this.#random.between(-DRIFT_PPM_MAX, DRIFT_PPM_MAX));
    return node;
  }

  #join(node: SimulatedNode): Home {
    const { maxBytes } = this.#plan;
    // The first handle decides the member's machine, which enforces `maxBytes` when it loads a snapshot.
    const machine = () =>
      this.#buildOf(node).state.collectionsMachine(
        undefined,
        maxBytes === undefined ? undefined : { peer: node.peerId, bytesMax: maxBytes },
      );
    node.join(WORKLOAD_GROUP, { ...this.#optionsOf(node), machine });
    this.#noteStore(node);
    return this.#open(node);
  }

  #optionsOf({ name }: SimulatedNode): RoleOptions & OpenOptions {
    const { founders, observers, tuning } = this.#plan;
    return observers.includes(name) ? { leadership: "observer", tuning } : { expect: founders.length, tuning };
  }

  #noteStore(node: SimulatedNode): void {
    this.#stores++;
    this.cast.recordStore(node);
  }

  /** Opens the group as applications do. The simulator has a separate handle. */
  #open(node: SimulatedNode): Home {
    const group = node.network.collections.join(WORKLOAD_GROUP, {
      ...this.#optionsOf(node),
      maxBytes: this.#plan.maxBytes,
    });
    const home = { node, life: node.machine.life, group };
    this.#homes.set(node, home);
    failIfEnded(this.context, home, this.context.waits.watch(node, "closed", group.closed));
    return home;
  }

  addClient(home: Home): Client {
    this.#clients = this.#clients.filter(({ isDone }) => !isDone);
    const client = new Client(this.context, home, ++this.#clientIds);
    this.#clients.push(client);
    return client;
  }

  async #runOn(node: SimulatedNode, program: (client: Client) => Promise<void>): Promise<void> {
    const home = this.#homes.get(node);
    if (home === undefined || !isAlive(home)) return;
    const client = this.addClient(home);
    const running = client.runProgram(program).catch((error: unknown) => this.context.simulation.world.fail(error));
    await client.unlessDead(home, running);
  }

  /** @param own - episodes that replace the usual ones */
  async sufferFaults(own: CollectionsEpisodes = {}): Promise<void> {
    const { simulation } = this.context;
    await this.#leadWithEachVersion();
    const running = new Set<Promise<void>>();
    for (const kind of this.#plan.faults) {
      if (running.size >= EPISODES_AT_ONCE) await Promise.race(running);
      const episode =
        own[kind] ?? { ...GROUP_EPISODES, ...DISK_EPISODES, ...OPERATOR_EPISODES, ...COLLECTIONS_EPISODES }[kind];
      const ending = (episode?.(this.#scene()) ?? Promise.resolve()).finally(() => running.delete(ending));
      running.add(ending);
      // A second fault would often stop the majority, which then takes no snapshots.
      if (kind === "flapping") await ending;
      await simulation.sleep(this.#random.between(50, 1_000));
    }
    await Promise.all(running);
  }

  async heal(): Promise<void> {
    const { simulation } = this.context;
    simulation.trace.add("sim", "all heals");
    simulation.networkFaults.clear();
    for (const node of simulation.nodes) node.resume();
    await this.expect("all are online after the heal", HEAL_MS, () => this.cast.areAllOnline);
    await simulation.sleep(RECOVER_MS + (this.#plan.faults.includes("half-open") ? HALF_OPEN_MS : 0));
    await this.expect("all are online some time later", HEAL_MS, () => this.cast.areAllOnline);
    if (this.#plan.hasSaturation) {
      await saturation(this.#scene());
      await simulation.sleep(RECOVER_MS);
    }
    simulation.trace.add("sim", "all is calm");
    this.context.isCalm = true;
  }

  /** Destroys all nodes with their disks, and after `downMs` starts new ones from the backup. */
  async restore(backup: Uint8Array, downMs: number): Promise<void> {
    const { simulation } = this.context;
    for (const node of simulation.nodes) node.crash();
    simulation.invariants.onExtinct();
    await simulation.sleep(downMs);
    for (const node of simulation.nodes) {
      node.forget(WORKLOAD_GROUP);
      await node.restart({ keepDisk: false });
      if (!this.#plan.observers.includes(node.name)) putBackup(node, WORKLOAD_GROUP, backup);
      this.#startPrograms(this.#join(node));
    }
  }

  reachSamePosition(): Promise<void> {
    const { homes } = this;
    const areEqual = (): boolean => new Set(homes.map(({ group }) => group.position)).size === 1;
    return this.settles("equal-states", areEqual, "members are at different positions");
  }

  /** @throws RunViolation `equal-states` */
  async checkEqualStates(): Promise<void> {
    const { homes } = this;
    const states = await Promise.all(homes.map((home) => this.stateOf(home)));
    const texts = homes.map(({ node }, at) => textOf(this.#buildOf(node), states[at] as CollectionsState));
    if (new Set(texts).size > 1) throw new RunViolation("equal-states", texts.join("\n"));
  }

  async stateOf({ node }: Home): Promise<CollectionsState> {
    const { result } = await node.group<CollectionsMachine>(WORKLOAD_GROUP).query("state", { consistency: "weak" });
    return result as CollectionsState;
  }

  #scene(): CollectionsEpisodeContext {
    const cast = this.cast;
    const { simulation, waits } = this.context;
    // So few stores can never found the group a second time.
    const isStoreLeft = (): boolean => this.#stores + 1 < 2 * this.#plan.founders.length;
    const onRestarted: GroupEpisodeContext["onRestarted"] = (node, kind) => {
      if (kind === "lost-disk" || kind === "lost-store") this.#noteStore(node);
      if (!cast.isIn(node)) return;
      simulation.faults.count(kind ?? "restart");
      this.#startPrograms(this.#open(node));
    };
    const joinMore = async (name = `more${simulation.nodes.length}`): Promise<SimulatedNode> => {
      const node = await this.#addNode(name);
      this.#startPrograms(this.#join(node));
      simulation.faults.count("late-join");
      return node;
    };
    /** Ends the member by `leave` or `close`. */
    const end = async (node: SimulatedNode, what: "leave" | "close"): Promise<boolean> => {
      const { group } = this.#homes.get(node) as Home;
      if (!(await waits.ends(node, what, group[what]()))) return false;
      if (what === "close") await waits.ends(node, what, cast.groupOf(node).close());
      else cast.noteLoss(node);
      node.forget(WORKLOAD_GROUP);
      return true;
    };
    return {
      simulation,
      random: this.#random,
      waits,
      cast,
      context: this.context,
      locks: this.locks,
      runOn: (node, program) => this.#runOn(node, program),
      isDurable: true,
      victim: (wanted) => cast.victim(wanted),
      mortal: (wanted) => cast.victim(wanted),
      loser: () => (isStoreLeft() ? cast.loser() : undefined),
      leaver: () => (isStoreLeft() ? cast.leaver() : undefined),
      release: (node) => cast.release(node),
      noteLoss: (node) => cast.noteLoss(node),
      onDied: () => {},
      onRestarted,
      isOnline: (node) => cast.isOnline(node),
      groupOf: (node) => cast.groupOf(node),
      anybodyOnline: () => cast.anybodyOnline(this.#random),
      joinLate: async () => {
        const name = this.#joiners.shift();
        if (name !== undefined) await joinMore(name);
      },
      joinMore: () => joinMore(),
      joinAgain: async (node, kind) => {
        if (!node.isUp || node.hasGroup(WORKLOAD_GROUP)) return;
        this.#startPrograms(this.#join(node));
        if (kind !== undefined) simulation.faults.count(kind);
      },
      leaveGroup: (node) => end(node, "leave"),
      closeGroup: async (node) => void (await end(node, "close")),
    };
  }

  async expect(what: string, withinMs: number, condition: () => boolean): Promise<void> {
    const isMet = await this.#comes(withinMs, condition);
    if (!isMet) throw new SimulationError("stalled", `${what}: not within ${withinMs} ms; ${this.cast.describe()}`);
  }

  /** @throws RunViolation if the condition is not true soon */
  async settles(
    invariant: CollectionsInvariantName | JobInvariantName | "equal-states",
    condition: () => boolean,
    problem: string | (() => string),
  ): Promise<void> {
    if (await this.#comes(SETTLE_MS, condition)) return;
    const text = typeof problem === "string" ? problem : problem();
    throw new RunViolation(invariant, `${text}, ${SETTLE_MS} ms after the last call`);
  }

  #comes(withinMs: number, condition: () => boolean): Promise<boolean> {
    return comes(this.context, withinMs, condition, 20);
  }
}

/** All that a member holds, as a text that is equal for equal states. */
function textOf(build: Build, state: CollectionsState): string {
  const parts = [...build.state.captureState(state)].map((part) => Buffer.from(part).toString("latin1"));
  return `${state.bytes} bytes of memory, ${JSON.stringify(parts)}`;
}

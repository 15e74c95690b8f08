import { LIMITS, type SeededRandom, SimulationError } from "../../../../src/env/index.ts";
import { type OpenOptions, type RoleOptions, THIS_CODE } from "../../../../src/groups/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { NetworkFault } from "../../../../src/sim/network-faults.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { type SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { DRIFT_PPM_MAX } from "../../../../src/sim/time-invariants.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { RunViolation } from "../../invariants/index.ts";
import { expectService, pickExpendable } from "../bare-majority.ts";
import { drawRegions } from "../regions.ts";
import { drawZone } from "../zones.ts";
import { dieAtABadMoment } from "./bad-moments.ts";
import { Builds } from "./builds.ts";
import { GroupMembers } from "./cast.ts";
import { deploy } from "./deploys.ts";
import { DISK_EPISODES } from "./disk-episodes.ts";
import { driftApart } from "./drift.ts";
import { GROUP_EPISODES } from "./episodes.ts";
import { FinalChecks } from "./final-checks.ts";
import { LeaderWork } from "./leader-work.ts";
import { NAT_EPISODES, Nats, unlistNodesBehindNat } from "./nat.ts";
import { OPERATOR_EPISODES } from "./operators.ts";
import { drawNodePlan, type NodePlan, type RunStyle } from "./plan.ts";
import { BootstrapPlan, move, silenceNames } from "./reach.ts";
import { Records } from "./records.ts";
import { rollBack } from "./rollback.ts";
import type { Episode, LastActs, NodeEpisodeContext } from "./scene.ts";
import { PendingCalls } from "./waits.ts";
import { Client, WORKLOAD_GROUP } from "./workload.ts";
import { deployWrongMachine } from "./wrong-deploy.ts";

export interface NodeRunOptions {
  readonly keepTrace?: boolean;
  /** Called with all text that the trace hashes, in order. */
  readonly onTrace?: (text: string) => void;
  /** The duration of the faults. Default: 20,000. */
  readonly faultsMs?: number;
  /** Default: drawn from the seed. */
  readonly style?: RunStyle | undefined;
}

const OPERATIONS_MIN = 200;
/** All faults must be over by then. Otherwise the harness is at fault. */
const FAULTS_MS_MAX = 180_000;
const FORM_MS = 30_000;
const HEAL_MS = 60_000;
const EPISODES_AT_ONCE = 3;
/** Replicas compare their states this often. No member may report a difference unless there is one. */
const COMPARE_EVERY_MS = 4_000;
const OTHER_EPISODES: Readonly<Partial<Record<FaultKind, Episode<NodeEpisodeContext>>>> = {
  deploy,
  move,
  "silent-name": silenceNames,
  ...OPERATOR_EPISODES,
  ...NAT_EPISODES,
};
/** Faults that may hit initial members before their group exists. Each of their stores is still needed. */
const STORM: readonly FaultKind[] = ["delay", "stall", "cut-one-way", "cut", "reset", "crash", "power-loss", "pause"];
/** Faults that have an effect without any operation. */
const QUIET_FAULTS: readonly FaultKind[] = [...STORM, "half-open", "restart", "transfer"];
/** A group without operations hibernates within this time, unless its voters are changing. */
const QUIET_MS = 8_000;

/**
 * Runs whole nodes under one seed. They replicate registers, lists and counted ids, while all kinds of faults happen, and members come and go. Then
 * all faults end, and each incarnation of the group must have kept its promises.
 */
export async function runNodes(seed: number, options: NodeRunOptions = {}): Promise<RunReport> {
  const simulation = new Simulation({
    seed,
    keepTrace: options.keepTrace,
    onTrace: options.onTrace,
    makeDisk: (random, onStep) => new FileDisk(random, onStep),
  });
  forbidFalseProblems(simulation);
  drawRegions(simulation);
  simulation.keepsHistory = true;
  const run = new NodeRun(simulation, options.faultsMs ?? 20_000, options.style);
  let cause: unknown;
  let hasFailed = false;
  try {
    await simulation.world.run(() => run.play());
    run.evaluate();
  } catch (failure) {
    cause = failure;
    hasFailed = true;
  }
  return simulation.report(verdictOf(hasFailed, cause), run.operations, run.plan.faults);
}

class NodeRun {
  readonly plan: NodePlan;
  readonly #simulation: Simulation;
  readonly #random: SeededRandom;
  readonly #faultsMs: number;
  readonly #cast: GroupMembers;
  readonly #builds: Builds;
  readonly #reach: BootstrapPlan;
  readonly #nats: Nats;
  readonly #records: Records;
  readonly #waits: PendingCalls;
  readonly #leaderWork: LeaderWork;
  readonly #clients: Client[] = [];
  readonly #joiners: string[];
  /** Nodes that joined late, and have not been online since. */
  readonly #latecomers = new Set<string>();
  #isFaulty = true;
  #isHushed = false;
  #clientIds = 0;

  constructor(simulation: Simulation, faultsMs: number, style: RunStyle | undefined) {
    this.#simulation = simulation;
    this.#random = simulation.random.fork("run");
    this.plan = drawNodePlan(simulation.random.fork("plan"), style);
    this.#faultsMs = faultsMs;
    this.#cast = new GroupMembers(simulation, this.plan.expect, this.plan.observers, (gone) =>
      this.#nats.canSpare(gone),
    );
    this.#builds = new Builds(simulation.random.fork("builds"), this.plan.builds);
    this.#waits = new PendingCalls((ms) => simulation.sleep(ms));
    this.#leaderWork = new LeaderWork({
      waits: this.#waits,
      incarnationOf: (node) => this.#cast.presentOf(node)?.incarnation,
      fail: (violation) => simulation.world.fail(violation),
    });
    const { builds, areLinksCarried } = this.plan;
    simulation.groupCode = {
      ...THIS_CODE,
      compareEveryMs: COMPARE_EVERY_MS,
      ...(simulation.random.fork("turns").chance(1, 2) && { snapshotTurnBytesMin: 0 }),
      ...(areLinksCarried && { ownConnectionsMax: 0 }),
      ...builds.code,
    };
    this.#records = new Records(() => simulation.world.nowUs);
    this.#joiners = [...this.plan.joiners];
    simulation.trace.add("sim", `a ${this.plan.style} run of ${this.plan.founders.length} nodes`);
    this.#reach = new BootstrapPlan(simulation, this.plan.reach, this.#latecomers);
    this.#nats = new Nats(simulation, this.plan.nat, this.plan.founders);
  }

  get operations(): RunReport["operations"] {
    return this.#records.operations;
  }

  async play(): Promise<void> {
    await this.#form();
    await this.#sufferFaults();
    for (let left = this.plan.quietPhases; left > 0; left--) await this.#sufferWhileHibernating();
    if (this.#random.chance(1, 3)) await this.#goOnWithoutSome();
    await this.#heal();
    await this.#playLastActs();
    for (const client of this.#clients) client.stop();
    await this.#expect("all clients end", HEAL_MS, () => this.#clients.every(({ isDone }) => isDone));
    await new FinalChecks(this.#simulation, this.#cast, this.#records, this.#builds).play();
    await this.#serveWithBareMajority();
    await this.#closeAll();
  }

  /** Checks the histories of all clients, after the run. */
  evaluate(): void {
    this.#records.checkHistories();
  }

  async #form(): Promise<void> {
    const { founders, isStormyStart, firstSide } = this.plan;
    const divide = firstSide > 0 ? this.#divide() : undefined;
    for (const name of founders) await this.#addNode(name);
    const { nodes } = this.#simulation;
    // On disk, each side forms a group only if it lists no node of the other one.
    const sides =
      divide !== undefined && this.plan.isDurable ? [nodes.slice(0, firstSide), nodes.slice(firstSide)] : [];
    for (const side of sides) for (const node of side) await this.#reach.list(node, side);
    for (const node of nodes) this.#join(node);
    // A group on disk waits for a silent address until the operator removes it.
    if (this.plan.isDurable) this.#reach.removeStaleRecord(LIMITS.formingSilenceMs / 2);
    if (this.plan.isDurable && this.plan.nat.hasSameAddress)
      unlistNodesBehindNat(this.#scene()).catch((error) => this.#simulation.world.fail(error));
    if (!isStormyStart && divide === undefined) await this.#expectMeeting(FORM_MS);
    // A dead address, a stale DNS record, a node behind NAT and the other side of a divide are silent.
    const { reach, nat } = this.plan;
    const hasDeadAddress = reach.withDeadAddress.size > 0 || (reach.bootstrap === "name" && reach.isStale);
    const isAnySilent = divide !== undefined || hasDeadAddress || nat.relays.length > 0;
    const formMs = FORM_MS + (isAnySilent ? LIMITS.formingSilenceMs : 0);
    if (!isStormyStart) await this.#expect("all are online after the start", formMs, () => this.#cast.areAllOnline);
    for (const node of this.#simulation.nodes) this.#startClients(node);
    if (isStormyStart) await this.#sufferWhileFormation();
    if (divide === undefined) return;
    await this.#simulation.sleep(this.#random.between(500, 4_000));
    this.#simulation.networkFaults.end(divide);
    for (const node of sides.flat()) if (node.isUp) await this.#reach.list(node);
  }

  /** Adds a node. In half of the runs each clock runs at its own speed. */
  async #addNode(name: string): Promise<SimulatedNode> {
    const address = this.#simulation.addressOf(this.#simulation.nodes.length);
    const options = {
      ...this.#reach.optionsOf(name, address),
      ...this.#nats.optionsOf(name, this.plan.reach.bootstrap),
      zone: drawZone(this.#simulation.random.fork(`zone of ${name}`), this.plan.zoneCount),
    };
    const host = { ...this.#nats.hostOf(name), isDurable: this.plan.isDurable };
    const node = await this.#simulation.addNode(name, options, host);
    if (this.plan.hasSkew) node.machine.setDrift(this.#random.between(-DRIFT_PPM_MAX, DRIFT_PPM_MAX));
    return node;
  }

  /** Separates two sides, which have never seen each other. */
  #divide(): NetworkFault {
    this.#simulation.trace.add("sim", `the first ${this.plan.firstSide} nodes are apart from the others`);
    const first = new Set(
      this.plan.founders.slice(0, this.plan.firstSide).map((_, i) => this.#simulation.addressOf(i)),
    );
    const concerns = (from: string, to: string): boolean => first.has(from) !== first.has(to);
    const divide: NetworkFault = { kind: "cut", isBlocking: true, concerns };
    this.#simulation.networkFaults.begin(divide);
    return divide;
  }

  async #sufferWhileFormation(): Promise<void> {
    const running: Promise<void>[] = [];
    for (let i = this.#random.between(1, 4); i > 0; i--) {
      running.push(this.#run(this.#random.pick(STORM)));
      await this.#simulation.sleep(this.#random.between(10, 1_500));
    }
    await Promise.all(running);
    await this.#expect("all are online after a storm", HEAL_MS, () => this.#cast.areAllOnline);
  }

  /** Runs each kind of fault once, in any order, and again until it had an effect. After that it runs random kinds until the time is over. */
  async #sufferFaults(): Promise<void> {
    const { world } = this.#simulation;
    const untilUs = world.nowUs + this.#faultsMs * 1000;
    const limitUs = world.nowUs + FAULTS_MS_MAX * 1000;
    const queue = this.#shuffle(this.plan.faults);
    const running = new Set<Promise<void>>();
    while (world.nowUs < untilUs || this.#isMissingSomething()) {
      if (world.nowUs > limitUs) throw new SimulationError("stalled", `after ${FAULTS_MS_MAX} ms: ${this.#missing()}`);
      if (running.size < EPISODES_AT_ONCE) {
        const missing = this.#missingKinds();
        const kind = queue.shift() ?? this.#random.pick(missing.length > 0 ? missing : this.plan.faults);
        const episode = this.#run(kind).finally(() => running.delete(episode));
        running.add(episode);
      }
      this.#waitForSomething();
      await this.#simulation.sleep(this.#random.between(50, 1_500));
    }
    await Promise.all(running);
  }

  /** Stops all clients until the group hibernates, and starts a fault. They continue at some point during it or after it. */
  async #sufferWhileHibernating(): Promise<void> {
    const { world, nodes, trace } = this.#simulation;
    const kinds = QUIET_FAULTS.filter((kind) => this.plan.faults.includes(kind));
    if (kinds.length === 0) return;
    this.#isHushed = true;
    const isAsleep = (node: SimulatedNode): boolean =>
      node.isUp && (node.network.inspect().groups as readonly { isHibernating: boolean }[])[0]?.isHibernating === true;
    const untilUs = world.nowUs + QUIET_MS * 1000;
    while (!nodes.some(isAsleep) && world.nowUs < untilUs) await this.#simulation.sleep(250);
    trace.add("sim", `a quiet phase, in which ${nodes.filter(isAsleep).length} members hibernate`);
    await this.#simulation.sleep(this.#random.between(1, 600));
    const episode = this.#run(this.#random.pick(kinds));
    await this.#simulation.sleep(this.#random.between(1, 5_000));
    this.#isHushed = false;
    await episode;
    await this.#simulation.sleep(500);
  }

  async #run(kind: FaultKind): Promise<void> {
    await (OTHER_EPISODES[kind] ?? GROUP_EPISODES[kind] ?? DISK_EPISODES[kind])?.(this.#scene());
  }

  #waitForSomething(): void {
    const node = this.#random.pick(this.#simulation.nodes);
    if (this.#cast.isIn(node) && !node.isPaused) this.#waits.begin(node, this.#cast.groupOf(node), this.#random);
  }

  #scene(): NodeEpisodeContext {
    const { plan } = this;
    const cast = this.#cast;
    return {
      simulation: this.#simulation,
      random: this.#random,
      waits: this.#waits,
      builds: this.#builds,
      cast,
      reach: this.#reach,
      nats: this.#nats,
      isDurable: plan.isDurable,
      victim: (wanted) => cast.victim(wanted),
      mortal: (wanted) => (plan.isDurable ? cast.victim(wanted) : cast.loser(wanted)),
      loser: () => cast.loser(),
      leaver: () => cast.leaver(),
      release: (node) => cast.release(node),
      noteLoss: (node) => cast.noteLoss(node),
      onDied: (node) => {
        if (!plan.isDurable) cast.noteLoss(node);
      },
      onRestarted: (node, kind) => this.#onRestarted(node, kind),
      isOnline: (node) => cast.isOnline(node),
      groupOf: (node) => cast.groupOf(node),
      anybodyOnline: () => cast.anybodyOnline(this.#random),
      joinLate: async () => {
        const name = this.#joiners.shift();
        if (name !== undefined) await this.#joinLate(name);
      },
      joinMore: () => this.#joinLate(`more${this.#simulation.nodes.length}`),
      joinAgain: (node, kind) => this.#joinAgain(node, kind),
      leaveGroup: (node) => this.#leaveGroup(node),
      closeGroup: (node) => this.#closeGroup(node),
    };
  }

  #join(node: SimulatedNode): void {
    const { expect, wrongExpectOf, leadershipOf, observers } = this.plan;
    const role: RoleOptions = observers.has(node.name)
      ? { leadership: "observer" }
      : { leadership: leadershipOf.get(node.name), expect: node.name === wrongExpectOf ? expect + 1 : expect };
    const options: RoleOptions & OpenOptions = { ...role, tuning: this.plan.tuning };
    node.join(WORKLOAD_GROUP, {
      ...options,
      machine: () => this.#builds.substitute?.(node) ?? this.#builds.machineOf(node),
    });
    this.#cast.recordStore(node);
    this.#waits.watch(node, "closed", this.#cast.groupOf(node).closed);
  }

  async #joinLate(name: string): Promise<SimulatedNode> {
    this.#latecomers.add(name);
    const node = await this.#addNode(name);
    this.#join(node);
    this.#onRestarted(node, "late-join");
    return node;
  }

  /** @returns false if the node could not leave, and is still in the group */
  async #leaveGroup(node: SimulatedNode): Promise<boolean> {
    this.#simulation.trace.add(node.name, "leaves");
    if (!(await this.#waits.ends(node, "leave", this.#cast.groupOf(node).leave()))) return false;
    this.#cast.noteLoss(node);
    node.forget(WORKLOAD_GROUP);
    return true;
  }

  async #closeGroup(node: SimulatedNode): Promise<void> {
    this.#simulation.trace.add(node.name, "closes its group");
    if (!(await this.#waits.ends(node, "close", this.#cast.groupOf(node).close()))) return;
    if (!this.plan.isDurable) this.#cast.noteLoss(node);
    node.forget(WORKLOAD_GROUP);
  }

  async #joinAgain(node: SimulatedNode, kind?: FaultKind): Promise<void> {
    if (!node.isUp || node.hasGroup(WORKLOAD_GROUP)) return;
    this.#join(node);
    this.#onRestarted(node, kind);
  }

  #startClients(node: SimulatedNode): void {
    this.#leaderWork.begin(node, this.#cast.groupOf(node));
    for (let i = 0; i < 2; i++) {
      const client = new Client({
        simulation: this.#simulation,
        node,
        id: ++this.#clientIds,
        waits: this.#waits,
        record: () => {
          const incarnation = this.#cast.incarnationOf(node);
          // A member without data may still change to another incarnation, and its waiting calls go with it.
          const mayMove = !this.#cast.isOnline(node) && this.#cast.groupOf(node).position === 0;
          return incarnation === undefined || mayMove ? undefined : this.#records.of(incarnation);
        },
        members: () => {
          const incarnation = this.#cast.incarnationOf(node);
          const members = incarnation === undefined ? [] : this.#cast.membersOf(incarnation);
          return members.filter((member) => this.#cast.isIn(member));
        },
        builds: this.#builds,
        isHushed: () => this.#isHushed,
      });
      this.#clients.push(client);
      client.start();
    }
  }

  /** @param kind - counts once the node is online again */
  #onRestarted(node: SimulatedNode, kind: FaultKind = "restart"): void {
    if (!this.plan.isDurable || kind === "lost-disk" || kind === "lost-store") this.#cast.recordStore(node);
    if (!this.#cast.isIn(node)) return;
    if (this.#isFaulty) this.#startClients(node);
    const group = this.#cast.groupOf(node);
    this.#waits.watch(node, "closed", group.closed);
    this.#waits.watch(node, "when.online", group.when.online()).then(
      () => {
        // A node that died before it was online counts as late, too, once it is online.
        if (this.#latecomers.delete(node.name)) this.#simulation.faults.count("late-join");
        if (kind !== "late-join") this.#simulation.faults.count(kind);
      },
      () => {},
    );
  }

  /** Checks liveness: endless faults of a minority must not stop the others. */
  async #goOnWithoutSome(): Promise<void> {
    const { networkFaults, nodes, trace } = this.#simulation;
    this.#endFaults();
    await this.#expect("all are online before some are lost", HEAL_MS, () => this.#cast.areAllOnline);
    await this.#expectReplaced();
    const lost: SimulatedNode[] = [];
    const wanted = this.#random.between(1, 2);
    for (const node of this.#shuffle(nodes)) {
      const gone = [...lost, node];
      if (lost.length < wanted && this.#nats.canSpare(gone) && this.#cast.isMajorityWithout(gone)) lost.push(node);
    }
    trace.add("sim", `goes on without ${lost.map(({ name }) => name).join(", ")}`);
    const addresses = new Set(lost.map(({ address }) => address));
    const how = this.#random.below(3);
    if (how === 0) for (const node of lost) this.#crash(node, this.#random.chance(1, 2));
    else if (how === 1) for (const node of lost) node.pause();
    else {
      const concerns = (from: string, to: string) => addresses.has(from) !== addresses.has(to);
      networkFaults.begin({ kind: "cut", isBlocking: true, concerns });
    }
    const alive = nodes.filter((node) => !lost.includes(node));
    const before = alive.map((node) => this.#cast.groupOf(node).position);
    const proceed = () => alive.every((node, i) => this.#cast.groupOf(node).position >= (before[i] ?? 0) + 5);
    await this.#expect(`the others go on without ${lost.map(({ name }) => name)}`, HEAL_MS, proceed);
    for (const node of lost) {
      if (node.isUp) continue;
      await node.restart();
      this.#onRestarted(node);
    }
  }

  #crash(node: SimulatedNode, silent: boolean): void {
    if (!this.plan.isDurable) this.#cast.noteLoss(node);
    node.crash({ silent });
  }

  #endFaults(): void {
    this.#simulation.trace.add("sim", "all heals");
    this.#simulation.networkFaults.clear();
    for (const node of this.#simulation.nodes) {
      node.resume();
      node.disk.setRoom();
      // Nodes whose wall clocks are far apart may refuse each other's entries, so somebody sets the clocks.
      node.machine.jumpWallClock(-node.machine.wallOffsetMs);
    }
  }

  async #heal(): Promise<void> {
    this.#endFaults();
    await this.#expectMeeting(HEAL_MS);
    await this.#expect("all are online after the heal", HEAL_MS, () => this.#cast.areAllOnline);
    await this.#expectReplaced();
    const before = this.#records.ok;
    await this.#expect("operations go through after the heal", HEAL_MS, () => this.#records.ok >= before + 20);
    this.#isFaulty = false;
  }

  async #playLastActs(): Promise<void> {
    const acts: LastActs = {
      simulation: this.#simulation,
      plan: this.plan,
      cast: this.#cast,
      onRestarted: (node) => this.#onRestarted(node),
      expect: (what, condition) => this.#expect(what, HEAL_MS, condition),
    };
    await rollBack(acts);
    await this.#expectReplaced();
    await deployWrongMachine(acts, this.#builds);
    await driftApart(acts, this.#builds);
    if (this.plan.style === "disks") await dieAtABadMoment(acts);
  }

  /** A lost voter must lose its vote soon, if there is a member to replace it. */
  async #expectReplaced(): Promise<void> {
    if (this.plan.style === "rivals") return;
    await this.#expect("lost voters are replaced", HEAL_MS, () => this.#cast.areLostReplaced);
  }

  async #serveWithBareMajority(): Promise<void> {
    const { nodes } = this.#simulation;
    const cast = this.#cast;
    const lost = pickExpendable(
      this.#shuffle(nodes),
      (some) => this.#nats.canSpare(some) && cast.isMajorityWithout(some),
    );
    for (const node of lost) this.#crash(node, this.#random.chance(1, 2));
    const survivors = nodes.filter((node) => cast.isIn(node)).map((node) => ({ node, group: cast.groupOf(node) }));
    await expectService(this.#simulation, survivors, async ({ node, group }) => {
      await group.execute({ count: { id: `${node.name} in a bare majority` } });
      await group.query("all", { consistency: "strong" });
    });
  }

  /** Closes all networks. Each call that still waits must end then. */
  async #closeAll(): Promise<void> {
    await Promise.all(this.#simulation.nodes.filter(({ isUp }) => isUp).map((node) => node.network.close()));
    await this.#simulation.sleep(100);
    this.#waits.check();
  }

  /** Peers that can reach each other must know each other in time. */
  async #expectMeeting(withinMs: number): Promise<void> {
    const { world, nodes } = this.#simulation;
    const untilUs = world.nowUs + withinMs * 1000;
    for (;;) {
      const missing = nodes.flatMap((node) =>
        nodes.filter((other) => !knows(node, other)).map((other) => `${node.name} does not know ${other.name}`),
      );
      if (missing.length === 0) return;
      if (world.nowUs >= untilUs)
        throw new RunViolation("peers-meet", `${missing.join(", ")}: not within ${withinMs} ms`);
      await this.#simulation.sleep(20);
    }
  }

  async #expect(what: string, withinMs: number, condition: () => boolean): Promise<void> {
    const untilUs = this.#simulation.world.nowUs + withinMs * 1000;
    while (!condition()) {
      if (this.#simulation.world.nowUs >= untilUs) {
        throw new SimulationError("stalled", `${what}: not within ${withinMs} ms; ${this.#cast.describe()}`);
      }
      await this.#simulation.sleep(20);
    }
  }

  #isMissingSomething(): boolean {
    return this.#records.ok < OPERATIONS_MIN || this.#missingKinds().length > 0;
  }

  /** `rival` and `discard` happen only at the end of a run. */
  #missingKinds(): readonly FaultKind[] {
    const due = this.plan.faults.filter((kind) => kind !== "rival" && kind !== "discard");
    return due.filter((kind) => this.#simulation.faults.get(kind) === 0);
  }

  #missing(): string {
    const kinds = this.#missingKinds().join(", ") || "-";
    return `${this.#records.ok} operations, no effect of: ${kinds}; ${this.#cast.describe()}`;
  }

  #shuffle<T>(items: readonly T[]): T[] {
    const shuffled = [...items];
    for (let i = shuffled.length - 1; i > 0; i--) {
      const j = this.#random.below(i + 1);
      [shuffled[i], shuffled[j]] = [shuffled[j] as T, shuffled[i] as T];
    }
    return shuffled;
  }
}

function knows(node: SimulatedNode, other: SimulatedNode): boolean {
  return node === other || node.network.discovery.get(other.peerId) !== undefined;
}

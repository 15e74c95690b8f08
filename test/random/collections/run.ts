import {
  type CollectionsMachine,
  type CollectionsState,
  captureState,
  collectionsMachine,
} from "../../../src/collections/state/index.ts";
import { assert, LIMITS, type SeededRandom, SimulationError } from "../../../src/env/index.ts";
import { type Group, type OpenOptions, type RoleOptions, THIS_CODE } from "../../../src/groups/index.ts";
import { type RunReport, verdictOf } from "../../../src/sim/report.ts";
import { type SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { DRIFT_PPM_MAX } from "../../../src/sim/time-invariants.ts";
import type { CollectionsInvariantName } from "../../invariants/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { GroupMembers } from "../nodes/cast.ts";
import { DISK_EPISODES } from "../nodes/disk-episodes.ts";
import { GROUP_EPISODES } from "../nodes/episodes.ts";
import { comes, OPERATOR_EPISODES } from "../nodes/operators.ts";
import type { GroupEpisodeContext } from "../nodes/scene.ts";
import { WORKLOAD_GROUP } from "../nodes/workload.ts";
import { AccountUsage, Transfers } from "./accounts.ts";
import { Client, type CollectionsRunContext, type Home, isAlive, type Usage, untilClosed } from "./client.ts";
import { CounterUsage } from "./counters.ts";
import { DutyUsage } from "./duties.ts";
import { COLLECTIONS_EPISODES, type CollectionsEpisodeContext, saturation } from "./episodes.ts";
import { LedgerUsage } from "./ledger.ts";
import { Guarded, LockUsage } from "./locks.ts";
import { OutcomeUsage } from "./outcomes.ts";
import { type CollectionsPlan, drawCollectionsPlan, USAGES } from "./plan.ts";
import { Reader } from "./reader.ts";
import { Registers, RegisterUsage } from "./registers.ts";
import { Sessions, SessionUsage } from "./sessions.ts";
import { closeAll, failIfEnded, newContext } from "./setup.ts";
import { STOCKS, StockUsage } from "./stocks.ts";
import { Terms } from "./terms.ts";

const CLIENTS_PER_NODE = 2;
const EPISODES_AT_ONCE = 2;
const FORM_MS = 30_000;
const HEAL_MS = 60_000;
/** Clients go on for so long after the faults, and none of their calls may fail. */
const CALM_MS = 2_000;
/** Calls that were under way before the heal have ended by then. */
const RECOVER_MS = 3_500;
/** A node needs so long to notice that a link is half open. */
const HALF_OPEN_MS = LIMITS.keepAliveTimeoutMs + LIMITS.keepAliveIntervalMs;
/** Due entries must be gone, and readers must have caught up, within this time. */
const SETTLE_MS = 10_000;
const COMPARE_EVERY_MS = 4_000;

export interface CollectionsRunOptions {
  readonly keepTrace?: boolean;
  /** Called with all text that the trace hashes, in order. */
  readonly onTrace?: (text: string) => void;
}

/**
 * Runs whole nodes that share a group of collections. Clients use them while links, nodes and disks fail, and members come and go. Then all faults
 * end, no call may fail any more, and all members must have the same state.
 */
export async function runCollections(seed: number, options: CollectionsRunOptions = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options });
  const run = new CollectionsRun(simulation);
  let cause: unknown;
  let hasFailed = false;
  try {
    await simulation.world.run(() => run.play());
    run.registers.checkHistory();
  } catch (failure) {
    cause = failure;
    hasFailed = true;
  }
  return simulation.report(verdictOf(hasFailed, cause), run.context.operations, []);
}

class CollectionsRun {
  readonly context: CollectionsRunContext;
  readonly registers: RegisterUsage;
  readonly #sessions: SessionUsage;
  readonly #locks = new LockUsage();
  readonly #terms: Terms;
  readonly #usages: readonly Usage[];
  readonly #plan: CollectionsPlan;
  readonly #random: SeededRandom;
  readonly #cast: GroupMembers;
  readonly #joiners: string[];
  readonly #homes = new Map<SimulatedNode, Home>();
  #clients: Client[] = [];
  #readers: Reader[] = [];
  #clientIds = 0;
  #stores = 0;

  constructor(simulation: Simulation) {
    this.#random = simulation.random.fork("collections");
    this.#plan = drawCollectionsPlan(simulation.random.fork("collections-plan"));
    this.#cast = new GroupMembers(simulation, this.#plan.founders.length, new Set());
    this.#joiners = [...this.#plan.joiners];
    this.context = newContext(simulation, this.#plan);
    this.#terms = new Terms(this.context);
    simulation.onEvent = () => this.#locks.holders.check();
    this.registers = new RegisterUsage(simulation);
    this.#sessions = new SessionUsage(
      (position) => {
        const [incarnation] = this.#cast.incarnations;
        return (incarnation && simulation.invariants.timeAt(incarnation, position)) ?? 0;
      },
      () => simulation.world.nowUs / 1_000,
    );
    this.#usages = [
      ...[this.registers, new CounterUsage(), new AccountUsage(), new DutyUsage(), this.#sessions],
      ...[this.#locks, ...STOCKS.map((stock) => new StockUsage(stock))],
      ...[new LedgerUsage(), new OutcomeUsage(() => [...this.#homes.values()].filter(isAlive))],
    ];
    assert(this.#usages.length === USAGES, "the plan knows how many usages there are");
    simulation.groupCode = { ...THIS_CODE, compareEveryMs: COMPARE_EVERY_MS };
  }

  async play(): Promise<void> {
    const { simulation } = this.context;
    for (const name of this.#plan.founders) this.#join(await this.#addNode(name));
    await this.#expect("all are online after the start", FORM_MS, () => this.#cast.areAllOnline);
    const homes = [...this.#homes.values()];
    const { position } = await AccountUsage.open(homes[0] as Home);
    await Promise.all(homes.map(({ group }) => group.when.reaches(position)));
    for (const home of this.#homes.values()) this.#startPrograms(home);
    await this.#sufferFaults();
    await this.#heal();
    await simulation.sleep(CALM_MS);
    this.context.isOver = true;
    await this.#expect("all clients end", HEAL_MS, () => this.#clients.every(({ isDone }) => isDone));
    await this.#judge();
    await closeAll(this.context);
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
      collectionsMachine(undefined, maxBytes === undefined ? undefined : { peer: node.peerId, bytesMax: maxBytes });
    node.join(WORKLOAD_GROUP, { ...this.#options, machine });
    this.#noteStore(node);
    return this.#open(node);
  }

  get #options(): RoleOptions & OpenOptions {
    return { expect: this.#plan.founders.length, tuning: this.#plan.tuning };
  }

  #noteStore(node: SimulatedNode): void {
    this.#stores++;
    this.#cast.noteStore(node);
  }

  /** Opens the group as applications do. The simulator has a separate handle. */
  #open(node: SimulatedNode): Home {
    const group = node.network.collections.join(WORKLOAD_GROUP, { ...this.#options, maxBytes: this.#plan.maxBytes });
    const home = { node, life: node.machine.life, group };
    this.#homes.set(node, home);
    failIfEnded(this.context, home, this.context.waits.watch(node, "closed", group.closed));
    return home;
  }

  #startPrograms(home: Home): void {
    const { context } = this;
    const { world } = context.simulation;
    const { onlyUsage } = this.#plan;
    const usages = this.#usages.filter((_, i) => onlyUsage === undefined || onlyUsage === i);
    this.#clients = this.#clients.filter(({ isDone }) => !isDone);
    this.#readers = this.#readers.filter((reader) => isAlive(reader.home));
    for (const own of [...Array.from({ length: CLIENTS_PER_NODE }, () => usages), [this.#locks.jobs]]) {
      this.#addClient(home)
        .run(own)
        .catch((error: unknown) => world.fail(error));
    }
    this.#terms.watch(home);
    for (const reader of this.#readersOf(home)) {
      this.#readers.push(reader);
      untilClosed(reader.run()).catch((error: unknown) => world.fail(error));
    }
  }

  #addClient(home: Home): Client {
    const client = new Client(this.context, home, ++this.#clientIds);
    this.#clients.push(client);
    return client;
  }

  async #runOn(node: SimulatedNode, program: (client: Client) => Promise<void>): Promise<void> {
    const home = this.#homes.get(node);
    if (home === undefined || !isAlive(home)) return;
    const client = this.#addClient(home);
    const running = client.runProgram(program).catch((error: unknown) => this.context.simulation.world.fail(error));
    await client.unlessDead(home, running);
  }

  /** One reader in two is slow. */
  #readersOf(home: Home): readonly Reader[] {
    const { context } = this;
    const pauseMs = (): number => (this.#random.chance(1, 2) ? 0 : this.#random.between(20, 2_000));
    const registers = home.group.collection(Registers);
    const sessions = home.group.collection(Sessions);
    const transfers = home.group.collection(Transfers);
    const guarded = home.group.collection(Guarded);
    const initial = { initial: true };
    return [
      new Reader(context, home, {
        name: "registers",
        watch: () => registers.watch(initial),
        entries: () => registers,
        pauseMs: pauseMs(),
      }),
      new Reader(context, home, {
        name: "sessions",
        watch: () => sessions.watch(initial),
        entries: () => sessions,
        pauseMs: pauseMs(),
        onDelete: (key, position) => this.#sessions.checkEnd(key, home, position),
      }),
      new Reader(context, home, {
        name: "transfers",
        watch: () => transfers.watch(initial),
        entries: () => [...transfers].map((key) => [key, true] as const),
        pauseMs: pauseMs(),
      }),
      new Reader(context, home, {
        name: "guarded",
        watch: () => guarded.watch(initial),
        entries: () => guarded,
        pauseMs: 0,
        onSet: (key, value, before) => LockUsage.checkOrder(key, value as number, before as number | undefined),
      }),
    ];
  }

  async #sufferFaults(): Promise<void> {
    const { simulation } = this.context;
    const running = new Set<Promise<void>>();
    for (const kind of this.#plan.faults) {
      if (running.size >= EPISODES_AT_ONCE) await Promise.race(running);
      const episode = { ...GROUP_EPISODES, ...DISK_EPISODES, ...OPERATOR_EPISODES, ...COLLECTIONS_EPISODES }[kind];
      const ending = (episode?.(this.#scene()) ?? Promise.resolve()).finally(() => running.delete(ending));
      running.add(ending);
      // A second fault would often stop the majority, which then takes no snapshots.
      if (kind === "flapping") await ending;
      await simulation.sleep(this.#random.between(50, 1_000));
    }
    await Promise.all(running);
  }

  async #heal(): Promise<void> {
    const { simulation } = this.context;
    simulation.trace.add("sim", "all heals");
    simulation.networkFaults.clear();
    for (const node of simulation.nodes) node.resume();
    await this.#expect("all are online after the heal", HEAL_MS, () => this.#cast.areAllOnline);
    await simulation.sleep(RECOVER_MS + (this.#plan.faults.includes("half-open") ? HALF_OPEN_MS : 0));
    await this.#expect("all are online some time later", HEAL_MS, () => this.#cast.areAllOnline);
    if (this.#plan.hasSaturation) {
      await saturation(this.#scene());
      await simulation.sleep(RECOVER_MS);
    }
    simulation.trace.add("sim", "all is calm");
    this.context.isCalm = true;
  }

  async #judge(): Promise<void> {
    const homes = [...this.#homes.values()].filter(isAlive);
    const areEqual = (): boolean => new Set(homes.map(({ group }) => group.position)).size === 1;
    await this.#settles(
      "lifetimes",
      () => homes.every((home) => this.#sessions.areOver(home)),
      "due entries are there",
    );
    await this.#settles("equal-states", areEqual, "members are at different positions");
    for (const reader of this.#readers) {
      await this.#settles(
        "watched-changes",
        () => reader.isCaughtUp,
        () => reader.differences,
      );
    }
    const groups = homes.map(({ node }) => node.group(WORKLOAD_GROUP) as unknown as Group<CollectionsMachine>);
    const states = await Promise.all(groups.map((group) => group.query("state", { consistency: "weak" })));
    const texts = states.map(({ result }) => textOf(result as CollectionsState));
    if (new Set(texts).size > 1) throw new RunViolation("equal-states", texts.join("\n"));
    for (const home of homes) for (const usage of this.#usages) usage.judge(home);
  }

  #scene(): CollectionsEpisodeContext {
    const cast = this.#cast;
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
      locks: this.#locks,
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

  async #expect(what: string, withinMs: number, condition: () => boolean): Promise<void> {
    const isMet = await this.#comes(withinMs, condition);
    if (!isMet) throw new SimulationError("stalled", `${what}: not within ${withinMs} ms; ${this.#cast.describe()}`);
  }

  /** @throws RunViolation if the condition is not true soon */
  async #settles(
    invariant: CollectionsInvariantName | "equal-states",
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
function textOf(state: CollectionsState): string {
  const parts = [...captureState(state)].map((part) => Buffer.from(part).toString("latin1"));
  return `${state.bytes} bytes of memory, ${JSON.stringify(parts)}`;
}

import { assert, type SeededRandom } from "../../../../src/env/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import type { Build } from "../../../compat/builds/builds.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { drawRegions } from "../regions.ts";
import { AccountUsage, Transfers } from "./accounts.ts";
import { BurstUsage, WatchedBursts } from "./bursts.ts";
import { type CollectionsRunContext, type Home, isAlive, type Usage, untilClosed } from "./client.ts";
import { CounterUsage } from "./counters.ts";
import { DutyUsage } from "./duties.ts";
import { LedgerUsage } from "./ledger.ts";
import { serveWithBareMajority, takeEveryLock } from "./liveness.ts";
import { Guarded, LockUsage } from "./locks.ts";
import { HEAL_MS, Members } from "./members.ts";
import { OutcomeUsage } from "./outcomes.ts";
import { type CollectionsPlan, drawCollectionsPlan, USAGES } from "./plan.ts";
import { Reader } from "./reader.ts";
import { Registers, RegisterUsage } from "./registers.ts";
import { Sessions, SessionUsage } from "./sessions.ts";
import { closeAll, newContext } from "./setup.ts";
import { STOCKS, StockUsage } from "./stocks.ts";
import { Terms } from "./terms.ts";

const CLIENTS_PER_NODE = 2;
/** Clients go on for so long after the faults, and none of their calls may fail. */
const CALM_MS = 2_000;

export interface CollectionsRunOptions {
  readonly keepTrace?: boolean;
  /** Called with all text that the trace hashes, in order. */
  readonly onTrace?: (text: string) => void;
  /** Some members run this release instead of today's code. */
  readonly release?: Build;
}

/**
 * Runs whole nodes that share a group of collections. Clients use them while links, nodes and disks fail, and members come and go. Then all faults
 * end, no call may fail any more, and all members must have the same state.
 */
export async function runCollections(seed: number, options: CollectionsRunOptions = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options });
  forbidFalseProblems(simulation);
  drawRegions(simulation);
  const run = new CollectionsRun(simulation, options.release);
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
  readonly #bursts = new BurstUsage(() => this.#members.homes);
  readonly #terms: Terms;
  readonly #usages: readonly Usage[];
  readonly #plan: CollectionsPlan;
  readonly #random: SeededRandom;
  readonly #members: Members;
  #readers: Reader[] = [];

  constructor(simulation: Simulation, release: Build | undefined) {
    this.#random = simulation.random.fork("collections");
    this.#plan = drawCollectionsPlan(simulation.random.fork("collections-plan"));
    this.context = newContext(simulation, this.#plan);
    this.#members = new Members(this.context, this.#plan, this.#random, (home) => this.#startPrograms(home), release);
    this.#terms = new Terms(this.context);
    simulation.onEvent = () => this.#members.locks.holders.check();
    this.registers = new RegisterUsage(simulation);
    this.#sessions = new SessionUsage(
      (position) => {
        const [incarnation] = this.#members.cast.incarnations;
        return (incarnation && simulation.invariants.timeAt(incarnation, position)) ?? 0;
      },
      () => simulation.world.nowUs / 1_000,
    );
    this.#usages = [
      ...[this.registers, new CounterUsage(), new AccountUsage(), new DutyUsage(), this.#sessions],
      ...[this.#members.locks, ...STOCKS.map((stock) => new StockUsage(stock))],
      ...[new LedgerUsage(), new OutcomeUsage(() => this.#members.homes), this.#bursts],
    ];
    assert(this.#usages.length === USAGES, "the plan knows how many usages there are");
  }

  async play(): Promise<void> {
    const { simulation } = this.context;
    const members = this.#members;
    const homes = await members.form();
    const { position } = await AccountUsage.open(homes[0] as Home);
    await Promise.all(homes.map(({ group }) => group.when.reaches(position)));
    for (const home of homes) this.#startPrograms(home);
    await members.sufferFaults();
    await members.heal();
    await simulation.sleep(CALM_MS);
    this.context.isOver = true;
    await takeEveryLock(members);
    await members.expect("all clients end", HEAL_MS, () => members.areClientsDone);
    await this.#judge();
    await serveWithBareMajority(members);
    await closeAll(this.context);
  }

  #startPrograms(home: Home): void {
    const { context } = this;
    const { world } = context.simulation;
    const { onlyUsage } = this.#plan;
    const usages = this.#usages.filter((_, i) => onlyUsage === undefined || onlyUsage === i);
    this.#readers = this.#readers.filter((reader) => isAlive(reader.home));
    for (const own of [...Array.from({ length: CLIENTS_PER_NODE }, () => usages), [this.#members.locks.jobs]]) {
      this.#members
        .addClient(home)
        .run(own)
        .catch((error: unknown) => world.fail(error));
    }
    this.#terms.watch(home);
    for (const reader of this.#readersOf(home)) {
      this.#readers.push(reader);
      untilClosed(reader.run()).catch((error: unknown) => world.fail(error));
    }
  }

  /** One reader in two is slow. */
  #readersOf(home: Home): readonly Reader[] {
    const { context } = this;
    const pauseMs = (): number => (this.#random.chance(1, 2) ? 0 : this.#random.between(20, 2_000));
    const registers = home.group.collection(Registers);
    const sessions = home.group.collection(Sessions);
    const transfers = home.group.collection(Transfers);
    const guarded = home.group.collection(Guarded);
    const bursts = home.group.collection(WatchedBursts);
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
        name: "bursts",
        watch: () => bursts.watch(initial),
        entries: () => bursts,
        pauseMs: 0,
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

  async #judge(): Promise<void> {
    const members = this.#members;
    const { homes } = members;
    await members.settles(
      "lifetimes",
      () => homes.every((home) => this.#sessions.areOver(home) && this.#bursts.areOver(home)),
      "due entries are there",
    );
    await members.reachSamePosition();
    for (const reader of this.#readers) {
      await members.settles(
        "watched-changes",
        () => reader.isCaughtUp,
        () => reader.differences,
      );
    }
    await members.checkEqualStates();
    for (const home of homes) for (const usage of this.#usages) usage.evaluate(home);
  }
}

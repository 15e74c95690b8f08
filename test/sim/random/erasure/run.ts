import { MosaikError, type SeededRandom, SimulationError } from "../../../../src/env/index.ts";
import { type CollectionGroup, defineList, defineMap, definePriorityQueue } from "../../../../src/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { type SimulatedNode, Simulation, type SimulationOptions } from "../../../../src/sim/simulation.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type CollectionsRunContext, type Home, isAlive } from "../collections/client.ts";
import { isolate } from "../collections/episodes.ts";
import { closeAll, failIfEnded, newContext } from "../collections/setup.ts";
import { comes } from "../nodes/operators.ts";
import { drawErasurePlan, type ErasureFault, type ErasurePlan } from "./plan.ts";

const VOTERS = ["ada", "bob", "cyd"];
const TUNING = { promoteAfterMs: 300, removeDeadAfterMs: 3_000 };
const WITHIN_MS = 120_000;
const PATIENT = { timeoutMs: WITHIN_MS };
const Users = defineMap<string, string>("users");
const Waiting = defineList<string>("waiting");
const Bids = definePriorityQueue<string, string>("bids");
const Visits = defineMap<string, number>("visits");

/** A way to store a value, and to remove it again. */
interface Place {
  add(group: CollectionGroup, value: string): Promise<unknown>;
  remove(group: CollectionGroup, value: string): Promise<unknown>;
}

const PLACES: readonly Place[] = [
  {
    add: (group, value) => group.collection(Users).set(value, value, PATIENT),
    remove: (group, value) => group.collection(Users).delete(value, PATIENT),
  },
  {
    add: (group, value) => group.collection(Waiting).push(value, PATIENT),
    remove: (group) => group.collection(Waiting).shift(PATIENT),
  },
  {
    add: (group, value) => group.collection(Bids).set({ key: value, priority: 1, value }, PATIENT),
    remove: (group) => group.collection(Bids).takeMax(PATIENT),
  },
];

export async function runErasure(seed: number, options: Pick<SimulationOptions, "keepTrace"> = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options, makeDisk: (random, onStep) => new FileDisk(random, onStep) });
  forbidFalseProblems(simulation);
  const run = new ErasureRun(simulation);
  const verdict = await simulation.world
    .run(() => run.play())
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, run.context.operations, []);
}

class ErasureRun {
  readonly context: CollectionsRunContext;
  readonly #simulation: Simulation;
  readonly #plan: ErasurePlan;
  readonly #random: SeededRandom;
  readonly #voters: SimulatedNode[] = [];
  readonly #observers: SimulatedNode[] = [];
  readonly #homes = new Map<SimulatedNode, Home>();
  readonly #removed: string[] = [];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#random = simulation.random.fork("erasure");
    this.#plan = drawErasurePlan(simulation.random.fork("erasure-plan"));
    this.context = newContext(simulation, this.#plan);
  }

  async play(): Promise<void> {
    const simulation = this.#simulation;
    for (const name of VOTERS) this.#voters.push(await simulation.addNode(name));
    for (let at = 1; at <= this.#plan.observers; at++) this.#observers.push(await simulation.addNode(`observer-${at}`));
    for (const node of simulation.nodes) this.#join(node);
    await this.#untilWhole();
    for (const fault of this.#plan.faults) await this.#playRound(fault);
    this.context.isOver = true;
    await closeAll(this.context);
  }

  /** Stores a value, starts a fault, and removes the value. Then each running member compacts, at a time of its own. */
  async #playRound(fault: ErasureFault): Promise<void> {
    const [simulation, random] = [this.#simulation, this.#random];
    const value = `erased-${this.#removed.length}@example.com`;
    const place = random.pick(PLACES);
    await place.add(random.pick(this.#running).group, value);
    simulation.trace.add("sim", `${fault} begins`);
    await this.#inject(fault);
    await place.remove(random.pick(this.#running).group, value);
    this.#removed.push(value);
    await Promise.all(this.#running.map((home) => this.#compactAndSearch(home, random.pick([0, 200, 5_000]))));
    for (const node of simulation.nodes) if (!node.isUp) await this.#restart(node);
    await this.#untilWhole();
  }

  async #inject(fault: ErasureFault): Promise<void> {
    const [simulation, random] = [this.#simulation, this.#random];
    const voter = random.pick(this.#voters);
    const silent = random.chance(1, 2);
    if (fault === "replace-voter" || fault === "replace-and-kill") {
      voter.crash({ silent });
      await this.#restart(voter, false);
    }
    if (fault === "replace-and-kill") {
      await this.#untilWhole();
      random.pick(this.#voters.filter((other) => other !== voter)).crash({ silent });
    }
    if (fault === "kill-voter") voter.crash({ silent });
    if (fault === "restart-observer") {
      const observer = random.pick(this.#observers);
      observer.crash({ silent });
      await simulation.sleep(random.between(0, 3_000));
      await this.#restart(observer, random.chance(1, 2));
    }
    if (fault === "isolate") {
      const reconnect = isolate(this.context, random.pick(simulation.nodes));
      await simulation.sleep(random.between(500, 4_000));
      reconnect();
    }
  }

  async #compactAndSearch({ node, group }: Home, delayMsMax: number): Promise<void> {
    await this.#simulation.sleep(this.#random.between(0, delayMsMax));
    await group.compact(PATIENT);
    this.context.operations.ok++;
    const { files } = node.disk as FileDisk;
    for (const path of files.paths()) {
      const value = this.#removed.find((removed) => files.bytes(path)?.includes(removed));
      if (value !== undefined) throw new RunViolation("erasure", `${path} of ${node.name} still has ${value}`);
    }
  }

  async #restart(node: SimulatedNode, keepDisk = true): Promise<void> {
    await node.restart({ keepDisk });
    this.#join(node);
  }

  #join(node: SimulatedNode): void {
    const role = this.#voters.includes(node) ? { expect: VOTERS.length } : ({ leadership: "observer" } as const);
    const tuning = { ...TUNING, snapshotEveryEntries: this.#plan.snapshotEveryEntries };
    const home = { node, life: node.machine.life, group: node.network.collections.join("shop", { ...role, tuning }) };
    this.#homes.set(node, home);
    failIfEnded(this.context, home);
    this.#keepWriting(home).catch((error: unknown) => this.#simulation.world.fail(error));
  }

  /** Appends entries to the log during compactions. Some processes stay quiet, so that no write of theirs confirms an answer. */
  async #keepWriting(home: Home): Promise<void> {
    const { node, group } = home;
    const random = this.#random.fork(`${node.name}/${home.life}`);
    if (random.chance(1, 3)) return;
    while (isAlive(home) && !this.context.isOver) {
      try {
        await group.collection(Visits).set(node.name, group.position);
      } catch (error) {
        if (!MosaikError.is(error)) throw error;
      }
      await this.#simulation.sleep(random.between(1, this.#plan.thinkMsMax));
    }
  }

  get #running(): readonly Home[] {
    return [...this.#homes.values()].filter(isAlive);
  }

  /** Waits until all members are online, and the three current voters have the votes. */
  async #untilWhole(): Promise<void> {
    const isWhole = ({ node, group }: Home): boolean =>
      group.state === "online" &&
      (this.#observers.includes(node) || (group.voters === VOTERS.length && group.votersConnected === VOTERS.length));
    if (await comes(this.context, WITHIN_MS, () => this.#running.every(isWhole))) return;
    const states = this.#running.map(({ node, group }) => `${node.name} ${group.state} with ${group.voters} voters`);
    throw new SimulationError("stalled", `the group is not whole after ${WITHIN_MS} ms: ${states.join(", ")}`);
  }
}

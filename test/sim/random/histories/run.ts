import { type SeededRandom, SimulationError } from "../../../../src/env/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { type SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { putBackup } from "../../disks/backups.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { expectService } from "../bare-majority.ts";
import { Client, type CollectionsRunContext, type Home, isAlive, type Usage } from "../collections/client.ts";
import { isolate } from "../collections/episodes.ts";
import { LedgerUsage } from "../collections/ledger.ts";
import { LockUsage } from "../collections/locks.ts";
import type { CollectionsRunOptions } from "../collections/run.ts";
import { closeAll, failIfEnded, newContext } from "../collections/setup.ts";
import { Terms } from "../collections/terms.ts";
import { comes } from "../nodes/operators.ts";
import { drawRegions } from "../regions.ts";
import { drawHistoryPlan, type HistoryPlan } from "./plan.ts";
import { QuorumLossRun } from "./quorum-loss/run.ts";

const GROUP = "shop";
const MEMBERS = ["ada", "bob", "cyd"];
const TUNING = { snapshotEveryEntries: 60, promoteAfterMs: 300 };
const LOCK_KEYS = 8;
const WITHIN_MS = 60_000;

/** Odd seeds are quorum-loss runs, so that any two seeds in a row include both kinds. */
export async function runHistories(seed: number, options: CollectionsRunOptions = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options });
  forbidFalseProblems(simulation);
  drawRegions(simulation);
  const run = seed % 2 === 0 ? new HistoryRun(simulation) : new QuorumLossRun(simulation);
  const verdict = await simulation.world
    .run(() => run.play())
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, run.context.operations, []);
}

/** Runs three members through one or two disasters. Each history must keep its writes, and tokens and terms must grow across all of them. */
class HistoryRun {
  readonly context: CollectionsRunContext;
  readonly #simulation: Simulation;
  readonly #plan: HistoryPlan;
  readonly #random: SeededRandom;
  readonly #ledger = new LedgerUsage();
  readonly #locks = new LockUsage();
  readonly #terms: Terms;
  readonly #nodes: SimulatedNode[] = [];
  readonly #homes = new Map<SimulatedNode, Home>();
  readonly #clients: Client[] = [];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#random = simulation.random.fork("histories");
    this.#plan = drawHistoryPlan(simulation.random.fork("histories-plan"));
    this.context = newContext(simulation, this.#plan);
    this.#terms = new Terms(this.context);
    simulation.onEvent = () => this.#locks.holders.check();
    // Several incarnations take commands on purpose, so the ledger decides whether there was a split brain.
    simulation.invariants.allowRivals();
  }

  async play(): Promise<void> {
    const simulation = this.#simulation;
    await this.#joinTogether();
    for (const disaster of this.#plan.disasters) {
      simulation.trace.add("sim", `${disaster} begins`);
      if (disaster === "restore") await this.#restore();
      else if (disaster === "recover") await this.#recover();
      else await this.#restartInMemory();
      await this.#serve(`after ${disaster}`);
      simulation.faults.count(disaster);
    }
    await this.#serveWithBareMajority();
    await closeAll(this.context);
  }

  /** The nodes discover each other first, so they must form one group whatever they expect. */
  async #joinTogether(): Promise<void> {
    const simulation = this.#simulation;
    const { isDurable, expect, joinGapMs } = this.#plan;
    // This node never joins. It answers as a bootstrap address while all members are down.
    await simulation.addNode("beacon");
    for (const name of MEMBERS) this.#nodes.push(await simulation.addNode(name, {}, { isDurable }));
    const knowsAll = ({ network }: SimulatedNode): boolean => network.discovery.peers().length >= MEMBERS.length;
    await this.#expect("the nodes discover each other", () => this.#nodes.every(knowsAll));
    await simulation.sleep(this.#random.between(0, 2_000));
    let isAnyOnline = false;
    for (const node of this.#shuffled()) {
      if (joinGapMs > 0) await simulation.sleep(this.#random.between(0, joinGapMs));
      isAnyOnline ||= this.#running.some(({ group }) => group.state === "online");
      this.#join(node, expect);
    }
    await this.#serve("after the first join");
    if (!isAnyOnline) simulation.faults.count("simultaneous-join");
  }

  /** All disks are lost some time after a backup. The first node to restore it may die before the others start. */
  async #restore(): Promise<void> {
    const [simulation, random] = [this.#simulation, this.#random];
    const { group } = random.pick(this.#running);
    const { position } = group;
    const chunks: Uint8Array[] = [];
    for await (const chunk of group.export()) chunks.push(chunk);
    await this.#moveOn(this.#nodes);
    this.#loseAll(position);
    const [first, ...others] = this.#shuffled() as [SimulatedNode, ...SimulatedNode[]];
    const isEverywhere = random.chance(1, 2);
    const diesEarly = random.chance(1, 2);
    await this.#replace(first, Buffer.concat(chunks));
    await simulation.sleep(random.pick([0, random.between(1, 5_000)]));
    if (diesEarly) first.crash();
    for (const node of others) await this.#replace(node, isEverywhere ? Buffer.concat(chunks) : undefined);
    if (!diesEarly) return;
    await simulation.sleep(random.between(1, 5_000));
    await first.restart();
    this.#join(first);
  }

  /** Two members are lost. The survivor was cut off before, so it does not know their last writes, tokens and terms. */
  async #recover(): Promise<void> {
    const [survivor, ...lost] = this.#shuffled() as [SimulatedNode, ...SimulatedNode[]];
    const { group } = this.#homes.get(survivor) as Home;
    const reconnect = isolate(this.context, survivor);
    await this.#moveOn(lost);
    for (const node of lost) node.crash();
    this.#ledger.forgetAfter(group.position);
    reconnect();
    await this.#expect("the survivor reports the lost quorum", () => group.state === "no-quorum");
    await this.#simulation.sleep(this.#random.between(2_000, 3_000));
    await group.recover({ acceptDataLoss: true });
    for (const node of lost) {
      await this.#simulation.sleep(this.#random.between(0, 1_000));
      await this.#replace(node);
    }
  }

  async #restartInMemory(): Promise<void> {
    await this.#moveOn(this.#nodes);
    this.#loseAll(0);
    for (const node of this.#shuffled()) {
      await this.#simulation.sleep(this.#random.between(0, 1_000));
      await this.#replace(node);
    }
  }

  /** Lets these members issue more tokens and terms, which the next history will not know. */
  async #moveOn(nodes: readonly SimulatedNode[]): Promise<void> {
    for (let transfers = this.#random.between(0, 2); transfers >= 0; transfers--) {
      await this.#simulation.sleep(this.#random.between(300, 1_500));
      const node = this.#random.pick(nodes);
      const { group } = this.#homes.get(node) as Home;
      if (transfers > 0 && group.state === "online" && !group.isLeader)
        await this.context.waits.ends(node, "transferLeadership", group.transferLeadership(node.peerId));
    }
  }

  /** @param position - the next history must have all writes up to here */
  #loseAll(position: number): void {
    for (const node of this.#nodes) node.crash();
    this.#simulation.invariants.onExtinct();
    this.#ledger.forgetAfter(position);
  }

  /** Starts the node with an empty disk. */
  async #replace(node: SimulatedNode, backup?: Uint8Array): Promise<void> {
    await node.restart({ keepDisk: false });
    if (backup !== undefined) putBackup(node, GROUP, backup);
    this.#join(node);
  }

  #join(node: SimulatedNode, expect = MEMBERS.length): void {
    const { world } = this.#simulation;
    const group = node.network.collections.join(GROUP, { expect, tuning: TUNING });
    const home = { node, life: node.machine.life, group };
    this.#homes.set(node, home);
    failIfEnded(this.context, home);
    this.#terms.watch(home);
    for (const usage of [this.#ledger, this.#briefLocks]) {
      const client = new Client(this.context, home, this.#clients.length + 1);
      this.#clients.push(client);
      client.run([usage]).catch((error: unknown) => world.fail(error));
    }
  }

  /** Takes one of several locks, so that those of dead processes do not stop the clients. */
  readonly #briefLocks: Usage = {
    operate: (client) =>
      this.#locks.withLock(client, { key: `${client.random.below(LOCK_KEYS)}`, waits: false }, async () => {}),
    evaluate: () => {},
  };

  /** Waits until all three members vote and the group serves writes and locks. Then each member must have all acknowledged writes. */
  async #serve(when: string): Promise<void> {
    const isWhole = ({ group }: Home): boolean => group.state === "online" && group.votersConnected === MEMBERS.length;
    await this.#expect(`all members vote ${when}`, () => this.#running.every(isWhole));
    const [writes, token] = [this.#ledger.count, this.#locks.holders.highestToken];
    const isServing = (): boolean => this.#ledger.count >= writes + 5 && this.#locks.holders.highestToken > token;
    await this.#expect(`the group serves ${when}`, isServing);
    for (const home of this.#running) {
      const check = this.#ledger.checkpoint();
      await home.group.sync();
      check(home);
    }
  }

  /** Kills a member while its clients run. Each survivor must then get every lock, including those of earlier histories. */
  async #serveWithBareMajority(): Promise<void> {
    this.#random.pick(this.#nodes).crash({ silent: this.#random.chance(1, 2) });
    await expectService(this.#simulation, this.#running, async (home) => {
      const client = new Client(this.context, home, 0);
      let taken = 0;
      while (taken < LOCK_KEYS)
        await this.#locks.withLock(client, { key: `${taken}`, waits: true }, async () => void taken++);
    });
    this.context.isOver = true;
    await this.#expect("all clients end", () => this.#clients.every(({ isDone }) => isDone));
    for (const home of this.#running) {
      await home.group.sync();
      this.#ledger.evaluate(home);
    }
  }

  get #running(): readonly Home[] {
    return [...this.#homes.values()].filter(isAlive);
  }

  #shuffled(): SimulatedNode[] {
    const left = [...this.#nodes];
    return this.#nodes.flatMap(() => left.splice(this.#random.below(left.length), 1));
  }

  async #expect(what: string, condition: () => boolean): Promise<void> {
    if (await comes(this.context, WITHIN_MS, condition)) return;
    const states = this.#running.map(({ node, group }) => `${node.name} ${group.state} with ${group.voters} voters`);
    throw new SimulationError("stalled", `${what}: not within ${WITHIN_MS} ms; ${states.join(", ")}`);
  }
}

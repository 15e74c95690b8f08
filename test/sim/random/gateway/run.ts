import { openClient } from "../../../../src/client/internal/index.ts";
import { type CollectionGroup, defineMap } from "../../../../src/collections/index.ts";
import type { SeededRandom } from "../../../../src/env/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Home, isAlive, untilClosed } from "../collections/client.ts";
import { RENEW_EVERY_MS, serveWithBareMajority, takeEveryLock } from "../collections/liveness.ts";
import { HEAL_MS, Members } from "../collections/members.ts";
import type { CollectionsRunOptions } from "../collections/run.ts";
import { closeAll, newContext } from "../collections/setup.ts";
import { expectTurnsUsed } from "../collections/turns.ts";
import { JOB_EPISODES } from "../jobs/episodes.ts";
import { drawJobsPlan } from "../jobs/plan.ts";
import { comes, reportsWaiting } from "../nodes/operators.ts";
import { Accounts, audit, checkSum, transferOnMember, transferRemotely } from "./accounts.ts";
import { Actor, type GatewayContext, type Writer } from "./actor.ts";
import { Copies } from "./copies.ts";
import { addJob, areJobsDone, startWorker, Tasks } from "./jobs.ts";
import { Counts, Journal, Ledger } from "./ledger.ts";
import { Doors, FRONT_DOOR, LEASE_MS, LockWorkload, Stamps } from "./locks.ts";
import { execute, machineOn } from "./machine.ts";
import { FaultyProxy } from "./proxy.ts";
import { Registers, RegisterWorkload } from "./registers.ts";

const TOKEN = "the-token-of-this-run";
const Visits = defineMap<string, number>("visits");
const WRITES_PER_RUSH = 4;
const COLLECTIONS = [Accounts, Counts, Doors, Journal, Registers, Stamps, Tasks, Visits];
const HOSTS = ["web1", "web2", "web3", "weak"];
const DRAIN_MS = 120_000;

/** Runs clients and members side by side while requests, links, nodes and disks fail. One run in three also restores a backup. */
export async function runGateway(
  seed: number,
  options: CollectionsRunOptions = {},
): Promise<RunReport & { readonly calls: object }> {
  const simulation = new Simulation({ seed, ...options });
  forbidFalseProblems(simulation);
  const run = new GatewayRun(simulation);
  const verdict = await simulation.world
    .run(() => run.play())
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return { ...simulation.report(verdict, run.context.operations, []), calls: run.proxy.counts };
}

class GatewayRun {
  readonly context: GatewayContext;
  readonly proxy: FaultyProxy;
  readonly #random: SeededRandom;
  readonly #members: Members;
  readonly #ledger = new Ledger();
  readonly #locks = new LockWorkload();
  readonly #registers: RegisterWorkload;
  readonly #copies = new Copies();
  /** The programs that have not ended. */
  readonly #programs = new Set<{ readonly actor: Actor<unknown> }>();

  constructor(simulation: Simulation) {
    // The faults of a job run outlast a lease.
    const plan = drawJobsPlan(simulation.random.fork("gateway-plan"));
    this.context = { ...newContext(simulation, plan), losses: 0, lastId: 0 };
    this.proxy = new FaultyProxy(simulation);
    this.#random = simulation.random.fork("gateway");
    this.#members = new Members(this.context, plan, this.#random.fork("members"), (home) => this.#startMember(home));
    this.#registers = new RegisterWorkload(this.context);
    simulation.onEvent = () => this.#locks.checkHolders();
  }

  async play(): Promise<void> {
    const { context, proxy } = this;
    const members = this.#members;
    for (const home of await members.form()) this.#startMember(home);
    const correctClock = this.#setWrongClock();
    const clients = HOSTS.map((host) => this.#startClient(host));
    for (const actor of clients.slice(0, 2)) startWorker(actor, this.#ledger);
    this.#copies.follow(this.#random.pick(clients)).catch((error) => context.simulation.world.fail(error));
    const operator = new Actor(context, "operator", undefined);
    this.#repeat(operator, 1_500, async () => this.#startScript());
    this.#repeat(operator, 5_000, () => this.#freezeClient());
    proxy.faultPercent = this.#random.pick([5, 15, 30]);
    await members.sufferFaults(JOB_EPISODES);
    await members.heal();
    context.isCalm = false;
    if (this.#random.chance(1, 3)) await this.#restore(correctClock);
    proxy.faultPercent = 0;
    context.isOver = true;
    await this.#takeEveryLock(clients);
    await this.#awaitPrograms();
    await members.expect("the delayed requests arrive", 2 * DRAIN_MS, () => proxy.delayed === 0);
    // No call may fail from here on, even if the group has forgotten its session.
    await context.simulation.sleep(2 * LEASE_MS);
    context.isCalm = true;
    for (const actor of clients) {
      this.#startScript();
      this.#start(actor, () => this.#locks.operate(actor));
      for (const operate of this.#operationsOf(actor)) this.#start(actor, operate);
    }
    await this.#awaitPrograms();
    await this.#rushOneKey(clients);
    // A wrong clock delays each retry of a job by its error.
    correctClock();
    await this.#check();
    for (const actor of clients) this.#start(actor, () => actor.store.close());
    await this.#awaitPrograms();
    await members.reachSamePosition();
    await members.checkEqualStates();
    await this.#serveWithBareMajority();
    await closeAll(context);
  }

  /** The clients keep writing, which renews any claim that they have forgotten. */
  async #takeEveryLock(clients: readonly Actor[]): Promise<void> {
    let isWaiting = true;
    for (const actor of clients) {
      this.#start(actor, async () => {
        while (isWaiting) {
          await actor.sleep(RENEW_EVERY_MS);
          await this.#ledger.increment(actor);
        }
      });
    }
    await takeEveryLock(this.#members, [FRONT_DOOR], DRAIN_MS);
    isWaiting = false;
  }

  /** Members update one key while clients increment it. */
  async #rushOneKey(clients: readonly Actor[]): Promise<void> {
    const members = this.#members;
    const { simulation } = this.context;
    const update =
      ({ group }: Home) =>
      () =>
        group.collection(Visits).update("all", (count = 0) => count + 1);
    const writers = [
      ...[...members.homes, ...members.homes].map(update),
      ...clients.map(
        ({ store }) =>
          () =>
            store.collection(Visits).increment("all"),
      ),
    ];
    const repeat = async (write: () => Promise<unknown>): Promise<void> => {
      for (let count = 0; count < WRITES_PER_RUSH; count++) await write();
    };
    const state = () => members.stateOf(members.homes[0] as Home);
    await expectTurnsUsed((ms) => simulation.sleep(ms), state, Promise.all(writers.map(repeat)));
  }

  /** A new client, which also has the URLs of the dead members, must get a job done. */
  async #serveWithBareMajority(): Promise<void> {
    await serveWithBareMajority(this.#members);
    this.context.isCalm = true;
    const actor = this.#connect("scripts");
    this.#start(actor, () => addJob(actor, this.#ledger));
    await this.#awaitPrograms();
    startWorker(actor, this.#ledger);
    await this.#awaitJobs();
    this.#start(actor, () => actor.store.close());
    await this.#awaitPrograms();
    this.#ledger.check(this.#group);
  }

  get #group(): CollectionGroup {
    return (this.#members.homes[0] as Home).group;
  }

  #startMember(home: Home): void {
    const { node, group } = home;
    this.proxy.upstreams.serve(home, { group, collections: COLLECTIONS, machines: [machineOn(group)], token: TOKEN });
    const actor = new Actor(this.context, node.name, group, () => isAlive(home));
    const operate = async (): Promise<void> => {
      await group.when.online();
      if (actor.random.chance(1, 8)) await this.#locks.operate(actor as unknown as Writer);
      else await transferOnMember(actor, this.#ledger);
    };
    this.#repeat(actor, 1_500, () => untilClosed(operate()));
  }

  /** Returns a function that corrects it. */
  #setWrongClock(): () => void {
    const { machine } = this.#random.pick(this.#members.homes).node;
    // A gateway whose clock is far behind would accept a copy of request 1 that has outlasted its session.
    let offsetMs = this.#random.pick([0, -20_000, 20_000, ...(this.proxy.hasLongDelays ? [] : [-90_000, 90_000])]);
    machine.jumpWallClock(offsetMs);
    return () => {
      machine.jumpWallClock(-offsetMs);
      offsetMs = 0;
    };
  }

  #connect(host: string): Actor {
    const client = openClient(this.context.simulation.world.env(host), this.proxy.upstreams.urls, {
      token: TOKEN,
      fetch: this.proxy.fetchOn(host),
      consistency: host === "weak" ? "weak" : "strong",
    });
    return new Actor(this.context, host, client);
  }

  #startClient(host: string): Actor {
    this.context.simulation.world.node(host).jumpWallClock(this.#random.pick([0, 0, -3_600_000, 3_600_000]));
    const actor = this.#connect(host);
    const operations = this.#operationsOf(actor);
    for (const thinkMsMax of [300, 600]) this.#repeat(actor, thinkMsMax, () => actor.random.pick(operations)());
    this.#repeat(actor, 2_000, () => this.#locks.operate(actor));
    return actor;
  }

  #operationsOf(actor: Actor): readonly (() => Promise<void>)[] {
    const onRegister = () => this.#registers.operate(actor);
    return [
      () => this.#ledger.increment(actor),
      () => this.#ledger.append(actor),
      () => transferRemotely(actor, this.#ledger),
      () => this.#ledger.appendPair(actor),
      () => audit(actor),
      () => execute(actor, this.#ledger),
      () => addJob(actor, this.#ledger),
      ...(actor.name.startsWith("weak") ? [] : [onRegister, onRegister, onRegister]),
    ];
  }

  /** The first request of a session has special rules, so a run needs many short-lived clients. */
  #startScript(): void {
    const actor = this.#connect("scripts");
    this.#start(actor, async () => {
      // Waits while the host is paused.
      await actor.sleep(1);
      for (let left = actor.random.between(1, 2); left > 0; left--)
        await (actor.random.chance(1, 4) ? execute(actor, this.#ledger) : this.#ledger.append(actor));
      if (actor.random.chance(1, 2)) await actor.store.close();
    });
  }

  async #freezeClient(): Promise<void> {
    const { simulation } = this.context;
    const host = simulation.world.node(this.#random.pick([...HOSTS, "scripts"]));
    const before = host.heldEvents;
    simulation.trace.add(host.name, "is paused");
    const isLong = this.proxy.hasLongDelays && this.#random.chance(1, 6);
    host.pause();
    await simulation.sleep(isLong ? 100_000 : this.#random.between(500, 2 * LEASE_MS));
    host.resume();
    if (host.heldEvents > before) this.proxy.counts["client-paused"]++;
  }

  /** The clients keep running while all disks are lost. */
  async #restore(correctClock: () => void): Promise<void> {
    const { simulation } = this.context;
    const onLost = this.#ledger.checkpoint();
    await this.#group.sync();
    const chunks: Uint8Array[] = [];
    for await (const chunk of this.#group.export()) chunks.push(chunk);
    await simulation.sleep(this.#random.between(0, 2_000));
    onLost();
    this.context.losses++;
    // The backup lacks the latest locks, so only the end of their leases keeps them exclusive.
    await this.#members.restore(Buffer.concat(chunks), LEASE_MS);
    // The answer of a node whose clock is far ahead does not count, so the operator follows the advice of `waiting`.
    const { cast } = this.#members;
    const blamesClock = () => simulation.nodes.some((node) => reportsWaiting(node, /synchronize both clocks/));
    await comes(this.context, HEAL_MS, () => cast.areAllOnline || blamesClock(), 1_000);
    if (blamesClock()) correctClock();
    await this.#members.expect("all are online after the restore", HEAL_MS, () => cast.areAllOnline);
    simulation.faults.count("restore");
    await simulation.sleep(2 * LEASE_MS);
  }

  #start(actor: Actor<unknown>, run: () => Promise<void>): void {
    const program = { actor };
    this.#programs.add(program);
    run().then(
      () => this.#programs.delete(program),
      (error) => this.context.simulation.world.fail(error),
    );
  }

  #repeat(actor: Actor<unknown>, thinkMsMax: number, operate: () => Promise<void>): void {
    this.#start(actor, async () => {
      for (;;) {
        await actor.sleep(actor.random.between(1, thinkMsMax));
        if (this.context.isOver || !actor.isAlive()) return;
        await operate();
      }
    });
  }

  async #awaitPrograms(): Promise<void> {
    const waiting = () => [...this.#programs].flatMap(({ actor }) => (actor.isAlive() ? [actor.name] : []));
    if (!(await comes(this.context, DRAIN_MS, () => waiting().length === 0)))
      throw new RunViolation("waits-end", `${DRAIN_MS} ms after the faults, calls of ${waiting()} have not ended`);
  }

  async #awaitJobs(): Promise<void> {
    const group = this.#group;
    await group.sync();
    if (!(await comes(this.context, DRAIN_MS, () => areJobsDone(group))))
      throw new RunViolation("job-runs", `jobs have not ended: ${JSON.stringify(group.collection(Tasks).counts)}`);
  }

  async #check(): Promise<void> {
    const group = this.#group;
    await this.#awaitJobs();
    this.#ledger.check(group);
    this.#registers.check();
    this.#locks.check(group);
    checkSum("the last read", [...group.collection(Accounts).values()]);
    const difference = () => this.#copies.differenceTo(group) ?? "";
    await this.#members.settles("watched-changes", () => difference() === "", difference);
  }
}

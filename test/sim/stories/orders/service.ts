// The processes: three members that take orders, and a worker that calls the payment provider.
import * as mosaik from "../../../../src/index.ts";
import { createNode } from "../../../../src/network/index.ts";
import type { OperatedNode } from "../../../../src/operate/index.ts";
import type { SimApp, SimNode } from "../../../../src/sim/simulate.ts";
import type { StorySim } from "../story-sim.ts";
import { type Chore, choreQueuesOf } from "./chores.ts";
import { Ledger } from "./ledger.ts";
import { type Ending, type Mosaik, ordersOf, queuesOf } from "./machine.ts";
import { Provider } from "./provider.ts";

export interface Release {
  readonly mosaik: Mosaik;
  readonly createNode: typeof createNode;
}
export const CURRENT: Release = { mosaik, createNode };

/** What a node runs. The last build is only for the worker, which then no longer joins the orders. */
export type Build = "first release" | "new mosaik" | "version 2" | "reminders" | "only jobs";
export type Member = SimApp<ReturnType<Service["startMember"]>>;
export type Backup = readonly [group: string, bytes: Uint8Array];
type Moment = "timer" | "report";

export const TUNING = { snapshotEveryEntries: 64, versionDelayMs: 5_000 };
const ONLINE = { timeoutMs: 90_000 };
export const PATIENT = { timeoutMs: 30_000 };
const LEASE_MS = 5_000;
/** A rebuild takes no virtual time, so the story blocks the process for as long as one of a large state would. */
const REBUILD_MS = 200;

export class Service {
  readonly sim: StorySim;
  readonly provider: Provider;
  readonly ledger: Ledger;
  members: readonly Member[] = [];
  worker!: SimApp<unknown>;
  /** The next member that starts restores these. */
  backups: Backup[] = [];
  /** By order, a command that the leader sends just before that of the order's timer. */
  readonly races = new Map<string, mosaik.CommandOf<ReturnType<typeof ordersOf>>>();
  /** The commands that throw, in the processes that start from now on. */
  readonly bugs = new Set<Chore>(["survey", "mailed"]);
  readonly #first: Release;
  readonly #builds = new Map<string, Build>();
  /** By node, resolves when its process is no longer blocked. */
  readonly #blocks = new Map<string, Promise<void>>();
  readonly #waits = new Map<Moment, (member: Member) => void>();

  constructor(sim: StorySim, first: Release) {
    const fail = (violation: Error): void => sim.simulation.world.fail(violation);
    this.sim = sim;
    this.provider = new Provider(fail);
    this.ledger = new Ledger(this.provider, fail);
    this.#first = first;
    sim.simulation.creatorOf = ({ name }) => this.#releaseOf(name).createNode;
  }

  get nodes(): SimNode[] {
    return [...this.members, this.worker];
  }

  async start(): Promise<void> {
    const { sim } = this;
    const members = await sim.app(["ada", "bob", "cyd"], (network, name) => this.startMember(network, name));
    this.members = Object.values(members);
    this.worker = (await sim.app(["wes"], (network, name) => this.#startWorker(network, name))).wes;
    await this.untilOnline();
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.sim.random() * items.length)] as T;
  }

  between(from: number, to: number): number {
    return Math.floor(from + this.sim.random() * (to - from));
  }

  shuffled<T>(items: readonly T[]): T[] {
    const places = new Map(items.map((item) => [item, this.sim.random()]));
    return [...items].sort((a, b) => (places.get(a) as number) - (places.get(b) as number));
  }

  buildOf(name: string): Build {
    return this.#builds.get(name) ?? "first release";
  }

  /** Stops a node, gracefully or by a crash. Its next process runs this build. */
  async install(node: SimNode, build: Build): Promise<void> {
    if (this.sim.random() < 0.5) await this.sim.simulation.node(node.name).close();
    node.crash();
    this.#builds.set(node.name, build);
  }

  async deploy(node: SimNode, build: Build): Promise<void> {
    await this.install(node, build);
    // A worker that kept its copy of the orders would report `unjoined-stores`.
    await this.restart([node], { keepDisk: build !== "only jobs" });
  }

  async restart(nodes: readonly SimNode[], { downMs = 0, keepDisk = true } = {}): Promise<void> {
    for (const node of nodes) node.crash();
    await this.sim.sleep(downMs);
    for (const node of nodes) await node.restart({ keepDisk });
    await this.untilOnline();
  }

  async untilOnline(): Promise<void> {
    for (const member of this.members)
      await member.run(({ orders, jobs }) => Promise.all([orders.when.online(ONLINE), jobs.when.online(ONLINE)]));
  }

  /** Resolves with the next member that is about to send the command of a timer, or of a job's end. */
  async next(moment: Moment): Promise<Member> {
    const member = new Promise<Member>((resolve) => this.#waits.set(moment, resolve));
    const timeout = this.sim.until(() => !this.#waits.has(moment), { withinMs: 60_000 });
    return (await Promise.race([member, timeout])) as Member;
  }

  /** Takes the steps of `mosaik backup --all`, slowly enough that orders move on between the two groups. */
  backUpAll(): Promise<Backup[]> {
    const member = this.pick(this.members);
    const { collections } = member.network as unknown as OperatedNode;
    return member.run(async ({ orders, jobs }) => {
      const control = (action: "pause" | "resume") =>
        collections.controlOutbox(jobs.id, { action, id: "backup" }, new AbortController().signal);
      const backups: Backup[] = [];
      await control("pause");
      for (const group of [jobs, orders]) {
        const chunks: Uint8Array[] = [];
        for await (const chunk of group.export()) chunks.push(chunk);
        backups.push([group.name, Buffer.concat(chunks)]);
        await this.sim.sleep(this.sim.random() * 1_000);
      }
      await control("resume");
      return backups;
    });
  }

  startMember(network: mosaik.Network, name: string) {
    for (const backup of this.backups.splice(0)) this.sim.putBackup(this.sim.simulation.node(name), ...backup);
    const api = this.#releaseOf(name).mosaik;
    const { Charges, Refunds, Deadlines } = queuesOf(api);
    const { Mails, Invoices } = choreQueuesOf(api);
    const machine = this.#machineOf(name, (id) => {
      this.#reach("timer", name);
      const race = this.races.get(id);
      this.races.delete(id);
      if (race !== undefined) orders.execute(race).catch(ignoreExpected);
    });
    const orders = network.groups.join("orders", { machine, expect: 3, tuning: TUNING });
    const jobs = network.collections.join("jobs", { expect: 3, tuning: TUNING });
    const endingOf = (job: mosaik.EndedJob<string, string>): Ending => {
      this.#reach("report", name);
      return { id: job.value, ok: job.ok, outcome: job.ok ? job.result : job.failure.reason };
    };
    if (this.#versionOf(name) === 2) {
      api.deliverJobs(orders, jobs, Mails, { onEnd: (job) => ({ mailed: job.value }) });
      api.deliverJobs(orders, jobs, Invoices);
      api.deliverJobs(orders, jobs, Charges, { onEnd: (job) => ({ chargeEnded: endingOf(job) }) });
      api.deliverJobs(orders, jobs, Refunds, { onEnd: (job) => ({ refundEnded: endingOf(job) }) });
    } else for (const queue of [Charges, Refunds]) api.deliverJobs(orders, jobs, queue);
    api.deliverJobs(orders, jobs, Deadlines);
    const retries = { leaseMs: LEASE_MS, attempts: 100, backoffMs: 200 };
    jobs.collection(Deadlines).work(async ({ value }) => void (await orders.execute({ expire: value })), retries);
    const invoices = jobs.collection(Invoices);
    return { orders, jobs, charge: jobs.collection(Charges), refund: jobs.collection(Refunds), invoices };
  }

  #startWorker(network: mosaik.Network, name: string): void {
    const api = this.#releaseOf(name).mosaik;
    const { Charges, Refunds } = queuesOf(api);
    const role = { leadership: "observer", expect: 3, tuning: TUNING } as const;
    const jobs = network.collections.join("jobs", role);
    const orders =
      this.#builds.get(name) === "only jobs"
        ? undefined
        : network.groups.join("orders", { ...role, machine: this.#machineOf(name, () => {}) });
    const handle = async (kind: "charge" | "refund", job: mosaik.Job<string, string>): Promise<string> => {
      const { value: id, idempotencyKey, signal } = job;
      const cause = this.ledger.causes.get(`${kind} ${id}`);
      await network.clock.sleep(this.sim.random() * 300, { signal });
      const receipt = this.provider.request(kind, id, idempotencyKey);
      // From here on, only the provider's answer goes wrong.
      if (cause === "error") throw new Error("the provider answered 500");
      if (cause === "unavailable" && this.provider.countOf(kind, id) === 1) throw new api.Rejection(cause);
      const hangs = cause === "cancelled" || cause === "deleted" || cause === "worker-lost";
      await network.clock.sleep(hangs ? 3_600_000 : this.sim.random() * 300, { signal });
      const ending = { id, ok: receipt !== undefined, outcome: receipt ?? "declined" };
      await orders?.execute(kind === "charge" ? { chargeEnded: ending } : { refundEnded: ending });
      if (receipt === undefined) throw new api.Rejection("declined");
      return receipt;
    };
    // Without `onEnd`, a job that fails for good would leave its order open.
    const options = { concurrency: 50, leaseMs: LEASE_MS, backoffMs: 200, attempts: orders === undefined ? 3 : 100 };
    jobs.collection(Charges).work((job) => handle("charge", job), options);
    jobs.collection(Refunds).work((job) => handle("refund", job), options);
    jobs.collection(choreQueuesOf(api).Mails).work(() => {}, { concurrency: 150 });
  }

  #machineOf(name: string, onTimer: (id: string) => void) {
    const build = this.buildOf(name);
    return ordersOf(this.#releaseOf(name).mosaik, this.#versionOf(name), build === "reminders", {
      bugs: [...this.bugs],
      onThrow: () => this.#block(name, REBUILD_MS),
      onTimer,
      onStep: (id, steps) => {
        this.ledger.seen.add(`${build} runs version ${steps.at(-1)?.version}`);
        this.ledger.onStep(id, steps);
      },
    });
  }

  /** Blocks add up, because a process runs the rest of the current event before it pauses. */
  #block(name: string, forMs: number): void {
    const { machine: host } = this.sim.simulation.node(name);
    const { life } = host;
    const block = (host.isPaused ? this.#blocks.get(name) : undefined) ?? Promise.resolve();
    const last: Promise<void> = block.then(async () => {
      await this.sim.sleep(forMs);
      if (host.life === life && this.#blocks.get(name) === last) host.resume();
    });
    this.#blocks.set(name, last);
    host.pause();
  }

  #versionOf(name: string): 1 | 2 {
    return ["version 2", "reminders"].includes(this.buildOf(name)) ? 2 : 1;
  }

  #releaseOf(name: string): Release {
    return this.#builds.has(name) ? CURRENT : this.#first;
  }

  #reach(moment: Moment, name: string): void {
    this.#waits.get(moment)?.(this.members.find((member) => member.name === name) as Member);
    this.#waits.delete(moment);
  }
}

/** Rethrows an error unless a fault or the order's state explains it. */
export function ignoreExpected(error: unknown): undefined {
  const codes = ["command-rejected", "group-offline", "outcome-unknown", "result-unavailable", "closed"] as const;
  if (!mosaik.MosaikError.is(error, ...codes)) throw error;
}

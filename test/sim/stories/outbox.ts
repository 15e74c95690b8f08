import { deepEqual, equal, ok } from "node:assert/strict";
import { internalCallsOf } from "../../../src/groups/index.ts";
import {
  type ApplyContext,
  defineMachine,
  deliverJobs,
  emit,
  MosaikError,
  type Network,
  Rejection,
} from "../../../src/index.ts";
import { createNode } from "../../../src/network/index.ts";
import type { OperatedNode } from "../../../src/operate/index.ts";
import type { SimApp } from "../../../src/sim/simulate.ts";
import { defineList, defineQueue } from "../../compat/builds/builds.ts";
import { RunViolation } from "../invariants/index.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

const NAMES = ["ada", "bob", "cyd"] as const;
/** A finished job is forgotten, so that its id cannot hide a second delivery. */
const Mails = defineQueue<string>("mails", { keepDoneMs: 0 });
const Sent = defineList<string>("sent");

/** Version 2 emits two values for each order, and keeps a list of them. Some orders throw after emitting. */
function shopOf(version: number, define = defineMachine) {
  const order = (state: { emitted: string[] }, id: number, context: ApplyContext): string[] => {
    const values = [`${id}a`, `${id}b`].filter((value) => version > 1 && emit(context, Mails, value, { key: "all" }));
    if (id % 7 === 3) throw new Rejection("sold-out");
    state.emitted.push(...values);
    if (id % 7 === 5) throw new Error("a bug");
    return values;
  };
  return define("shop", {
    version,
    ...(version > 1 && { emits: [Mails] }),
    state: () => ({ emitted: [] as string[] }),
    commands: { order, preorder: order },
    queries: { emitted: (state) => state.emitted },
  });
}

/** The mosaik that runs version 1. */
export interface FirstRelease {
  readonly createNode: typeof createNode;
  readonly defineMachine: typeof defineMachine;
}

type Backup = readonly [group: string, bytes: Uint8Array];
type App = SimApp<ReturnType<Service["start"]>>;

class Service {
  readonly upgraded = new Set<string>();
  /** The values of the orders that succeeded. */
  acknowledged: string[] = [];
  apps: App[] = [];
  delivers = true;
  /** The next node that starts restores these. */
  backups: Backup[] = [];
  /** Called once, after a member has added jobs and before it removes their messages. */
  onDelivered: ((app: App) => void) | undefined;
  readonly #sim: StorySim;
  readonly #first: FirstRelease;
  #orders = 0;

  constructor(sim: StorySim, first: FirstRelease) {
    this.#sim = sim;
    this.#first = first;
    sim.simulation.creatorOf = ({ name }) => (this.upgraded.has(name) ? createNode : first.createNode);
  }

  start(network: Network, name: string) {
    for (const backup of this.backups.splice(0)) this.#sim.putBackup(this.#sim.simulation.node(name), ...backup);
    const machine = this.upgraded.has(name) ? shopOf(2) : shopOf(1, this.#first.defineMachine);
    const shop = network.groups.join("shop", { machine, expect: 3, tuning: { snapshotEveryEntries: 16 } });
    const jobs = network.collections.join("jobs", { expect: 3 });
    if (!this.upgraded.has(name) || !this.delivers) return { shop, jobs };
    const calls = internalCallsOf(shop);
    const { feed } = calls;
    calls.feed = (...call) => {
      this.onDelivered?.(this.apps.find((app) => app.name === name) as App);
      this.onDelivered = undefined;
      return feed(...call);
    };
    deliverJobs(shop, jobs, Mails);
    const retries = { leaseMs: 5_000, attempts: 100, backoffMs: 10 };
    jobs.collection(Mails).work((job) => job.finish((on) => void on(jobs.collection(Sent)).push(job.value)), retries);
    return { shop, jobs };
  }

  pick(apps = this.apps): App {
    return apps[Math.floor(this.#sim.random() * apps.length)] as App;
  }

  async order(count: number, apps = this.apps): Promise<void> {
    for (let left = count; left > 0; left--) {
      try {
        const { result } = await this.pick(apps).run(({ shop }) =>
          shop.execute({ order: ++this.#orders }, { timeoutMs: 3_000 }),
        );
        this.acknowledged.push(...result);
      } catch (error) {
        const isExpected = MosaikError.is(
          error,
          "command-rejected",
          "command-failed",
          "group-offline",
          "outcome-unknown",
          "result-unavailable",
          "closed",
        );
        if (!isExpected) throw error;
      }
      await this.#sim.sleep(this.#sim.random() * 200);
    }
  }

  async restart(apps: readonly App[], keepDisk = true): Promise<void> {
    for (const app of apps) app.crash();
    for (const app of apps) await app.restart({ keepDisk });
    const deadline = { timeoutMs: 90_000 };
    for (const app of apps)
      await app.run(({ shop, jobs }) => Promise.all([shop.when.online(deadline), jobs.when.online(deadline)]));
  }

  /** Takes the steps of `mosaik backup --all`, with orders between them. */
  backUpAll(): Promise<Backup[]> {
    const app = this.pick();
    const { collections } = app.network as unknown as OperatedNode;
    return app.run(async ({ shop, jobs }) => {
      const control = (action: "pause" | "resume") =>
        collections.controlOutbox(jobs.id, { action, id: "backup" }, new AbortController().signal);
      const backups: Backup[] = [];
      await control("pause");
      for (const group of [jobs, shop]) {
        const chunks: Uint8Array[] = [];
        for await (const chunk of group.export()) chunks.push(chunk);
        backups.push([group.name, Buffer.concat(chunks)]);
        await this.order(4);
      }
      await control("resume");
      return backups;
    });
  }

  async check(after: string): Promise<void> {
    await this.#sim.sleep(10_000);
    const { emitted, sent } = await this.pick().run(async ({ shop, jobs }) => {
      await jobs.sync();
      return { emitted: (await shop.query("emitted")).result, sent: [...jobs.collection(Sent)] };
    });
    if (`${sent}` !== `${emitted}`)
      throw new RunViolation(
        "exactly-once",
        `after ${after}, the commands emitted ${emitted}, but the jobs were ${sent}`,
      );
    deepEqual(
      this.acknowledged.filter((value) => !sent.includes(value)),
      [],
    );
    const codes = this.apps.flatMap(({ network }) => network.status().problems.map(({ code }) => code));
    deepEqual(
      codes.filter((code) => code.startsWith("outbox")),
      [],
    );
  }
}

export async function emitThroughFaults(
  sim: StorySim,
  first: FirstRelease = { createNode, defineMachine },
): Promise<void> {
  const service = new Service(sim, first);
  const apps = Object.values(await sim.app(NAMES, (network, name) => service.start(network, name)));
  service.apps = apps;
  await service.pick().run(({ shop }) => shop.execute({ order: -1 }));
  // The second step is a rollback.
  for (const name of ["ada", "ada", "bob", "ada", "cyd"]) {
    await service.order(2);
    if (!service.upgraded.delete(name)) service.upgraded.add(name);
    await service.restart(apps.filter((app) => app.name === name));
  }
  equal(service.acknowledged.length, 0);
  deepEqual((await service.pick().run(({ shop }) => shop.execute({ preorder: 0 }))).result, ["0a", "0b"]);
  await service.order(7);
  await service.check("the deploy");

  for (const fault of ["crash", "partition", "crash"]) {
    const victim = new Promise<App>((resolve) => {
      service.onDelivered = (app) => {
        sim.cut(
          app,
          apps.filter((other) => other !== app),
        );
        resolve(app);
      };
    });
    while (service.onDelivered !== undefined) await service.order(1);
    const app = await victim;
    if (fault === "crash") app.crash();
    await service.order(
      5,
      apps.filter((other) => other !== app),
    );
    sim.heal();
    if (fault === "crash") await service.restart([app]);
    else await sim.sleep(3_000);
  }
  await service.check("crashes and a partition");

  service.delivers = false;
  await service.restart(apps);
  await service.order(4);
  for (const app of apps) await app.run(({ shop }) => shop.compact());
  await service.order(7);
  service.delivers = true;
  await service.restart([service.pick()], false);
  await service.check("a new member got the messages from a snapshot");

  await service.restart(apps);
  const beforeBackup = [...service.acknowledged];
  const backups = await service.backUpAll();
  await service.check("a backup");
  sim.allowRivals();
  service.backups = backups;
  await service.restart(apps, false);
  service.acknowledged = beforeBackup;
  await service.order(7);
  await service.check("a restore");
  ok(service.acknowledged.length >= 30);
}

story("each emitted value becomes one job, in order, through a deploy, faults and a restore", emitThroughFaults);

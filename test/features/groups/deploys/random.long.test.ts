// Mixes correct and hurried deploys, rollbacks, compactions, crashes and partitions, under a load with repeated calls.
import { deepEqual, equal, ok } from "node:assert/strict";
import type { SeededRandom } from "../../../../src/env/index.ts";
import { deliverJobs } from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { type Build, office, REMINDER_MS, Receipts, Service, VOTERS } from "./office-kit.ts";

const ALL = [...VOTERS, "observer"];
const STEPS = 8;

class Run {
  readonly #nodes: Nodes;
  readonly #random: SeededRandom;
  readonly #service: Service;
  /** The members that callers use. */
  readonly #loaded = new Set(ALL);
  readonly #trail: string[] = [];
  #build: Build = { cents: 200, hasEffects: true };
  #previous: Build = this.#build;
  /** It stays set after it was needed, and must not accept a later change. */
  #acceptHistory: number | undefined;
  #isOver = false;

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
    this.#random = nodes.world.random.fork("deploys");
    this.#service = new Service(nodes, VOTERS, this.#random.pick(["stores", "files"] as const));
  }

  async play(): Promise<void> {
    const steps = {
      correct: () => this.#deployCorrectly(),
      rolling: () => this.#rollHurriedly(),
      together: () => this.#replaceAll(),
      undecided: () => this.#replaceAfterCompaction(),
      crashed: () => this.#crashAll(),
      faults: () => this.#disturb(),
    };
    await this.#restartAll(this.#build);
    await this.#service.ready(...ALL);
    const callers = ALL.map((name) => this.#call(name));
    try {
      for (let step = 0; step < STEPS; step++) {
        const [name, run] = this.#random.pick(Object.entries(steps));
        this.#trail.push(name);
        await this.#nodes.sleep(this.#random.between(0, 1_500));
        await run();
        await this.#service.expectPrices(...ALL);
      }
    } catch (cause) {
      if (cause instanceof Error) cause.message += `\nafter ${this.#trail.join(", ")}`;
      throw cause;
    } finally {
      this.#isOver = true;
    }
    await Promise.all(callers);
    await this.#checkEffects();
    this.#service.expectHalts();
  }

  async #call(name: string): Promise<void> {
    while (!this.#isOver) {
      await this.#nodes.sleep(this.#random.between(1, 1_200));
      const { groups, tried } = this.#service;
      if (!this.#loaded.has(name) || !groups.has(name)) continue;
      const isRepeat = tried.length > 0 && this.#random.chance(1, 3);
      const call = isRepeat ? this.#service.order(name, this.#random.pick(tried)) : this.#service.buy(name);
      // A call in a process that crashes never ends.
      await this.#nodes.within(2_000, call).catch(() => {});
    }
  }

  async #start(name: string, build: Build): Promise<void> {
    await this.#service.start(name, office(build), { acceptHistory: this.#acceptHistory });
  }

  async #restartAll(build: Build): Promise<void> {
    await this.#service.stop(...ALL);
    for (const name of this.#shuffled(ALL)) {
      await this.#start(name, build);
      await this.#nodes.sleep(this.#random.pick([0, 0, 300, 3_000]));
    }
  }

  #shuffled(names: readonly string[]): string[] {
    const drawn = names.map((name) => ({ name, rank: this.#random.uint32() }));
    return drawn.sort((a, b) => a.rank - b.rank).map(({ name }) => name);
  }

  #adopt(build: Build): void {
    [this.#previous, this.#build] = [this.#build, build];
  }

  /** A new price, or the rollback of one. Every member then has an order in its log that this build would change. */
  async #hurriedBuild(): Promise<Build> {
    await this.#service.buy("ada");
    await this.#service.expectPrices(...ALL);
    const isRollback = this.#previous.cents !== this.#build.cents && this.#random.chance(1, 3);
    if (isRollback) return { ...this.#build, cents: this.#previous.cents as number };
    return {
      ...this.#build,
      cents: (this.#build.cents as number) + 100,
      ...(this.#random.chance(1, 4) && { version: 2 }),
    };
  }

  /** Adds or rolls back a field, or adds the migration. No member may wait or report anything. */
  async #deployCorrectly(): Promise<void> {
    const fields = this.#build.fields?.length ? [] : [`field${this.#trail.length}`];
    const build: Build = { ...this.#build, ...(this.#random.chance(1, 4) ? { version: 2 } : { fields }) };
    const logged = this.#nodes.log.length;
    if (this.#random.chance(1, 3)) await this.#restartAll(build);
    else
      for (const name of this.#shuffled(ALL)) {
        if (this.#random.chance(1, 4)) this.#service.crash(name);
        await this.#start(name, build);
        await this.#service.ready(name);
      }
    await this.#service.ready(...ALL);
    this.#adopt(build);
    deepEqual(
      this.#nodes.log.slice(logged).filter(({ message }) => /gave a different|differs?\b/.test(message)),
      [],
    );
  }

  /** The first member must stop the deploy. It is then rolled back, or the others are replaced anyway, as pm2 does. */
  async #rollHurriedly(): Promise<void> {
    const build = await this.#hurriedBuild();
    const [first, ...others] = this.#shuffled(VOTERS) as [string, string, string];
    await this.#service.stop(first);
    if (this.#random.chance(1, 2)) {
      await this.#service.buy(others[0]);
      for (const name of others) await this.#service.of(name).compact();
      await this.#service.buy(others[0]);
    }
    await this.#start(first, build);
    await this.#service.numberOf(first);
    await this.#service.expectPrices(...others);
    ok(!this.#nodes.network(first).status().ready, "the first member of a hurried deploy must stay unready");
    if (this.#random.chance(1, 2)) return this.#start(first, this.#build);
    for (const name of ["observer", ...others]) {
      await this.#start(name, build);
      await this.#nodes.sleep(this.#random.pick([0, 2_000]));
    }
    this.#adopt(build);
  }

  /** Needs no operator, even if a member crashes or is cut off during the takeover. */
  async #replaceAll(): Promise<void> {
    const build = await this.#hurriedBuild();
    // These are still in flight when the members stop.
    for (const name of ALL)
      void this.#nodes
        .sleep(this.#random.between(0, 300))
        .then(() => this.#service.buy(name, 3))
        .catch(() => {});
    await this.#service.stop(...ALL);
    for (const name of this.#shuffled(ALL)) await this.#start(name, build);
    this.#adopt(build);
    if (this.#random.chance(1, 4)) return;
    const isReady = (name: string): boolean => this.#nodes.network(name).status().ready;
    const hasLeader = (name: string): boolean => this.#service.of(name).leader !== undefined;
    await this.#nodes.within(
      30_000,
      this.#nodes.until(() => VOTERS.some(this.#random.pick([isReady, hasLeader]))),
    );
    await this.#nodes.sleep(this.#random.between(0, 60));
    await this.#disturb(false);
  }

  async #disturb(mayCompact = true): Promise<void> {
    const some = this.#shuffled(ALL).slice(0, this.#random.between(1, ALL.length));
    const fault = this.#random.pick(mayCompact ? ["crash", "cut", "compact", "wipe"] : ["crash", "cut"]);
    this.#trail.push(`${fault} ${some.join(" ")}`);
    if (fault === "compact") for (const name of some) await this.#service.of(name).compact();
    if (fault === "crash") this.#service.crash(...some);
    if (fault === "cut")
      this.#nodes.cut(
        some,
        ALL.filter((name) => !some.includes(name)),
      );
    if (fault === "wipe") {
      await this.#service.stop("observer");
      this.#service.disks.delete("observer");
    }
    await this.#nodes.sleep(this.#random.pick([0, 500, 8_000]));
    this.#nodes.heal();
    for (const name of ALL) if (!this.#service.groups.has(name)) await this.#start(name, this.#build);
  }

  /** One voter replays nothing, and so looks like the previous build. */
  async #replaceAfterCompaction(): Promise<void> {
    this.#loaded.clear();
    await this.#nodes.sleep(12_000);
    const build = await this.#hurriedBuild();
    await this.#nodes.sleep(2 * REMINDER_MS);
    const [compacted, other] = this.#shuffled(VOTERS) as [string, string];
    await this.#service.of(compacted).compact();
    await this.#restartAll(build);
    for (const name of ALL) this.#loaded.add(name);
    await this.#accept(await this.#service.numberOf(other), build);
  }

  /** The members halt. A rollback keeps all prices, while accepting the change promises only one state. */
  async #crashAll(): Promise<void> {
    const build = { ...this.#build, cents: (await this.#hurriedBuild()).cents as number };
    await this.#nodes.sleep(3_000);
    this.#service.crash(...ALL);
    await this.#restartAll(build);
    const number = await this.#service.numberOf("ada");
    if (this.#random.chance(1, 2)) return this.#restartAll(this.#build);
    await this.#accept(number, build);
    const { result } = await this.#service.of("ada").query("orders", { timeoutMs: 30_000 });
    this.#service.answers.length = 0;
    for (const id of this.#service.told.keys()) {
      ok(result.has(id), `${id} is lost`);
      this.#service.told.set(id, result.get(id)?.cents as number);
    }
  }

  async #accept(number: number, build: Build): Promise<void> {
    this.#acceptHistory = number;
    await this.#restartAll(build);
    await this.#service.ready(...ALL);
    this.#adopt(build);
  }

  /** All members have one state, in which each order has had one sale, one reminder, and one receipt with its price. */
  async #checkEffects(): Promise<void> {
    await this.#nodes.sleep(5_000);
    const { result: orders } = await this.#service.of("ada").query("orders");
    for (const name of ALL) deepEqual((await this.#service.of(name).query("orders")).result, orders);
    deepEqual(
      [...orders].filter(([, { sales, reminders }]) => sales !== 1 || reminders !== 1),
      [],
    );
    const jobs = this.#nodes.network("ada").collections.join("jobs", { expect: 1 });
    const receipts: [string, number][] = [];
    jobs.collection(Receipts).work(({ value }) => void receipts.push([value.id, value.cents]), { concurrency: 64 });
    deliverJobs(this.#service.of("ada"), jobs, Receipts);
    await this.#nodes.within(
      30_000,
      this.#nodes.until(() => receipts.length >= orders.size),
      "the delivery",
    );
    await this.#nodes.sleep(1_000);
    equal(receipts.length, orders.size);
    deepEqual(new Map(receipts), new Map(Array.from(orders, ([id, { cents }]) => [id, cents])));
  }
}

scenario("no deploy changes an acknowledged order, and a restart ends every wait", (nodes) => new Run(nodes).play());

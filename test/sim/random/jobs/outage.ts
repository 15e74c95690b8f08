import { defineList, defineLocks, defineMap, defineQueue, MosaikError } from "../../../../src/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Client, type Home, pause } from "../collections/client.ts";
import { Members } from "../collections/members.ts";
import type { CollectionsRunOptions } from "../collections/run.ts";
import { closeAll, newContext } from "../collections/setup.ts";
import { comes } from "../nodes/operators.ts";
import { JOB_EPISODES } from "./episodes.ts";
import { checkFairness } from "./fairness.ts";
import { drawJobsPlan } from "./plan.ts";

const OUTAGE_MS = 3_600_000;
const MAX_BYTES = 256 * 1_024;
/** The producers offer about twice what the group can hold. They do so in bursts, because the hour is cheap to simulate only while the group hibernates. */
const BURST_ITEMS = 8;
const BURST_MS = 5_000;
const ITEM_BYTES = 2_000;
const THINK_MS_MAX = 600_000;
/** Half of what queues must leave free. */
const NEIGHBOR_VALUE = "x".repeat(MAX_BYTES / 32);
const LEASE_MS = 600_000;
const DRAIN_MS = LEASE_MS + 60_000;
const SET_CLOCKS_EVERY_MS = 60_000;

const Orders = defineList<string>("orders", { maxLength: 4 });
const Billing = defineQueue<string, void, string>("billing");
const Sessions = defineMap<string, string>("sessions");
const Locks = defineLocks("locks");

/** Every job fails for an hour, with faults at some point. Maps and locks must keep working, and afterwards the queue must drain and be fair. */
export async function runOutage(seed: number, options: CollectionsRunOptions = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, virtualMsMax: 2 * OUTAGE_MS, ...options });
  forbidFalseProblems(simulation, ["queue-failing"]);
  const run = new OutageRun(simulation);
  const verdict = await simulation.world
    .run(() => run.play())
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, run.members.context.operations, []);
}

class OutageRun {
  readonly members: Members;
  readonly #faultsAtMs: number;
  readonly #progress: string | undefined;
  /** The acknowledged items whose jobs have neither succeeded nor been seen to fail. */
  readonly #open = new Set<string>();
  #isOutage = true;

  constructor(simulation: Simulation) {
    const random = simulation.random.fork("outage-plan");
    const base = drawJobsPlan(random);
    // An import would not fit into this small group.
    const faults = base.faults.filter((kind) => kind !== "import").slice(0, 3);
    const plan = { ...base, faults, maxBytes: MAX_BYTES };
    this.#faultsAtMs = random.below(OUTAGE_MS);
    this.#progress = random.chance(1, 2) ? "p".repeat(random.between(1, 3_000)) : undefined;
    this.members = new Members(newContext(simulation, plan), plan, simulation.random.fork("outage"), (home) =>
      this.#startPrograms(home),
    );
  }

  async play(): Promise<void> {
    const { members } = this;
    const { context } = members;
    for (const home of await members.form()) this.#startPrograms(home);
    this.#keepClocksSet();
    await context.simulation.sleep(this.#faultsAtMs);
    await members.sufferFaults(JOB_EPISODES);
    await members.heal();
    await context.simulation.sleep(OUTAGE_MS - this.#faultsAtMs);
    context.isOver = true;
    await context.simulation.sleep(BURST_MS);
    await this.#recover(members.homes[0] as Home);
    await checkFairness(members);
    await members.reachSamePosition();
    await members.checkEqualStates();
    await closeAll(context);
  }

  /** Does what NTP would. Otherwise the clocks would drift minutes apart in an hour, and nodes would reject each other's entries. */
  #keepClocksSet(): void {
    const { world, nodes } = this.members.context.simulation;
    const env = world.env("sim");
    for (const { machine } of nodes) machine.jumpWallClock(env.clock.wallMs() - machine.env.clock.wallMs());
    env.after(SET_CLOCKS_EVERY_MS, () => this.#keepClocksSet());
  }

  #startPrograms(home: Home): void {
    const billing = home.group.collection(Billing);
    billing.follow(home.group.collection(Orders));
    billing.work(
      async ({ value, save }) => {
        if (!this.#isOutage) return void this.#open.delete(value);
        if (this.#progress !== undefined) await save(this.#progress);
        // The stack would bring the paths of this host into the state.
        throw Object.assign(new Error("the payment provider is down"), { stack: "s".repeat(500) });
      },
      { concurrency: 4, attempts: 2, leaseMs: LEASE_MS, backoffMs: 200 },
    );
    const running = this.members.addClient(home).runProgram((client) => this.#produce(client));
    running.catch((error: unknown) => this.members.context.simulation.world.fail(error));
  }

  async #produce(client: Client): Promise<void> {
    const { group, home, random } = client;
    for (;;) {
      await pause(home, random.between(1_000, THINK_MS_MAX));
      if (client.isStopping) return;
      for (let left = BURST_ITEMS; left > 0; left--) {
        const item = `${client.unique()}`.padEnd(ITEM_BYTES);
        this.#open.add(item);
        const pushed = await client.call("push", (options) => group.collection(Orders).push(item, options), isFull);
        if (pushed.type !== "ok") this.#open.delete(item);
      }
      await pause(home, 1_000);
      await this.#useNeighbor(client, "set", (options) =>
        group.collection(Sessions).set("ada", NEIGHBOR_VALUE, options),
      );
      await this.#useNeighbor(client, "delete", (options) => group.collection(Sessions).delete("ada", options));
      await this.#useNeighbor(client, "lock", async (options) =>
        (await group.collection(Locks).tryAcquire(`${client.id}`, options))?.release(),
      );
    }
  }

  async #useNeighbor(
    client: Client,
    what: string,
    call: (options: { readonly timeoutMs: number }) => Promise<unknown>,
  ): Promise<void> {
    const result = await client.call(what, call, (error) => isFull(error) || MosaikError.is(error, "lease-lost"));
    if (result.type !== "ok" && isFull(result.error))
      throw new RunViolation(
        "job-neighbors",
        `failed jobs have left no room for a ${what}: ${result.error}`,
        result.error,
      );
  }

  /** The other system is back, and an operator clears the failed jobs. Every other item must still run. */
  async #recover({ group }: Home): Promise<void> {
    const { context } = this.members;
    const billing = group.collection(Billing);
    this.#isOutage = false;
    await context.simulation.sleep(5_000);
    if (billing.counts.failed === 0) throw new RunViolation("job-runs", "no job has failed during the outage");
    for (const { value } of billing.jobs("failed")) this.#open.delete(value);
    await billing.clear({ state: "failed" });
    if (await comes(context, DRAIN_MS, () => this.#open.size === 0, 250)) return;
    throw new RunViolation(
      "job-runs",
      `${this.#open.size} items have not run after the outage: ${JSON.stringify(billing.counts)}`,
    );
  }
}

function isFull(error: unknown): boolean {
  return MosaikError.is(error, "group-full");
}

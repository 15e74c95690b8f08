import { assert } from "../../../../src/env/index.ts";
import { startOf } from "../../../../src/groups/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import type { Build } from "../../../compat/builds/builds.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { type JobInvariantName, RunViolation } from "../../invariants/index.ts";
import type { Home } from "../collections/client.ts";
import { serveWithBareMajority, takeEveryLock } from "../collections/liveness.ts";
import { HEAL_MS, Members } from "../collections/members.ts";
import type { CollectionsRunOptions } from "../collections/run.ts";
import { closeAll, newContext } from "../collections/setup.ts";
import { comes } from "../nodes/operators.ts";
import { drawRegions } from "../regions.ts";
import { JOB_EPISODES } from "./episodes.ts";
import { Handlers } from "./handlers.ts";
import { Ledger, OPEN_STATES } from "./ledger.ts";
import { drawJobsPlan } from "./plan.ts";
import { Producers } from "./producer.ts";
import { queueOf } from "./queues.ts";
import type { JobsStage } from "./stage.ts";
import { Workers } from "./worker.ts";

const CALM_MS = 1_000;
/** Covers the backlog at the lowest rate, and the backoff of a job that has lost several workers. */
const DRAIN_MS = 120_000;

/** Runs producers and workers on all members while links, nodes and disks fail. Then the faults end, and every job must end. */
export async function runJobs(seed: number, options: CollectionsRunOptions = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options });
  forbidFalseProblems(simulation);
  drawRegions(simulation);
  const run = new JobsRun(simulation, options.release);
  const verdict = await simulation.world
    .run(() => run.play())
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, run.stage.context.operations, []);
}

class JobsRun {
  readonly stage: JobsStage;
  readonly #members: Members;
  readonly #producers: Producers;

  constructor(simulation: Simulation, release: Build | undefined) {
    const plan = drawJobsPlan(simulation.random.fork("jobs-plan"));
    const context = newContext(simulation, plan);
    const handlers = new Handlers(plan, (token) => this.#timeOf(token));
    const floodsLeft = simulation.random.fork("floods").chance(1, 4) ? 1 : 0;
    this.stage = { context, plan, handlers, ledger: new Ledger(plan), floodsLeft };
    this.#members = new Members(
      context,
      plan,
      simulation.random.fork("jobs"),
      (home) => this.#startPrograms(home),
      release,
    );
    this.#producers = new Producers(this.stage);
    simulation.onEvent = () => handlers.check();
  }

  async play(): Promise<void> {
    const { context } = this.stage;
    const members = this.#members;
    const homes = await members.form();
    for (const home of homes) this.#startWorkers(home);
    // Until the queue follows the list, `maxLength` may evict its items.
    await context.simulation.sleep(400);
    for (const home of homes) this.#startProducer(home);
    await context.simulation.sleep(1_000);
    await members.sufferFaults(JOB_EPISODES);
    await members.heal();
    await context.simulation.sleep(CALM_MS);
    context.isOver = true;
    await takeEveryLock(members);
    await members.expect("all producers end", HEAL_MS, () => members.areClientsDone);
    // A follower may still be reopening, and then has yet to add the jobs of the last items.
    await context.simulation.sleep(2_000);
    await this.#drain();
    await members.reachSamePosition();
    await members.checkEqualStates();
    await serveWithBareMajority(members);
    context.isCalm = true;
    for (const home of members.homes) await members.addClient(home).runProgram((client) => this.#producers.add(client));
    await this.#drain();
    await closeAll(context);
  }

  #startPrograms(home: Home): void {
    this.#startWorkers(home);
    this.#startProducer(home);
  }

  #startWorkers(home: Home): void {
    const client = this.#members.addClient(home);
    void client.runProgram(async () => new Workers(this.stage, client).start());
  }

  #startProducer(home: Home): void {
    const running = this.#members.addClient(home).run([this.#producers]);
    running.catch((error: unknown) => this.stage.context.simulation.world.fail(error));
  }

  /** Waits until every job has ended, and checks how. */
  async #drain(): Promise<void> {
    const { handlers, ledger, plan } = this.stage;
    const { homes } = this.#members;
    const { lastTickMs } = ledger;
    const openJobs = (): readonly string[] =>
      homes.flatMap((home) =>
        (["tasks", "orders", "feed"] as const).flatMap((name) =>
          OPEN_STATES.flatMap((state) =>
            [...queueOf(home, plan, name).jobs(state)].map(({ value }) => `${name} ${value} (${state})`),
          ),
        ),
      );
    await this.#clears("job-runs", "these jobs have not ended", openJobs);
    await this.#clears("job-results", "`run` still waits for", () => this.#producers.unsettled);
    await this.#clears("job-schedule", "the schedule has stopped at", () =>
      ledger.lastTickMs > lastTickMs ? [] : [`${lastTickMs}`],
    );
    const { finished } = ledger;
    await Promise.all(homes.map(({ group }) => group.sync()));
    for (const home of homes) ledger.evaluate(home, finished, (queue) => handlers.isSerial(queue));
  }

  /** Waits until the list is empty. @throws RunViolation */
  async #clears(invariant: JobInvariantName, problem: string, list: () => readonly string[]): Promise<void> {
    if (await comes(this.stage.context, DRAIN_MS, () => list().length === 0, 250)) return;
    throw new RunViolation(invariant, `${DRAIN_MS} ms after the faults, ${problem}: ${list().slice(0, 8).join(", ")}`);
  }

  #timeOf(token: number): number {
    const [incarnation] = this.#members.cast.incarnations;
    const { invariants } = this.stage.context.simulation;
    const timeMs = incarnation && invariants.timeAt(incarnation, token - startOf(incarnation).tokenBase);
    assert(typeof timeMs === "number", "a token is the position of an applied command");
    return timeMs;
  }
}

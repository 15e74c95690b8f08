import type { JobOptions } from "../../../../src/collections/index.ts";
import { MosaikError } from "../../../../src/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Activity, type Client, type Home, isAlive } from "../collections/client.ts";
import type { Sent } from "./ledger.ts";
import { keyOf, listOf, queueOf } from "./queues.ts";
import type { JobsStage } from "./stage.ts";

/** Parents and cancelled jobs are among this many of the latest, so that most have not ended yet. */
const RECENT = 6;

/** Adds, awaits and cancels jobs, and appends to the followed list. */
export class Producers implements Activity {
  /** The calls of `run` that have not settled. */
  readonly #waiting = new Map<Sent, Home>();
  readonly #acknowledged: Sent[] = [];
  readonly #stage: JobsStage;

  constructor(stage: JobsStage) {
    this.#stage = stage;
  }

  /** The calls of `run` that living processes still wait for. */
  get unsettled(): readonly string[] {
    const waiting = [...this.#waiting].filter(([, { node, life }]) => node.machine.life === life);
    return waiting.map(([{ queue, value }, { node }]) => `${queue} ${value} on ${node.name}`);
  }

  async operate(client: Client): Promise<void> {
    const { random } = client;
    const choice = random.below(10);
    if (choice === 0) return this.#cancel(client);
    if (choice <= 2) return this.#run(client);
    // Bursts build up the backlog that limits and order need.
    const count = random.chance(1, 6) ? random.between(2, 6) : 1;
    await Promise.all(Array.from({ length: count }, () => (choice <= 4 ? this.#push(client) : this.add(client))));
  }

  async #push(client: Client): Promise<void> {
    const { ledger, plan } = this.#stage;
    const sent = ledger.send("feed", client.unique());
    const result = await client.call("push", (options) => listOf(client.home, plan).push(sent.value, options));
    sent.outcome = result.type;
    if (result.type === "ok") sent.position = result.value.position;
  }

  async add(client: Client): Promise<void> {
    const [sent, jobOptions] = this.#newJob(client);
    const queue = queueOf(client.home, this.#stage.plan, sent.queue);
    const result = await client.call("add", (options) => queue.add(sent.value, { ...options, ...jobOptions }));
    sent.outcome = result.type;
    if (result.type !== "ok") return;
    if (jobOptions.after === undefined && jobOptions.delayMs === undefined) sent.position = result.value.position;
    this.#acknowledged.push(sent);
  }

  /** Does not wait for the job, so the client keeps producing. */
  #run(client: Client): void {
    const { context, ledger, plan } = this.#stage;
    const { home } = client;
    const [sent, options] = this.#newJob(client);
    const isJobFailure = (error: unknown): boolean => MosaikError.is(error, "job-failed");
    const run = async (): Promise<void> => {
      const result = await client.call(
        "run",
        () => queueOf(home, plan, sent.queue).run(sent.value, options).catch(rethrow),
        isJobFailure,
      );
      this.#waiting.delete(sent);
      const failure = result.type !== "ok" && MosaikError.is(result.error, "job-failed") ? result.error : undefined;
      sent.outcome = failure === undefined ? result.type : "ok";
      if (result.type === "ok") ledger.onAnswer(sent, String(result.value));
      else if (failure !== undefined) ledger.onAnswer(sent, failure.details.reason);
    };
    const rethrow = (error: unknown): never => {
      if (MosaikError.is(error, "result-unavailable") && isAlive(home))
        context.simulation.world.fail(new RunViolation("job-results", `\`run\` on ${home.node.name}: ${error}`, error));
      throw error;
    };
    this.#waiting.set(sent, home);
    run().catch((error: unknown) => context.simulation.world.fail(error));
  }

  async #cancel(client: Client): Promise<void> {
    const recent = [...this.#acknowledged.slice(-RECENT), ...[...this.#waiting.keys()].slice(-2)];
    if (recent.length === 0) return;
    const sent = client.random.pick(recent);
    sent.cancels++;
    const queue = queueOf(client.home, this.#stage.plan, sent.queue);
    const result = await client.call("cancel", (options) => queue.cancel(`${sent.value}`, options));
    if (result.type === "failed") sent.cancels--;
  }

  #newJob(client: Client): readonly [Sent, Omit<JobOptions, "replace">] {
    const { random } = client;
    const sent = this.#stage.ledger.send(random.pick(["tasks", "orders"] as const), client.unique());
    const parents = random.chance(1, 5) ? this.#acknowledged.slice(-RECENT).filter(() => random.chance(1, 2)) : [];
    const runAfterFailure = parents.length > 0 && sent.value % 3 === 0;
    if (!runAfterFailure) sent.needs = parents.map(({ queue, value }) => `${queue} ${value}`);
    const options = {
      ...(runAfterFailure && { runAfterFailure }),
      id: `${sent.value}`,
      priority: random.below(3),
      ...(sent.queue === "orders" && { key: keyOf(sent.value) }),
      ...(random.chance(1, 8) && { delayMs: random.between(1, 2_000) }),
      ...(parents.length > 0 && { after: parents.map(({ queue, value }) => ({ queue, id: `${value}` })) }),
    };
    return [sent, options];
  }
}

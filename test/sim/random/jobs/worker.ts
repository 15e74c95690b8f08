import { LIMITS } from "../../../../src/env/index.ts";
import { type Handle, MosaikError, Rejection } from "../../../../src/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Client, isAlive, pause, untilClosed } from "../collections/client.ts";
import type { Start } from "./handlers.ts";
import { QUEUES, type QueueName } from "./plan.ts";
import {
  Finishes,
  isRejected,
  isSkipped,
  keyOf,
  LEASE_MS,
  listOf,
  Noise,
  nameOf,
  queueOf,
  type TestJob,
  TICK_MS,
} from "./queues.ts";
import type { JobsStage } from "./stage.ts";

/** More than any job needs, so that only a `Rejection` fails one. */
const ATTEMPTS = 100;
const FLAKY = new Error("the handler has failed on purpose");

/** The workers, the schedule, the follower and the watchers of one process. */
export class Workers {
  readonly #stage: JobsStage;
  readonly #client: Client;
  #workers = 0;

  constructor(stage: JobsStage, client: Client) {
    this.#stage = stage;
    this.#client = client;
  }

  start(): void {
    const { plan } = this.#stage;
    const { home } = this.#client;
    const opens = [
      ...QUEUES.map((queue) => () => this.#work(queue)),
      () => queueOf(home, plan, "ticks").schedule("tick", TICK_MS, 0),
      () => queueOf(home, plan, "feed").follow(listOf(home, plan), { where: (value) => !isSkipped(value), key: keyOf }),
    ];
    const programs = [...opens.map((open) => this.#reopen(open)), this.#watch("tasks"), this.#watch("orders")];
    for (const program of programs) untilClosed(program).catch((error: unknown) => this.#fail(error));
  }

  /** Closes and reopens a handle until the faults are over. Half of the closes stop waiting for their jobs. */
  async #reopen(open: () => Handle): Promise<void> {
    const { context } = this.#stage;
    const { home, random } = this.#client;
    while (isAlive(home)) {
      const handle = open();
      await pause(home, random.between(500, 20_000));
      if (context.isCalm) return;
      const controller = new AbortController();
      if (random.chance(1, 2)) home.node.machine.env.after(random.between(1, 300), () => controller.abort());
      await context.waits.watch(home.node, "close", handle.close({ signal: controller.signal }));
      await pause(home, random.between(1, 1_500));
    }
  }

  async #watch(queue: QueueName): Promise<void> {
    const { plan, ledger } = this.#stage;
    await this.#client.group.when.online();
    for await (const change of queueOf(this.#client.home, plan, queue).watch()) ledger.onChange(queue, change);
  }

  #work(queue: QueueName): Handle {
    const { home, random } = this.#client;
    const worker = `${home.node.name} ${home.life} ${++this.#workers}`;
    return queueOf(home, this.#stage.plan, queue).work((job) => this.#handle(queue, job, worker), {
      concurrency: random.between(1, 3),
      attempts: ATTEMPTS,
      backoffMs: random.pick([0, 50, 400]),
      leaseMs: LEASE_MS,
      attemptTimeoutMs: random.chance(1, 4) ? 1_500 : undefined,
    });
  }

  async #handle(queue: QueueName, job: TestJob, worker: string): Promise<string> {
    const { handlers, ledger } = this.#stage;
    const start = { home: this.#client.home, queue, name: nameOf(queue, job), job, worker };
    try {
      handlers.add(start);
      ledger.onStart(start);
      return await this.#perform(start);
    } catch (error) {
      // mosaik would only retry the job.
      if (error instanceof RunViolation) this.#fail(error);
      else if (MosaikError.is(error) && error !== job.signal.reason && !MosaikError.is(error, "closed"))
        this.#fail(new RunViolation("unexplained-failure", `a write of ${start.name} failed: ${error}`, error));
      throw error;
    } finally {
      handlers.remove(start);
    }
  }

  async #perform(start: Start): Promise<string> {
    const { context, ledger } = this.#stage;
    const { home, random } = this.#client;
    const { queue, name, job } = start;
    const isLong = !context.isCalm && random.chance(1, 12);
    await this.#sleep(
      isLong ? random.between(1_000, 2 * LEASE_MS) : random.between(1, 150),
      random.chance(1, 2) ? job.signal : undefined,
    );
    if (isRejected(job.value)) throw new Rejection("rejected");
    if (job.attempt <= 2 && random.chance(1, 8))
      throw random.chance(1, 2) ? FLAKY : job.postpone(random.between(0, 500));
    if (random.chance(1, 8)) await context.waits.watch(home.node, "save", job.save(job.token));
    if (queue !== "ticks" && random.chance(1, 3)) return ledger.offer(start, "returned");
    if (random.chance(1, 16)) this.#cancel(start);
    // Once `finish` has committed, the schedule's next job may start under the same id, before this node has the answer.
    if (queue === "ticks") this.#stage.handlers.remove(start);
    if (this.#stage.floodsLeft > 0 && !context.isCalm && random.chance(1, 20)) this.#flood();
    const finishing = job.finish((on) => {
      on(home.group.collection(Finishes)).increment(name);
      return ledger.offer(start, "finished");
    });
    const result = await context.waits.watch(home.node, "finish", finishing);
    ledger.onFinished(start);
    return result;
  }

  /** Fills this node's window with other writes, so that the next `finish` has to wait for room. */
  #flood(): void {
    this.#stage.floodsLeft--;
    const noise = this.#client.home.group.collection(Noise);
    for (let count = 0; count < LIMITS.windowEntriesMax; count++) noise.set(0, count).catch(() => {});
  }

  /** Races with the handler's `finish`, which a producer's `cancel` rarely does. */
  #cancel({ home, queue, name, job }: Start): void {
    const sent = this.#stage.ledger.sent.get(name);
    if (sent === undefined) return;
    sent.cancels++;
    const jobs = queueOf(home, this.#stage.plan, queue);
    this.#client.call("cancel", (options) => jobs.cancel(job.id, options)).catch((error: unknown) => this.#fail(error));
  }

  /** Returns early if the signal aborts. The handler then continues, as a careless one would. */
  #sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      this.#client.home.node.machine.env.after(ms, resolve);
      signal?.addEventListener("abort", () => resolve());
    });
  }

  #fail(error: unknown): void {
    this.#stage.context.simulation.world.fail(error);
  }
}

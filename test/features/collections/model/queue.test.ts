/**
 * Compares a job queue with the model in `queue.ts`. Handlers wait until a step ends them, and time passes in whole seconds. To repeat a failure, call
 * `play` with only its seed.
 */
import { deepEqual, equal, fail, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { JOB_STATES } from "../../../../src/collections/state/queue/index.ts";
import {
  defineCell,
  defineQueue,
  type Handle,
  type Job,
  type JobInfo,
  type JobOptions,
  type MosaikError,
  type Queue,
  Rejection,
} from "../../../../src/index.ts";
import { localCollections } from "../../../../src/testing/index.ts";
import { START_MS } from "../../../../src/testing/local-machine.ts";
import { FIRST_SEED, SEEDS } from "../../../support/seeds.ts";
import { FuzzRandom } from "../../../system/fuzz/fuzz-random.ts";
import {
  inSentOrder,
  type JobWrite,
  type ModelJob,
  type Outcome,
  QueueModel,
  type Settings,
  type Slot,
} from "./queue.ts";

type Jobs = Queue<number, number, number>;
type Info = JobInfo<number, number, number>;
type Writes = Record<"add" | "cancel" | "retry" | "delete" | "pause" | "resume", (...input: never[]) => unknown>;

interface Worker {
  readonly handle: Handle;
  readonly concurrency: number;
  readonly timeoutMs: number | undefined;
  isClosing: boolean;
}

interface Started {
  readonly job: Job<number, number, number>;
  readonly worker: Worker;
  readonly resolve: (result: number) => void;
  readonly reject: (error: unknown) => void;
}
type Handler = Started & { readonly slot: Slot; readonly startedAtMs: number };

const IDS = [..."abcdefghij"];
const LEASE_MS = 5_000;
const CYCLE = { code: "bad-option", message: /wait for each other/ };

function settingsOf(chance: FuzzRandom): Settings {
  const rate = () => (chance.isOneIn(4) ? { rate: { count: 1 + chance.below(3), perMs: 2_000 } } : {});
  return {
    limit: { ...(chance.isOneIn(3) && { running: 1 + chance.below(3) }), ...rate() },
    limitPerKey: { ...(chance.isOneIn(3) && { running: chance.pick([2, Number.POSITIVE_INFINITY]) }), ...rate() },
    keepDoneMs: chance.pick([0, 2_000, 60_000]),
    keepFailedMs: chance.pick([0, 3_000, 60_000]),
    attempts: 1 + chance.below(3),
    backoffMs: chance.pick([0, 1_000, 2_000]),
  };
}

function seenOf(job: Info) {
  const { id, value, key, priority, state, attempts, progress, addedAtMs, dueAtMs, startedAtMs, endedAtMs } = job;
  const outcome = { reason: job.failure?.reason, result: job.state === "done" ? job.result : undefined };
  return {
    id,
    value,
    key,
    priority,
    state,
    attempts,
    progress,
    addedAtMs,
    dueAtMs,
    startedAtMs,
    endedAtMs,
    ...outcome,
  };
}

function expectedOf({
  tick,
  retryTick,
  after,
  keeps,
  awaits,
  failed,
  givesWay,
  replacement,
  wakeAtMs,
  ...job
}: ModelJob) {
  return { ...job, dueAtMs: job.state === "delayed" ? wakeAtMs : job.dueAtMs };
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

class Run {
  readonly shop = localCollections();
  readonly history: unknown[] = [];
  readonly #chance: FuzzRandom;
  readonly #model: QueueModel;
  readonly #queue: Jobs;
  /** What `save` and `finish` write, and what it should hold. */
  readonly #cell = this.shop.collection(defineCell<number>("written"));
  #written: number | undefined;
  readonly #watched = new Map<string, Info | undefined>();
  readonly #outcomes: (Outcome | undefined)[] = [];
  readonly #tokens = new Map<string, number>();
  readonly #workers: Worker[] = [];
  /** The handlers that have started since the last comparison. */
  readonly #started: Started[] = [];
  #handlers: Handler[] = [];
  #lastValue = 0;

  constructor(seed: number) {
    this.#chance = new FuzzRandom(seed);
    this.#model = new QueueModel(settingsOf(this.#chance), START_MS);
    const { attempts, backoffMs, ...options } = this.#model.settings;
    this.history.push(this.#model.settings);
    this.#queue = this.shop.collection(defineQueue<number, number, number>("jobs", options));
    void this.#watch();
  }

  async #watch(): Promise<void> {
    for await (const { id, job } of this.#queue.watch()) this.#watched.set(id, job);
  }

  async step(): Promise<void> {
    const steps: [weight: number, step: () => unknown][] = [
      [14, () => this.#writeAlone()],
      [2, () => this.#transact()],
      [2, () => this.#addMany()],
      [2, () => this.#run()],
      [1, () => this.#chance.isOneIn(2) && this.#clear()],
      [2, () => this.#changeWorkers()],
      [10, () => this.#endHandler()],
      [3, () => this.#writeInHandler()],
      [5, () => this.#passSecond()],
    ];
    await this.#chance.pick(steps.flatMap(([weight, step]) => Array<() => unknown>(weight).fill(step)))();
    await this.#compare();
    // The timer would end such a delay a millisecond from now, and not at a whole second.
    await this.#endDelays(0);
  }

  async #endDelays(withinMs: number): Promise<void> {
    for (const { id } of this.#model.dueIn(withinMs)) {
      this.history.push(["retry", id]);
      equal((await this.#queue.retry(id)).result, this.#model.retry(id));
      await this.#compare();
    }
  }

  async close(): Promise<void> {
    for (const { handle } of this.#workers) void handle.close();
    for (const { resolve } of [...this.#handlers, ...this.#started]) resolve(0);
    await this.shop.close();
  }

  #id(): string {
    return this.#chance.pick(IDS);
  }

  #options(): JobOptions {
    const chance = this.#chance;
    const delayMs = 1_000 * chance.below(4);
    const at = new Date(this.#model.nowMs + delayMs - 1_000);
    const after = [0, 1].map(() => ({ queue: "jobs", id: this.#id() }));
    return {
      ...(chance.isOneIn(2) && { key: chance.pick(["x", "x", "y", "z"]) }),
      ...(chance.isOneIn(4) && { priority: chance.pick([-1, 0, 2.5]) }),
      ...chance.pick([{}, {}, {}, {}, { delayMs }, { at }]),
      ...chance.pick([{}, {}, { replace: true }, { after }]),
      id: this.#id(),
    };
  }

  /** A write that fits into a transaction. `expect` applies it to the model. */
  #write(): JobWrite & { call: (queue: Writes) => unknown; expect: () => unknown } {
    const [model, chance] = [this.#model, this.#chance];
    const write = (name: keyof Writes, input: unknown[], expect: () => unknown) => {
      this.history.push([name, ...input]);
      return { call: (queue: Writes) => queue[name](...(input as never[])), expect };
    };
    if (model.isPaused && chance.isOneIn(3)) return write("resume", [], () => model.pause(false));
    if (chance.isOneIn(30)) return write("pause", [], () => model.pause(true));
    const name = chance.pick(["add", "add", "add", "add", "add", "cancel", "retry", "retry", "delete"] as const);
    const [value, options] = [++this.#lastValue, this.#options()];
    const id = options.id as string;
    if (name !== "add") return { id, ...write(name, [id], () => model[name](id)) };
    const expect = () => ({ queue: "jobs", id, isNew: model.add(id, value, options) });
    return { id, after: options.after ?? [], ...write(name, [value, options], expect) };
  }

  async #writeAlone(): Promise<void> {
    const { call, expect } = this.#write();
    deepEqual(Object(await call(this.#queue)).result, expect());
  }

  async #transact(): Promise<void> {
    const throws = this.#chance.isOneIn(4);
    this.history.push(["transaction", { throws }]);
    const writes = [0, 1, 2].map(() => this.#write());
    const ordered = inSentOrder(writes);
    // Reads in the callback see the writes in the order of the calls.
    const keepsOrder = ordered?.every((write, at) => write === writes[at]) === true;
    const thrown = new Error("thrown");
    const done = this.shop.transaction((on) => {
      for (const { call, expect } of writes) {
        call(on(this.#queue));
        if (throws || !keepsOrder) continue;
        expect();
        this.#compareReads();
      }
      if (throws) throw thrown;
    });
    if (throws) return rejects(done, (error) => error === thrown);
    if (ordered === undefined) return rejects(done, CYCLE);
    if (!keepsOrder) for (const { expect } of ordered) expect();
    await done;
  }

  async #addMany(): Promise<void> {
    const jobs = this.#chance.list(8, () => ({ ...this.#options(), value: ++this.#lastValue }));
    this.history.push(["addMany", jobs]);
    const ordered = inSentOrder(jobs.map((job) => ({ id: job.id, after: job.after ?? [], job })));
    if (ordered === undefined) return rejects(this.#queue.addMany(jobs), CYCLE);
    const added = ordered.filter(({ job }) => this.#model.add(job.id as string, job.value, job));
    equal((await this.#queue.addMany(jobs)).result, added.length);
  }

  #run(): void {
    const [value, { replace, ...options }] = [++this.#lastValue, this.#options()];
    this.history.push(["run", value, options]);
    this.#model.runs.push({ id: options.id as string });
    this.#model.add(options.id as string, value, options);
    const at = this.#outcomes.push(undefined) - 1;
    this.#queue.run(value, options).then(
      (result) => (this.#outcomes[at] = { result }),
      (error: MosaikError) => (this.#outcomes[at] = { reason: Object(error.details).reason ?? error.code }),
    );
  }

  async #clear(): Promise<void> {
    const state = this.#chance.pick([undefined, ...JOB_STATES]);
    this.history.push(["clear", state]);
    equal(await this.#queue.clear(state && { state }), this.#model.clear(state));
  }

  #changeWorkers(): void {
    const [model, chance] = [this.#model, this.#chance];
    const open = this.#workers.filter(({ isClosing }) => !isClosing);
    if (open.length === 0 || (open.length === 1 && chance.isOneIn(2))) return this.#work();
    const [worker, handsBack] = [chance.pick(open), chance.isOneIn(2)];
    this.history.push(["close", this.#workers.indexOf(worker), { handsBack }]);
    worker.isClosing = true;
    void worker.handle.close(handsBack ? { signal: AbortSignal.abort() } : {}).catch(() => {});
    for (const { slot } of handsBack ? this.#handlersOf(worker) : []) {
      model.postpone(slot, undefined);
      model.abort(slot, "closed");
    }
  }

  #work(): void {
    const { attempts, backoffMs } = this.#model.settings;
    const concurrency = 1 + this.#chance.below(3);
    // Otherwise a job that times out would race with the jobs that may start in the same millisecond.
    const timeoutMs = backoffMs > 0 && !this.#model.hasRate && this.#chance.isOneIn(3) ? 2_000 : undefined;
    this.history.push(["work", { concurrency, timeoutMs }]);
    const handle = this.#queue.work(
      (job) => new Promise((resolve, reject) => this.#started.push({ job, worker, resolve, reject })),
      // The model sees only the starts that call a handler.
      { concurrency, attempts, backoffMs, attemptTimeoutMs: timeoutMs, leaseMs: LEASE_MS, runAfterFailure: true },
    );
    const worker: Worker = { handle, concurrency, timeoutMs, isClosing: false };
    this.#workers.push(worker);
  }

  #endHandler(): void {
    const [model, chance] = [this.#model, this.#chance];
    const handler = chance.pick(this.#handlers);
    if (handler === undefined) return;
    const { job, slot, resolve, reject } = handler;
    const [how, number] = [chance.pick(["succeed", "throw", "throw", "reject", "postpone"]), 1_000 * chance.below(3)];
    this.history.push([how, job.id, number]);
    if (how === "succeed") model.succeed(slot, number);
    else if (how === "postpone") model.postpone(slot, number);
    else model.fail(slot, how === "throw" ? "error" : "no", how === "reject");
    if (how === "succeed") resolve(number);
    else reject(how === "postpone" ? job.postpone(number) : how === "throw" ? new Error("no") : new Rejection("no"));
    model.release(slot);
    this.#handlers = this.#handlers.filter((one) => one !== handler);
  }

  async #writeInHandler(): Promise<void> {
    const handler = this.#chance.pick(this.#handlers);
    if (handler === undefined) return;
    const { job, slot } = handler;
    const [isFinish, number] = [this.#chance.isOneIn(2), ++this.#lastValue];
    this.history.push([isFinish ? "finish" : "save", job.id, number]);
    const writing = isFinish
      ? job.finish((on) => on(this.#cell).set(number) ?? number)
      : job.save(number, (on) => void on(this.#cell).set(number));
    const isWritten = await writing.then(
      () => true,
      () => false,
    );
    equal(isWritten, slot.counts, "only the attempt that counts can write");
    if (!isWritten) return;
    this.#written = number;
    if (isFinish) this.#model.succeed(slot, number);
    else slot.job.progress = number;
  }

  async #passSecond(): Promise<void> {
    const model = this.#model;
    const timesOutIn = (ms: number, { worker, startedAtMs }: Handler) =>
      worker.timeoutMs === model.nowMs + ms - startedAtMs;
    if (this.#handlers.some((handler) => timesOutIn(1_000, handler))) await this.#avoidRaceWithTimeout();
    this.history.push("a second passes");
    model.advance(1_000);
    let hasRace = model.hasRate;
    for (const handler of this.#handlers) {
      const { slot } = handler;
      if (slot.abortedAtMs === model.nowMs - LEASE_MS) {
        model.release(slot);
        hasRace = true;
      } else if (timesOutIn(0, handler)) {
        model.fail(slot, "timeout");
        model.abort(slot, "job-failed");
        hasRace = true;
      }
    }
    await this.shop.advance(1_000);
    // A timeout may put off the dropping of ended jobs by a millisecond.
    const hasTimedOut = this.#handlers.some((handler) => timesOutIn(0, handler));
    model.dropExpired((id) => hasTimedOut && this.#queue.get(id) !== undefined);
    // So may the dropping of the failed job that has kept them.
    model.dropExpired((id) => this.#queue.get(id) !== undefined);
    await this.#compare(hasRace);
  }

  /** The order of a timeout and the end of a delay in the same millisecond is not defined. */
  async #avoidRaceWithTimeout(): Promise<void> {
    for (const { id } of this.#model.inState("blocked").filter((job) => job.dueAtMs > job.addedAtMs)) {
      this.history.push(["cancel", id]);
      equal((await this.#queue.cancel(id)).result, this.#model.cancel(id));
      await this.#compare();
    }
    await this.#endDelays(1_000);
  }

  #handlersOf(worker: Worker): Handler[] {
    return this.#handlers.filter((one) => one.worker === worker && this.#model.slots.includes(one.slot));
  }

  /** @param hasRace - several timers may have fired in one millisecond, so their order decides which job starts */
  async #compare(hasRace = false): Promise<void> {
    const model = this.#model;
    for (let position = -1; position !== this.shop.position; await nextTurn().then(nextTurn))
      position = this.shop.position;
    for (const started of this.#started) this.#checkStart(started, hasRace);
    this.#started.length = 0;
    const [left] = model.startable();
    for (const worker of this.#workers.filter(({ isClosing }) => !isClosing))
      if (left && this.#handlersOf(worker).length < worker.concurrency) fail(`\`${left.id}\` should have started`);
    this.#compareReads();
    const loads = this.#workers.map((worker) => [worker.concurrency, this.#handlersOf(worker).length, worker] as const);
    deepEqual(
      this.#queue.workers.map(({ concurrency, running }) => `${running} of ${concurrency}`).sort(),
      loads.flatMap(([max, count, { isClosing }]) => (isClosing && count === 0 ? [] : `${count} of ${max}`)).sort(),
    );
    for (const { job, slot } of this.#handlers)
      deepEqual([job.id, job.isHeld, job.signal.reason?.code], [job.id, slot.counts, slot.abortCode]);
    for (const id of IDS) deepEqual(this.#watched.get(id), this.#queue.get(id), "`watch` has missed a change");
    deepEqual(
      this.#outcomes,
      model.runs.map(({ outcome }) => outcome),
    );
    equal(this.#cell.get(), this.#written);
  }

  #checkStart(started: Started, hasRace: boolean): void {
    const { job, worker } = started;
    const model = this.#model;
    this.history.push(`${job.id} starts`);
    const allowed = hasRace ? model.startable() : model.next();
    const known = allowed.find(({ id }) => id === job.id);
    ok(known, `\`${job.id}\` has started instead of one of [${allowed.map(({ id }) => id)}]`);
    ok(!worker.isClosing && this.#handlersOf(worker).length < worker.concurrency, "the worker has no free slot");
    this.#handlers.push({ ...started, slot: model.start(known, hasRace), startedAtMs: model.nowMs });
    deepEqual(
      [job.value, job.key, job.attempt, job.dueAtMs, job.progress, job.after.map(({ id }) => id)],
      [known.value, known.key, known.attempts, known.dueAtMs, known.progress, known.after],
    );
    // Jobs of one key that start together share a token.
    const isSerial = job.key !== undefined && model.settings.limitPerKey.running === undefined;
    for (const name of isSerial ? [job.id, `key ${job.key}`] : [job.id]) {
      ok(job.token > (this.#tokens.get(name) ?? 0), "tokens increase");
      this.#tokens.set(name, job.token);
    }
  }

  #compareReads(): void {
    const [queue, model] = [this.#queue, this.#model];
    const offset = this.#chance.size(2);
    deepEqual(
      JOB_STATES.map((state) => [queue.counts[state], ...Array.from(queue.jobs(state, { offset }), ({ id }) => id)]),
      JOB_STATES.map((state) => model.inState(state)).map((all) => [
        all.length,
        ...all.slice(offset).map(({ id }) => id),
      ]),
    );
    for (const id of IDS) {
      const [seen, expected] = [queue.get(id), model.get(id)];
      deepEqual(seen && seenOf(seen), expected && expectedOf(expected));
    }
    equal(queue.isPaused, model.isPaused);
  }
}

async function play(seed: number): Promise<void> {
  const run = new Run(seed);
  try {
    for (let step = 0; step < 100; step++) await run.step();
  } catch (cause) {
    const steps = inspect(run.history, { depth: 6, maxArrayLength: null, breakLength: 150, compact: 6 });
    throw new Error(`seed ${seed} failed after ${steps}`, { cause });
  } finally {
    await run.close();
  }
}

test("a job queue with workers matches the model", async () => {
  for (let seed = 0; seed < 8 * SEEDS.length ** 3; seed++) await play(FIRST_SEED - 1 + seed);
});

import { connect, MosaikError, Rejection } from "../../../../src/client/node/index.ts";
import type { RemoteJob } from "../../../../src/client/types.ts";
import type { Lease } from "../../../../src/collections/index.ts";
import { type Handle, mosaikError } from "../../../../src/env/index.ts";
import { defineLocks, defineMap, defineQueue } from "../../../../src/index.ts";
import { type Driver, type Ending, type Failed, LEASE_MS, type Settings } from "./driver.ts";

type AnyJob = RemoteJob<unknown, unknown>;

function deferred<T>() {
  let resolve!: (value: T) => void;
  const promise = new Promise<T>((given) => {
    resolve = given;
  });
  return { promise, resolve };
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", () => resolve())));
}

function fail(error: unknown): never {
  throw (
    error instanceof MosaikError
      ? { code: error.code, outcome: error.outcome ?? null, message: error.message }
      : { code: "other", outcome: null }
  ) satisfies Failed;
}

export function connectJavaScript({ urls, token, timeoutMs, key, queue }: Settings): Driver {
  const client = connect(urls, { token, timeoutMs });
  const stock = client.collection(defineMap<string, number>("stock"));
  const locks = client.collection(defineLocks("shipping"));
  const { endRuns, ...worker } = workerCalls(client, key, queue);
  let block: { lease: Lease; leave: (how: string) => void; left: Promise<void> };
  const driver: Driver = {
    get: async () => (await stock.get(key)) ?? null,
    set: async (value) => void (await stock.set(key, value as number)),
    increment: async () => (await stock.increment(key)).result,
    transact: async () => void (await client.transaction((on) => on(stock).increment(key), { lease: block?.lease })),
    close() {
      endRuns();
      return client.close();
    },
    async enter() {
      const [entered, ending] = [deferred<Lease>(), deferred<string>()];
      const work = async (lease: Lease): Promise<void> => {
        entered.resolve(lease);
        if ((await ending.promise) === "throw") throw new Error("no stock");
      };
      const left = locks.run(key, work, { leaseMs: LEASE_MS });
      block = { lease: (await Promise.race([entered.promise, left])) as Lease, leave: ending.resolve, left };
      return block.lease.token;
    },
    leave(how) {
      block.leave(how);
      return block.left;
    },
    untilLost: () => aborted(block.lease.signal),
    tryAcquire: async () => (await locks.tryAcquire(key, { leaseMs: LEASE_MS })) !== undefined,
    ...worker,
  };
  const calls = Object.entries(driver).map(([name, call]) => [
    name,
    (...input: unknown[]) => call(...input).catch(fail),
  ]);
  return Object.fromEntries(calls);
}

function workerCalls(client: ReturnType<typeof connect>, key: string, queue: string) {
  const stock = client.collection(defineMap<string, number>("stock"));
  const newRun = () => ({ job: deferred<AnyJob>(), ending: deferred<Ending>() });
  const runs: ReturnType<typeof newRun>[] = [];
  const runAt = (at: number) => (runs[at] ??= newRun());
  let count = 0;
  let worker: Handle;
  async function handle(job: AnyJob): Promise<unknown> {
    const run = runAt(count++);
    run.job.resolve(job);
    const how = await run.ending.promise;
    if (how === "throw") throw new Error("no paper");
    if (how === "reject") throw new Rejection("no-address");
    if (how === "refuse") throw mosaikError("command-unsupported", "upgrade first", { details: { members: [] } });
    if (how === "postpone") throw job.postpone(0);
    if (how === "count") return job.finish((on) => void on(stock).increment(key));
    return how === "return" ? "sent" : handle;
  }
  return {
    endRuns() {
      for (const { ending } of runs) ending.resolve("return");
    },
    async work(settings) {
      const jobs = client.collection(defineQueue<unknown, unknown>(queue));
      worker = jobs.work(handle, { ...settings, leaseMs: LEASE_MS });
    },
    async started(run) {
      const { id, attempt, progress = null } = await runAt(run).job.promise;
      return { id, attempt, progress };
    },
    runCount: async () => count,
    save: async (run, progress) => (await runAt(run).job.promise).save(progress, (on) => void on(stock).increment(key)),
    untilAborted: async (run) => aborted((await runAt(run).job.promise).signal),
    end: async (run, how) => runAt(run).ending.resolve(how),
    stop: async () => void worker.close(),
    async untilStopped() {
      const failure = await worker.closed;
      if (failure) throw failure;
    },
  } satisfies Partial<Driver> & { endRuns(): void };
}

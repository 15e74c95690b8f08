import type { Lease } from "../../collections/index.ts";
import { DEADLOCK, type Deadline, type Handle, type Timer, watchForDeadlock } from "../../env/index.ts";
import { publicMethod } from "../methods.ts";
import type { ClientEnv } from "../waits.ts";

export interface LockCalls {
  acquire(key: unknown, options?: unknown): Promise<Lease>;
  tryAcquire(key: unknown, options?: unknown): Promise<Lease | undefined>;
  run(key: unknown, work: unknown, options?: unknown): Promise<unknown>;
}

type Handler = (job: unknown) => unknown;

interface RunningJob {
  readonly queue: string;
  readonly job: { readonly token: number; readonly progress?: unknown };
  seenProgress?: unknown;
  changes: number;
}

/** Logs the waits of one client that look like deadlocks, as a member does. */
export class ClientDeadlocks {
  readonly #env: ClientEnv;
  /** By `lockName`, the leases that the application has got, oldest first. Some may have ended. */
  readonly #leases = new Map<string, Lease[]>();
  #sweepAtSize = 0;
  readonly #running = new Set<RunningJob>();

  constructor(env: ClientEnv) {
    this.#env = env;
  }

  watchLocks(name: string, { acquire, tryAcquire, run }: LockCalls): LockCalls {
    const hold = <L extends Lease | undefined>(key: unknown, lease: L): L => {
      if (lease !== undefined) this.#remember(lockName(name, key), lease);
      return lease;
    };
    return {
      tryAcquire: publicMethod(async (key, options) => hold(key, await tryAcquire(key, options))),
      acquire: publicMethod(async (key, options) => {
        const watch = this.#watchLock(name, key);
        return hold(key, await acquire(key, options).finally(() => watch?.cancel()));
      }),
      run: publicMethod(async (key, work, options) => {
        if (typeof work !== "function") return run(key, work, options);
        const watch = this.#watchLock(name, key);
        const start = (lease: Lease): unknown => {
          watch?.cancel();
          return work(hold(key, lease));
        };
        return run(key, start, options).finally(() => watch?.cancel());
      }),
    };
  }

  watchWorker(queue: string, handler: Handler, start: (handler: Handler) => Handle): Handle {
    const own = new Set<RunningJob>();
    const worker = start(async (job) => {
      const running = { queue, job, changes: 0 } as RunningJob;
      for (const jobs of [own, this.#running]) jobs.add(running);
      try {
        return await handler(job);
      } finally {
        for (const jobs of [own, this.#running]) jobs.delete(running);
      }
    });
    return this.#watchClose(worker, own);
  }

  watchClient<C extends Handle>(client: C): C {
    return this.#watchClose(client, this.#running);
  }

  #watchClose<H extends Handle>(handle: H, running: ReadonlySet<RunningJob>): H {
    const blocker = (): string | undefined => Array.from(running, stampOf).join() || undefined;
    const report = (): void => {
      for (const queue of new Set(Array.from(running, ({ queue }) => queue))) this.#env.warn?.(DEADLOCK.close(queue));
    };
    const close = (options?: Deadline): Promise<void> => {
      const watch = watchForDeadlock(this.#env, blocker, report);
      return handle.close(options).finally(() => watch.cancel());
    };
    return { ...handle, close, [Symbol.asyncDispose]: close };
  }

  /** Only a lease that the application already has can enclose a call. */
  #watchLock(name: string, key: unknown): Timer | undefined {
    const lock = lockName(name, key);
    const outer = this.#leases.get(lock)?.filter(isHeld);
    if (!outer?.length) return undefined;
    const blocker = (): Lease | undefined => (outer.some(isHeld) ? this.#leases.get(lock)?.at(-1) : undefined);
    return watchForDeadlock(this.#env, blocker, () => this.#env.warn?.(DEADLOCK.lock(name)));
  }

  /** A release is not reported here, so ended leases are dropped whenever the map has doubled. */
  #remember(lock: string, lease: Lease): void {
    this.#leases.set(lock, [...(this.#leases.get(lock) ?? []).filter(isHeld), lease]);
    if (this.#leases.size < this.#sweepAtSize) return;
    for (const [other, leases] of this.#leases) if (!leases.some(isHeld)) this.#leases.delete(other);
    this.#sweepAtSize = 2 * this.#leases.size;
  }
}

/** Changes whenever the job has saved progress. */
function stampOf(running: RunningJob): string {
  const { token, progress } = running.job;
  if (!Object.is(progress, running.seenProgress)) running.changes++;
  running.seenProgress = progress;
  return `${token} ${running.changes}`;
}

function isHeld(lease: Lease): boolean {
  return lease.isHeld;
}

/** An invalid key is left for the call to reject. */
function lockName(collection: string, key: unknown): string {
  return `${collection} ${typeof key} ${typeof key === "object" ? "" : String(key)}`;
}

import type { Lease, Locks } from "../collections/index.ts";
import { limitWait, MosaikError } from "../env/index.ts";
import { check, checkOptions, LEASE_MS, TIMEOUT_MS, WAIT_MS } from "./checks.ts";
import { RemoteClaim } from "./claim.ts";
import type { ClientConnection } from "./connection.ts";
import { publicMethod } from "./methods.ts";
import { leaseLost } from "./protocol.ts";
import { backOff, nowMs } from "./waits.ts";

type LockOptions = NonNullable<Parameters<Locks<string>["acquire"]>[1]>;

export function lockMethods(connection: ClientConnection, name: string): object {
  const { env } = connection;

  async function acquire(key: unknown, options: LockOptions = {}): Promise<Lease | undefined> {
    checkOptions(options, { signal: true, leaseMs: LEASE_MS, timeoutMs: WAIT_MS });
    return limitWait(env, { method: "acquire", outcome: "not-applied" }, options, (signal) =>
      claim(key, { ...options, signal, timeoutMs: Infinity, mayWait: true }),
    );
  }

  async function tryAcquire(key: unknown, options: LockOptions = {}): Promise<Lease | undefined> {
    const { signal, leaseMs, timeoutMs } = checkOptions(options, {
      signal: true,
      leaseMs: LEASE_MS,
      timeoutMs: TIMEOUT_MS,
    });
    return claim(key, { signal, leaseMs, timeoutMs, mayWait: false });
  }

  /** Makes a new claim whenever one is lost before the application has it. */
  async function claim(key: unknown, options: LockOptions & { mayWait: boolean }): Promise<Lease | undefined> {
    const { mayWait, signal, leaseMs = 15_000, timeoutMs = connection.timeoutMs } = options;
    const deadlineMs = nowMs(env) + timeoutMs;
    for (let failures = 1; ; failures++) {
      signal?.throwIfAborted();
      connection.admit();
      try {
        const attempt = new RemoteClaim(connection, name, key, leaseMs);
        return await attempt.acquire({ mayWait, timeoutMs: deadlineMs - nowMs(env), signal });
      } catch (error) {
        signal?.throwIfAborted();
        if (nowMs(env) >= deadlineMs || !MosaikError.is(error, "lease-lost", "outcome-unknown", "session-expired"))
          throw error;
      }
      await backOff(env, failures, signal);
    }
  }

  async function run(key: unknown, work: (lease: Lease) => unknown, options?: LockOptions): Promise<unknown> {
    check("work", work, "function");
    const lease = (await acquire(key, options)) as Lease;
    const checkKept = (cause?: unknown): void => {
      // `work` may have released the lease itself, which does not abort the signal.
      if (lease.isHeld || !lease.signal.aborted) return;
      const { reason } = lease.signal;
      const hasOtherCause = cause !== undefined && cause !== null && cause !== reason;
      throw hasOtherCause ? leaseLost(lease.token, cause) : reason;
    };
    try {
      checkKept();
      const result = await work(lease);
      checkKept();
      return result;
    } catch (error) {
      checkKept(error);
      throw error;
    } finally {
      await lease.release();
    }
  }

  return {
    acquire: publicMethod(acquire),
    tryAcquire: publicMethod(tryAcquire),
    run: publicMethod(run),
  };
}

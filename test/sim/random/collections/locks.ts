import { type Lease, MosaikError } from "../../../../src/index.ts";
import { defineLocks, defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Client, type Home, isAlive, pause, type Usage } from "./client.ts";
import { Holders } from "./holders.ts";

export const LOCKS = "locks";
/** What is written only under the lock: the token of its lease. */
export const Guarded = defineMap<string, number>("guarded");
const Visits = defineMap<string, number>("visits");

const KEYS = ["till", "safe"];
/** Clients ask for this key with different `permits`. */
const SHARED_KEY = "pool";
/** Workers hold this key for seconds, so most faults hit a holder and several waiters. */
const JOB_KEY = "job";
/** Clients wait only briefly for this key. */
const BUSY_KEY = "busy";
const BRIEF_WAITS_MS = [1, 2, 20, 500];
export const LEASE_MS = 5_000;
const HOLD_MS = { from: 5, to: 300 } as const;
const JOB_MS = { from: 1_000, to: 8_000 } as const;
const POLL_MS = 250;

interface LockRequest {
  readonly key: string;
  /** Default: 1. */
  readonly permits?: number;
  /** Uses `acquire` instead of `tryAcquire`. */
  readonly waits: boolean;
  /** Default: `LEASE_MS`. */
  readonly leaseMs?: number;
  /** Limits that wait. */
  readonly timeoutMs?: number;
}

/**
 * Clients take locks, write under them, and release them. `holders` checks their leases. `Guarded` shows the order in the group: it never gets a
 * token that is lower than the previous one.
 */
export class LockUsage implements Usage {
  readonly holders = new Holders();
  /** The keys that clients have asked for. */
  readonly keys = new Set<string>();

  async operate(client: Client): Promise<void> {
    const { random, home } = client;
    if (random.chance(1, 3)) return this.#overlapRequests(client);
    const key = random.pick([...KEYS, SHARED_KEY]);
    const permits = key === SHARED_KEY ? random.pick([1, 2, 3, 3]) : 1;
    await this.withLock(client, { key, permits, waits: random.chance(1, 3) }, async (lease) => {
      for (let writes = random.between(1, 3); writes > 0; writes--) {
        await pause(home, random.between(HOLD_MS.from, HOLD_MS.to));
        if (!isAlive(home)) return;
        if (key === SHARED_KEY) continue;
        await client.call(
          "set",
          (options) => home.group.collection(Guarded).set(key, lease.token, { ...options, lease }),
          (error) => MosaikError.is(error, "lease-lost"),
        );
      }
    });
  }

  /** Asks for a lock again while its release still waits for an `update`, as the concurrent requests of a service do. */
  #overlapRequests(client: Client): Promise<void> {
    const request = { key: BUSY_KEY, waits: true, timeoutMs: 500 };
    return this.withLock(client, request, async (lease) => {
      const visits = client.group.collection(Visits);
      await Promise.all([
        client.call("update", (options) => visits.update("home", (count = 0) => count + 1, options)),
        client.call("release", () => lease.release()),
        this.withLock(client, { ...request, timeoutMs: client.random.pick(BRIEF_WAITS_MS) }, async () => {}),
      ]);
    });
  }

  /** The usage of a client that only runs long jobs under one lock. */
  get jobs(): Usage {
    const operate = (client: Client): Promise<void> => {
      let polls = client.random.between(JOB_MS.from, JOB_MS.to) / POLL_MS;
      return this.hold(client, JOB_KEY, () => polls-- > 0);
    };
    return { operate, evaluate: () => {} };
  }

  /** Waits for the lock, and holds it until it is lost, the run ends, or `isWanted` returns false. */
  hold(client: Client, key: string, isWanted: () => boolean): Promise<void> {
    return this.withLock(client, { key, waits: true }, async (lease) => {
      while (lease.isHeld && !client.isStopping && isWanted()) await pause(client.home, POLL_MS);
    });
  }

  /** Runs `work` under the lock, if the client gets it. */
  async withLock(client: Client, request: LockRequest, work: (lease: Lease) => Promise<void>): Promise<void> {
    const { key, permits = 1, leaseMs = LEASE_MS, waits, ...deadline } = request;
    const { home } = client;
    const locks = home.group.collection(defineLocks(LOCKS, { permits }));
    const floor = this.holders.highestToken;
    this.keys.add(key);
    const isTimeout = (error: unknown): boolean => "timeoutMs" in deadline && MosaikError.is(error, "timeout");
    const taken = waits
      ? await client.call("acquire", () => locks.acquire(key, { ...deadline, leaseMs }), isTimeout)
      : await client.call("tryAcquire", (options) => locks.tryAcquire(key, { ...options, leaseMs }));
    if (taken.type !== "ok" || taken.value === undefined) return;
    const holding = { home, key, permits, lease: taken.value };
    this.holders.add(holding, floor);
    await work(holding.lease);
    if (!isAlive(home)) return;
    await client.call("release", () => holding.lease.release());
    this.holders.remove(holding);
  }

  /** All clients have released their locks, so none is left. */
  evaluate({ group, node }: Home): void {
    for (const key of this.keys) {
      const holders = group.collection(defineLocks(LOCKS)).holders(key);
      if (holders.length > 0) throw new RunViolation("locks", `${key} is held on ${node.name}, and nobody holds it`);
    }
  }

  /** Called as a reader is told of a write. @throws RunViolation `locks` */
  static checkOrder(key: string, token: number, before: number | undefined): void {
    if (before !== undefined && token < before)
      throw new RunViolation("locks", `who held ${key} with token ${token} wrote after the next one, with ${before}`);
  }
}

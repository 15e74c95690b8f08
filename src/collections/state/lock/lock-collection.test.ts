import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../../../../test/features/collections/replicas.ts";
import { peer } from "../../../../test/support/groups/kit.ts";
import { LIMITS } from "../../../env/index.ts";
import type { Operation, WriteAnswer } from "../command-types.ts";
import { KIND } from "../kind-codes.ts";
import type { LockCollection } from "./lock-collection.ts";

const LEASE_MS = 5_000;
const NAMES = ["nobody", "ada", "bob", "cyd"];

/** Clients 1, 2 and 3 are ada, bob and cyd. */
class LockReplicas extends Replicas {
  acquire(client: number, number = 1, { permits = 1, mayWait = true, key = "k" } = {}): WriteAnswer {
    const who = peer(NAMES[client] as string);
    const operation = { ...LOCK, code: 30, key, number, peer: who, leaseMs: LEASE_MS, permits, mayWait } as Operation;
    return this.write([operation], { client });
  }

  release(client: number, number = 1, key = "k"): WriteAnswer {
    return this.write([{ ...LOCK, code: 31, key, number } as Operation], { client });
  }

  expire(): WriteAnswer {
    return this.write([{ ...LOCK, code: 60, key: "k" } as Operation], { client: 9 });
  }

  /** Shows the group that a client lives. */
  renew(client: number): void {
    this.write([], { client });
  }

  /** Who holds the lock, with its token. */
  get holders(): readonly (readonly [string | undefined, number])[] {
    const locks = this.state.find("locks") as LockCollection | undefined;
    return Array.from(locks?.holders("k") ?? [], ({ client, token }) => [NAMES[client], token]);
  }
}
const LOCK = { kind: KIND.locks, collection: "locks" } as const;

test("a lock goes from one to the next in order of arrival, and leaves nothing behind", () => {
  const replicas = new LockReplicas();
  equal(replicas.acquire(1), 1);
  equal(replicas.acquire(3), 0);
  equal(replicas.acquire(2), 0);
  equal(replicas.acquire(2, 2, { mayWait: false }), false);
  equal(replicas.release(1), true);
  deepEqual(replicas.holders, [["cyd", 5]]);
  equal(replicas.release(3), true);
  deepEqual(replicas.holders, [["bob", 6]]);
  equal(replicas.release(2), true);
  equal(replicas.release(2), false);
  equal(replicas.state.find("locks"), undefined);
  equal(replicas.state.bytes, 0);
  replicas.check();
});

test("a request that is repeated counts once", () => {
  const replicas = new LockReplicas();
  equal(replicas.acquire(1), 1);
  equal(replicas.acquire(1), 1);
  equal(replicas.acquire(2), 0);
  equal(replicas.acquire(2), 0);
  replicas.release(1);
  equal(replicas.acquire(2), 5);
  replicas.release(2);
  deepEqual(replicas.holders, []);
  equal(replicas.state.lockWaiters, 0);
});

test("a waiter that was unresponsive for longer than its lease is skipped", () => {
  const replicas = new LockReplicas();
  replicas.acquire(1);
  replicas.acquire(2);
  replicas.acquire(3);
  for (const wait of [LEASE_MS / 2, LEASE_MS / 2]) {
    replicas.timeMs += wait;
    replicas.renew(3);
  }
  replicas.release(1);
  deepEqual(replicas.holders, [["cyd", 6]]);
  equal(replicas.state.lockWaiters, 0);
  replicas.check();
});

test("a silent holder loses the lock to the next one, in one command and never early", () => {
  const replicas = new LockReplicas();
  replicas.acquire(1);
  replicas.timeMs += 1;
  replicas.acquire(2);
  replicas.timeMs += LEASE_MS - 2;
  replicas.expire();
  deepEqual(replicas.holders, [["ada", 1]]);
  replicas.timeMs += 1;
  replicas.expire();
  deepEqual(replicas.holders, [["bob", 4]]);
  replicas.check();
});

test("a lock with permits has several holders, and frees all permits of a dead process", () => {
  const replicas = new LockReplicas();
  for (const number of [1, 2, 3]) equal(replicas.acquire(1, number, { permits: 3 }), number);
  for (const number of [1, 2, 3, 4]) equal(replicas.acquire(2, number, { permits: 3 }), 0);
  replicas.timeMs += LEASE_MS;
  replicas.renew(2);
  replicas.expire();
  deepEqual(
    replicas.holders.map(([name]) => name),
    ["bob", "bob", "bob"],
  );
  equal(replicas.state.lockWaiters, 1);
  replicas.check();
});

test("a write with a lease counts only while that very claim holds the lock", () => {
  const replicas = new LockReplicas();
  for (const number of [1, 2]) replicas.acquire(1, number, { permits: 2 });
  const write = (client: number, number: number): WriteAnswer => {
    const preconditions = [{ type: "lease", collection: "locks", key: "k", position: 7, number } as const];
    return replicas.write([replicas.put("map", "a", 1)], { client, preconditions });
  };
  equal(write(1, 1), true);
  equal(write(2, 1), "refused: lease-lost");
  replicas.release(1, 1);
  equal(write(1, 1), "refused: lease-lost");
  equal(write(1, 2), true);
  replicas.check();
});

test("locks wait for no transaction", () => {
  const replicas = new LockReplicas();
  replicas.acquire(1);
  const preconditions = [replicas.precondition("locks", "k", 0)];
  equal(replicas.write([], { client: 2, preconditions, isRepeated: true }), "refused: conflict");
  equal(replicas.release(1), true);
  equal(replicas.acquire(3), 4);
});

test("the number of lock waiters in a group is limited", () => {
  const replicas = new LockReplicas();
  replicas.acquire(1);
  const who = peer("bob");
  const claims = Array.from({ length: LIMITS.lockWaitersMax + 1 }, (_, number) => {
    const terms = { number, peer: who, leaseMs: LEASE_MS, permits: 1, mayWait: true };
    return { ...LOCK, code: 30, key: "k", ...terms } as Operation;
  });
  equal(replicas.write(claims.slice(0, -1), { client: 2 }), 0);
  equal(replicas.write(claims.slice(-1), { client: 2 }), false);
  equal(replicas.acquire(3), false);
  equal(replicas.acquire(3, 1, { key: "free" }), 5);
  replicas.release(1);
  equal(replicas.acquire(3), 0);
  replicas.check();
});

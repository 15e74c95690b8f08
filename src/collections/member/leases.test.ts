import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Replicas } from "../../../test/features/collections/replicas.ts";
import { realEnv } from "../../env/index.ts";
import { hash, type PeerId } from "../../identity/index.ts";
import { type Acquire, expire, KIND, type LockCollection, type Operation } from "../state/index.ts";
import { Leases } from "./leases.ts";

const PEER = hash("ada") as PeerId;
const REQUEST = { collection: "locks", key: "k", leaseMs: 5_000, permits: 1 };
const CLAIM: Acquire = { ...REQUEST, code: 30, kind: KIND.locks, number: 1, peer: PEER, mayWait: true };

/**
 * The leases of client 1, in a group whose state the test changes. `beforeAnswer` runs once, between a command and its
 * answer.
 */
function open(t: TestContext) {
  const group = { replicas: new Replicas(), beforeAnswer: undefined as (() => void) | undefined };
  const state = () => group.replicas.state;
  const send = async (operations: readonly Operation[]) => {
    const answer = group.replicas.write(operations);
    const { beforeAnswer } = group;
    group.beforeAnswer = undefined;
    beforeAnswer?.();
    return answer;
  };
  const leases = new Leases({
    env: realEnv(),
    client: 1,
    peer: PEER,
    send,
    state,
    live: state,
    onWatch: () => {},
    tokenBase: () => 0,
    start: () => 0,
  });
  t.after(() => leases.close());
  const holders = () => [...((state().find("locks") as LockCollection | undefined)?.holders("k") ?? [])];
  /** Replaces the state by one in which these clients asked for the lock. */
  const replace = (...clients: readonly number[]): void => {
    const former = state();
    group.replicas = new Replicas();
    for (const client of clients) group.replicas.write([CLAIM], { client });
    leases.replace(former, state(), true);
  };
  const expireLock = (): void => {
    group.replicas.timeMs += REQUEST.leaseMs;
    group.replicas.write([expire("locks", KIND.locks, "k")], { client: 2 });
  };
  return { group, leases, holders, replace, expireLock };
}

test("tryAcquire returns no lease if the lock expired before the answer arrived", async (t) => {
  const { group, leases, expireLock } = open(t);
  group.beforeAnswer = expireLock;
  equal(await leases.tryAcquire(REQUEST, {}), undefined);
});

test("acquire asks again if the lock expired before the answer arrived", async (t) => {
  const { group, leases, holders, expireLock } = open(t);
  group.beforeAnswer = expireLock;
  const lease = await leases.acquire(REQUEST, {});
  ok(lease.isHeld);
  equal(holders()[0]?.token, lease.token);
});

test("a lease is lost if a repaired state shows another holder, and this process waiting", async (t) => {
  const { leases, replace } = open(t);
  const lease = await leases.acquire(REQUEST, {});
  replace(2, 1);
  deepEqual([lease.isHeld, lease.signal.aborted], [false, true]);
});

test("a released lock that comes back with an older state is released again", async (t) => {
  const { leases, holders, replace } = open(t);
  await (await leases.acquire(REQUEST, {})).release();
  replace(1);
  deepEqual(holders(), []);
});

test("a process releases a claim of its own that it does not know, and no other", async (t) => {
  const { group, leases, holders } = open(t);
  const { replicas } = group;
  const leaseMs = 60_000;
  await (await leases.acquire(REQUEST, {})).release();
  await leases.acquire({ ...REQUEST, key: "kept", leaseMs }, {});
  leases.refresh(replicas.state);
  for (const client of [1, 2]) replicas.write([{ ...CLAIM, leaseMs } as Acquire], { client });
  replicas.timeMs += 5_000;
  replicas.write([]);
  leases.refresh(replicas.state);
  deepEqual(
    holders().map(({ client }) => client),
    [2],
  );
  equal(replicas.state.find("locks")?.size, 2);
});

test("failed releases of long keys are all sent with the next command, in commands that fit", async (t) => {
  const replicas = new Replicas();
  const { state } = replicas;
  let isOffline = false;
  let position = 0;
  // Only one copy of the state applies the commands, because `Replicas` would take a snapshot after each.
  const send = async (operations: readonly Operation[]) => {
    if (isOffline || JSON.stringify(operations).length > 1_048_576) throw new Error("not sent");
    const call = ++position;
    const write = {
      client: 1,
      call,
      first: call,
      settled: call - 1,
      doubtful: [],
      isRepeated: false,
      preconditions: [],
      operations,
    };
    return state.apply(write, { position, timeMs: 0 } as never);
  };
  const parts = { env: realEnv(), client: 1, peer: PEER, send, onWatch: () => {}, tokenBase: () => 0, start: () => 0 };
  const leases = new Leases({ ...parts, state: () => state, live: () => state });
  t.after(() => leases.close());
  const keys = Array.from({ length: 1_100 }, (_, at) => `${at}`.padEnd(1_024, "x"));
  const held = await Promise.all(keys.map((key) => leases.acquire({ ...REQUEST, key }, {})));
  isOffline = true;
  await Promise.all(held.map((lease) => lease.release()));
  isOffline = false;
  await leases.acquire(REQUEST, {});
  await setImmediate();
  equal(state.find("locks")?.size, 1);
});

test("acquire takes the signal of an older polyfill", async (t) => {
  const { leases } = open(t);
  const signal = Object.assign(new EventTarget(), { aborted: false });
  const options = { signal: signal as AbortSignal };
  ok((await leases.acquire(REQUEST, options)).isHeld);
  const waiting = leases.acquire(REQUEST, options);
  signal.aborted = true;
  signal.dispatchEvent(new Event("abort"));
  await rejects(waiting, { name: "AbortError" });
  await rejects(leases.acquire(REQUEST, options), { name: "AbortError" });
});

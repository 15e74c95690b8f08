import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../../../test/features/collections/replicas.ts";
import { VirtualWorld } from "../../env/index.ts";
import { hash, type PeerId } from "../../identity/index.ts";
import { ByteWriter, DecodeError } from "../../wire/index.ts";
import { acquireLock, expire, KIND } from "../state/index.ts";
import { type ExtendableLease, LeaseHeartbeat, readClocks } from "./lease-heartbeat.ts";
import { RenewalChecks } from "./renewal-checks.ts";

const LEASE_MS = 6_000;
const ACQUIRE = acquireLock(
  { collection: "locks", key: "k", leaseMs: LEASE_MS, permits: 1 },
  1,
  hash("ada") as PeerId,
  true,
);
/** The first renewal is sent after a third of the lease, and asked about a tenth later. */
const [SENT_MS, ASKED_MS] = [2_000, 2_600];
const RENEWAL = { call: 9 };
/** A `notAfterMs` that no test reaches. */
const FAR_MS = new ByteWriter().varint(2 ** 45).finish();

/** Client 1 holds a lock, its replica applies nothing more, and it has just asked about its first renewal. */
function afterQuestion(title: string, play: (scene: Awaited<ReturnType<typeof open>>) => unknown): void {
  test(title, async () => {
    const world = new VirtualWorld({ seed: 1 });
    await world.run(async () => {
      const scene = await open(world);
      await play(scene);
      scene.heartbeat.stop();
    });
  });
}

async function open(world: VirtualWorld) {
  const env = world.env("ada");
  const sleep = (ms: number) => new Promise<void>((resolve) => world.env("test").after(ms, resolve));
  const replicas = new Replicas();
  const questions: Uint8Array[] = [];
  const voter = new RenewalChecks({ env, client: 2, live: () => replicas.state, ask: () => {} });
  const checks = new RenewalChecks({ env, client: 1, live: () => undefined, ask: (one) => questions.push(one) });
  const name = { collection: "locks", key: "k", token: replicas.write([ACQUIRE]) as number, number: 1 };
  const lease: ExtendableLease = { name, leaseMs: LEASE_MS, extendedFrom: undefined };
  const held = new Set([lease]);
  const leftMs = (): number => heartbeat.leftMs(LEASE_MS, lease.extendedFrom);
  let { call } = RENEWAL;
  const heartbeat: LeaseHeartbeat = new LeaseHeartbeat({
    env,
    checks,
    renew: (_, onSent) => new Promise(() => onSent(call++)),
    held: () => held,
    onSilent() {
      if (leftMs() === 0 && held.delete(lease)) heartbeat.drop(LEASE_MS);
    },
  });
  heartbeat.record(readClocks(env));
  heartbeat.renewed.add(LEASE_MS);
  heartbeat.hold(LEASE_MS);
  await sleep(ASKED_MS + 100);
  const question = questions[0] as Uint8Array;
  /** @returns by how much the answer has extended the lease */
  const deliver = (answer = voter.answer(question)): number => {
    ok(answer !== undefined);
    const before = leftMs();
    checks.onAnswer(answer);
    return Math.round(leftMs() - before);
  };
  const expireLock = (): void => {
    replicas.timeMs += LEASE_MS;
    replicas.write([expire("locks", KIND.locks, "k")], { client: 2 });
  };
  return { world, sleep, replicas, voter, checks, questions, name, heartbeat, question, deliver, expireLock };
}

afterQuestion("a voter answers only once it has applied the renewal", ({ replicas, voter, question }) => {
  replicas.write([], { ...RENEWAL, client: 3 });
  replicas.write([], { call: RENEWAL.call - 1 });
  equal(voter.answer(question), undefined);
});

afterQuestion("an answer counts once, from when the renewal was sent", async ({ replicas, deliver, sleep }) => {
  replicas.write([], RENEWAL);
  equal(deliver(), SENT_MS);
  await sleep(1_000);
  equal(deliver(), 0);
});

afterQuestion("an answer does not count for a new lease", ({ replicas, deliver, heartbeat }) => {
  replicas.write([], RENEWAL);
  const before = heartbeat.leftMs(LEASE_MS);
  deliver();
  equal(heartbeat.leftMs(LEASE_MS), before);
});

afterQuestion("a renewal does not extend a claim that has expired", ({ replicas, deliver, expireLock }) => {
  expireLock();
  replicas.write([], RENEWAL);
  equal(deliver(), 0);
});

afterQuestion("a renewal does not extend a claim that was granted again", ({ replicas, deliver, expireLock }) => {
  expireLock();
  replicas.write([ACQUIRE]);
  replicas.write([], RENEWAL);
  equal(deliver(), 0);
});

afterQuestion("a lease that ran out before its timer fired stays lost", async ({ replicas, deliver, world, sleep }) => {
  replicas.write([], RENEWAL);
  world.node("ada").pause();
  await sleep(LEASE_MS - ASKED_MS);
  equal(deliver(), 0);
});

afterQuestion("questions and answers keep their bytes, and may grow", ({ replicas, voter, question, deliver }) => {
  replicas.write([], RENEWAL);
  deepEqual([...question], [1, 9, 5, ...Buffer.from("locks"), 0, 1, ...Buffer.from("k"), 1, 1, 0]);
  deepEqual([...(voter.answer(question) ?? [])], [1, 9, 1, 1, 1]);
  deepEqual([...(voter.answer(Uint8Array.of(...question, 1, ...FAR_MS, 7)) ?? [])], [1, 9, 1, 1, 1, 1]);
  equal(deliver(Uint8Array.of(2, 9, 1, 1, 1)), 0, "the answer is for a previous process");
  equal(deliver(Uint8Array.of(1, 9, 1, 1, 1, 7)), SENT_MS);
  throws(() => voter.answer(question.subarray(0, -1)), DecodeError);
});

afterQuestion("a session's renewal counts only if the voter knows that it was in time", async (scene) => {
  const { replicas, voter, checks, questions, name, sleep } = scene;
  const confirmed: boolean[] = [];
  const session = { client: 1, notAfterMs: replicas.timeMs + 1_000 };
  const stop = checks.start(
    { call: 20, session, leases: () => [name], onConfirmed: (isHeld) => confirmed.push(isHeld(name)) },
    10,
  );
  await sleep(15);
  const question = questions.at(-1) as Uint8Array;
  replicas.write([], { call: 20 });
  checks.onAnswer(voter.answer(question) as Uint8Array);
  deepEqual(confirmed, [true]);
  replicas.timeMs += 2_000;
  replicas.write([], { client: 2 });
  equal(voter.answer(question), undefined);
  stop();
});

import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { Rejection, SeededRandom } from "../../env/index.ts";
import { CommandFeed } from "../member/command-feed.ts";
import { decodeLockStep, encodeLockStep } from "./lock-steps.ts";
import { WriterLock } from "./writer-lock.ts";

const caller = new Uint8Array(16).fill(7);
const SEED = `${"07".repeat(16)}${"00".repeat(4)}`;
const KINDS = ["acquire", "renew", "release", "commit", "resend", "leave", "pass"] as const;

test("each lock step keeps its released encoding", () => {
  for (const [at, kind] of KINDS.entries()) {
    const step = { kind, id: 0x0102, command: Uint8Array.of(0xab) };
    const bytes = encodeLockStep(caller, step);
    equal(Buffer.from(bytes).toString("hex"), `${SEED}800${at}0201000000000000ab`);
    deepEqual(decodeLockStep(bytes), step);
  }
});

test("damaged bytes either fail to decode, or decode to a step that encodes to the same bytes", () => {
  const random = new SeededRandom(1);
  const outcomes = new Set<boolean>();
  for (let round = 0; round < 2_000; round++) {
    const whole = encodeLockStep(caller, { kind: random.pick(KINDS), id: round, command: random.bytes(3) });
    whole[random.between(20, whole.length - 1)] = random.below(256);
    const bytes = whole.slice(0, random.between(20, whole.length));
    const step = decodeLockStep(bytes);
    outcomes.add(step === undefined);
    if (step !== undefined) deepEqual(encodeLockStep(caller, step), bytes);
  }
  equal(outcomes.size, 2);
});

test("a snapshot includes the lock's slots at version 2, but not at version 1", () => {
  const headAfterAcquire = (version: number) => {
    const feed = new CommandFeed("first", { send: () => {}, onLock: () => {} });
    feed.apply(encodeLockStep(caller, { kind: "acquire", id: 5 }), { position: 1, timeMs: 9, version } as never);
    return feed.snapshot(version)[0];
  };
  const ticket = { owner: "07".repeat(16), id: 5, isTransaction: true };
  deepEqual(headAfterAcquire(2), ["first", 0, { tickets: [ticket], heardMs: 9 }]);
  ok(headAfterAcquire(1)?.length === 2);
});

test("from version 4 on, a write can pass the lock, but only if its process is the holder", () => {
  const command = Uint8Array.of(0xab);
  const pass = (version: number, sender: Uint8Array): unknown => {
    const lock = new WriterLock();
    lock.admit(encodeLockStep(caller, { kind: "acquire", id: 5 }), { position: 1, timeMs: 9, version });
    const bytes = encodeLockStep(sender, { kind: "pass", id: 5, command });
    return [lock.admit(bytes, { position: 2, timeMs: 9, version }), lock.state.tickets.map(({ id }) => id)];
  };
  deepEqual(pass(4, caller), [command, [5]]);
  throws(() => pass(4, new Uint8Array(16)), Rejection);
  throws(() => pass(3, caller), Rejection);
});

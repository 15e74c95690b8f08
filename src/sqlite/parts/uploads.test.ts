import { deepEqual, doesNotThrow, equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { LIMITS } from "../../env/index.ts";
import { encodeMessagePack } from "../../wire/index.ts";
import { encodeLockStep } from "../lock/lock-steps.ts";
import { CommandFeed } from "../member/command-feed.ts";
import { CALLER_BYTES, SEED_BYTES } from "../sql/command-format.ts";
import { encodePartStep, WRITE_BYTES_MAX } from "./part-steps.ts";
import { NO_UPLOAD, UPLOAD_IDLE_MS } from "./uploads.ts";

const REJECTED = { reason: NO_UPLOAD };
const commandOf = (caller: number): Uint8Array => Uint8Array.of(...new Uint8Array(SEED_BYTES).fill(caller), 3, 8, 9);
const COMMAND = commandOf(1);
const STEPS = [
  encodePartStep(COMMAND, { kind: "start", offset: COMMAND.length }),
  encodePartStep(COMMAND, { kind: "part", data: COMMAND.subarray(0, 21) }),
  encodePartStep(COMMAND, { kind: "part", offset: 21, data: COMMAND.subarray(21) }),
  encodePartStep(COMMAND, { kind: "run" }),
] as const;

function liveFeed(): { feed: CommandFeed; applied: Uint8Array[] } {
  const applied: Uint8Array[] = [];
  const feed = new CommandFeed("first", {
    send: (step) => void (step.type === "apply" && applied.push(step.bytes)),
    onLock() {},
  });
  return { feed, applied };
}

function apply(feed: CommandFeed, bytes: Uint8Array, timeMs = 0, version = 3): void {
  feed.apply(bytes, { position: 1, timeMs, version } as never);
}

test("the steps and snapshots of 0.7.0 keep their bytes", () => {
  const seed = "01".repeat(SEED_BYTES);
  deepEqual(
    [...STEPS, encodePartStep(COMMAND, { kind: "drop" })].map((step) => Buffer.from(step).toString("hex")),
    ["0017000000", `0100000000${seed}03`, "01150000000809", "0200000000", "0300000000"].map(
      (rest) => `${seed}81${rest}`,
    ),
  );
  const { feed } = liveFeed();
  for (const step of STEPS.slice(0, 2)) apply(feed, step, 7);
  deepEqual(feed.snapshot(3), [
    ["first", 0],
    [seed, 23, 7],
    [seed, 23, 7, COMMAND.subarray(0, 21)],
  ]);
});

test("at version 2, each step is an invalid command, as in 0.6.0", () => {
  const { feed, applied } = liveFeed();
  for (const step of STEPS) apply(feed, step, 0, 2);
  deepEqual(applied, Array(STEPS.length).fill(COMMAND.subarray(0, SEED_BYTES)));
});

test("the command runs once, from a snapshot after any step", () => {
  for (const count of STEPS.keys()) {
    const [first, second] = [liveFeed(), liveFeed()];
    for (const step of STEPS.slice(0, count)) apply(first.feed, step);
    const snapshot = first.feed.snapshot(3);
    for (const step of STEPS.slice(count)) apply(first.feed, step);
    second.feed.restore(snapshot);
    for (const step of STEPS.slice(count)) doesNotThrow(() => apply(second.feed, step));
    throws(() => apply(second.feed, STEPS[3]), REJECTED);
    deepEqual([first.applied, second.applied], [[COMMAND], [COMMAND]]);
  }
});

test("a gap is rejected, and so is a command that lacks a part", () => {
  const { feed } = liveFeed();
  apply(feed, STEPS[0]);
  throws(() => apply(feed, STEPS[2]), REJECTED);
  apply(feed, STEPS[1]);
  throws(() => apply(feed, STEPS[3]), REJECTED);
});

test("uploads are bounded, give way to the holder of the lock, and expire", () => {
  const { feed } = liveFeed();
  const start = (caller: number, timeMs = 0): void =>
    apply(feed, encodePartStep(commandOf(caller), { kind: "start", offset: WRITE_BYTES_MAX }), timeMs);
  const callers = (): number[] =>
    feed
      .snapshot(3)
      .slice(1)
      .map(([seed]) => Number(String(seed).slice(0, 2)));
  for (const caller of [1, 2, 3, 4]) start(caller);
  throws(() => start(5), REJECTED);
  apply(feed, encodeLockStep(commandOf(5).subarray(0, CALLER_BYTES), { kind: "acquire", id: 1 }));
  start(5, 1);
  apply(feed, encodePartStep(commandOf(3), { kind: "drop" }), 1);
  deepEqual(callers(), [2, 4, 5]);
  apply(feed, COMMAND, UPLOAD_IDLE_MS);
  deepEqual(callers(), [5]);
});

test("the snapshot of a recovery can hold the largest command", () => {
  const data = new Uint8Array(WRITE_BYTES_MAX).fill(7, -5);
  data.set(COMMAND);
  const copy = new CommandFeed("previous");
  apply(copy, encodePartStep(data, { kind: "start", offset: data.length }));
  apply(copy, encodePartStep(data, { kind: "part", data }));
  apply(copy, STEPS[3]);
  const chunks = copy.snapshot(3);
  for (const chunk of chunks) ok(encodeMessagePack(chunk, 2).bytes.length <= LIMITS.snapshotPartBytesMax);
  const { feed, applied } = liveFeed();
  feed.restore(chunks);
  equal(applied.length, 1);
  equal(Buffer.compare(applied[0] as Uint8Array, data), 0);
});

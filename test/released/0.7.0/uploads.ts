// Five processes that send large writes in parts. Members of all versions must admit the same steps, and have the same snapshots.
import { Rejection } from "../../../src/env/index.ts";
import type { ApplyContext } from "../../../src/groups/index.ts";
import { encodeLockStep } from "../../../src/sqlite/lock/lock-steps.ts";
import { CommandFeed } from "../../../src/sqlite/member/command-feed.ts";
import { encodePartStep, type PartStep } from "../../../src/sqlite/parts/part-steps.ts";
import { CALLER_BYTES, SEED_BYTES } from "../../../src/sqlite/sql/command-format.ts";
import { decodeMessagePack, encodeMessagePack } from "../../../src/wire/index.ts";
import { fromHex, hex } from "../recordings.ts";

const [ADA, BOB, CYD, DAN, EVE] = [1, 2, 3, 4, 5];
const LARGEST_BYTES = 16 * 1_024 * 1_024;
const VALUE_FORM = 2;

const commandOf = (caller: number) => Uint8Array.of(...new Uint8Array(SEED_BYTES).fill(caller), 3, 8, 9);
const step = (caller: number, fields: PartStep) => encodePartStep(commandOf(caller), fields);
const start = (caller: number, offset = commandOf(caller).length) => step(caller, { kind: "start", offset });
const part = (caller: number, offset: number, end?: number) =>
  step(caller, { kind: "part", offset, data: commandOf(caller).subarray(offset, end) });
const run = (caller: number) => step(caller, { kind: "run" });
const HOLDER = commandOf(EVE).subarray(0, CALLER_BYTES);

const LOG: readonly (readonly [name: string, timeMs: number, bytes: Uint8Array])[] = [
  ["a start", 0, start(ADA)],
  ["a part", 0, part(ADA, 0, 10)],
  ["its copy", 0, part(ADA, 0, 10)],
  ["an early run", 0, run(ADA)],
  ["the last part, just in time", 29_999, part(ADA, 10)],
  ["a run", 30_000, run(ADA)],
  ["its copy", 30_000, run(ADA)],
  ["a start", 30_000, start(BOB)],
  ["a part that is too late", 60_000, part(BOB, 0)],
  ["a start that is too large", 60_000, start(ADA, LARGEST_BYTES + 1)],
  ...[ADA, BOB, CYD, DAN].map((caller) => ["the largest start", 60_000, start(caller, LARGEST_BYTES)] as const),
  ["a start that does not fit", 60_000, start(EVE)],
  ["taking the lock", 60_000, encodeLockStep(HOLDER, { kind: "acquire", id: 1 })],
  ["the holder's start, which evicts the oldest", 60_000, start(EVE)],
  ["a drop", 60_000, step(BOB, { kind: "drop" })],
  ["the holder's part", 60_000, part(EVE, 0)],
  ["its commit", 60_000, encodeLockStep(HOLDER, { kind: "commit", id: 1, command: run(EVE) })],
];

/** Applies the log, or its rest after a snapshot. Returns the outcome of each step, and the snapshot after it. */
export function replayUploads(from?: { readonly position: number; readonly snapshot: string }) {
  let outcome: unknown;
  const feed = new CommandFeed("history", {
    send(sent) {
      if (sent.type === "apply") outcome = `runs ${hex(sent.bytes)}`;
    },
    onLock() {},
  });
  if (from !== undefined) feed.restore(decodeMessagePack(fromHex(from.snapshot), VALUE_FORM) as unknown[]);
  return [...LOG.entries()].slice(from?.position).map(([at, [name, timeMs, bytes]]) => {
    const position = at + 1;
    outcome = "admitted";
    try {
      feed.apply(bytes, { position, timeMs, version: 3 } as ApplyContext);
    } catch (cause) {
      if (!(cause instanceof Rejection)) throw cause;
      outcome = cause.reason;
    }
    const snapshot = hex(encodeMessagePack(feed.snapshot(3), VALUE_FORM).bytes);
    return { name, position, bytes: hex(bytes), outcome, snapshot };
  });
}

// Three processes that compete for the writer lock. Members of all versions must admit the same commands, and have the same snapshots.
import { Rejection } from "../../../src/env/index.ts";
import type { ApplyContext } from "../../../src/groups/index.ts";
import { encodeLockStep, type LockStep } from "../../../src/sqlite/lock/lock-steps.ts";
import { CommandFeed } from "../../../src/sqlite/member/command-feed.ts";
import { CALLER_BYTES, SEED_BYTES } from "../../../src/sqlite/sql/command-format.ts";

const [ADA, BOB, CYD] = [1, 2, 3];
const LOG: readonly (readonly [timeMs: number, caller: number, kind: LockStep["kind"] | "write", id?: number])[] = [
  [0, ADA, "acquire", 1],
  [10, BOB, "write"],
  [20, CYD, "acquire", 1],
  [30, ADA, "acquire", 1],
  [40, ADA, "commit", 1],
  [50, BOB, "write"],
  [60, BOB, "resend", 6],
  [70, BOB, "leave", 6],
  [1_000, CYD, "renew", 1],
  [5_999, ADA, "commit", 2],
  [6_000, ADA, "acquire", 3],
  [6_010, CYD, "commit", 1],
  [6_020, ADA, "release", 3],
  [6_030, BOB, "write"],
];

/** Applies the log, or its rest after a snapshot. Returns the outcome of each command, and the snapshot after it. */
export function replayLock(from?: { readonly position: number; readonly snapshot: unknown[] }) {
  const feed = new CommandFeed("history", { send() {}, onLock() {} });
  if (from !== undefined) feed.restore(from.snapshot);
  return [...LOG.entries()].slice(from?.position).map(([at, [timeMs, caller, kind, id = 0]]) => {
    const write = Uint8Array.of(...new Uint8Array(SEED_BYTES).fill(caller), 2);
    const step = { id, ...((kind === "commit" || kind === "resend") && { command: write }) };
    const bytes = kind === "write" ? write : encodeLockStep(write.subarray(0, CALLER_BYTES), { ...step, kind });
    const position = at + 1;
    let isRejected = false;
    try {
      feed.apply(bytes, { position, timeMs, version: 2 } as ApplyContext);
    } catch (cause) {
      if (!(cause instanceof Rejection)) throw cause;
      isRejected = true;
    }
    return { position, isRejected, snapshot: feed.snapshot(2) };
  });
}

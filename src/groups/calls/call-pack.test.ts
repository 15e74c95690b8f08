import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { peer } from "../../../test/support/groups/kit.ts";
import type { MosaikError } from "../../env/index.ts";
import { MemberStats } from "../stats/member-stats.ts";
import { CallPack } from "./call-pack.ts";
import { type LeaderConnection, Proposer } from "./proposer.ts";

const SESSION = 5;

/** A proposer that has sent one pack. Its commands are single bytes: 10, 20, 30 and 40. */
class Bench {
  nowUs = 0;
  readonly proposer = new Proposer(
    () => "0a".repeat(16),
    () => this.nowUs,
  );
  /** The number and the command of each batch. */
  sent: string[] = [];
  /** By the offset of each call, its result or the code of its error. */
  readonly outcomes: unknown[] = [];
  readonly connection: LeaderConnection = {
    isFull: false,
    noRoomAt: undefined,
    openSession: () => {},
    closeSession: () => {},
    send: (_, batches) =>
      this.sent.push(...batches.map(({ number, bytes, start }) => `${number}: ${bytes[start + 1]}`)) > 0,
  };

  /** @param blockedUs - the time that passes between the first call and the last */
  constructor(blockedUs = 0) {
    const bytes = Uint8Array.of(1, 1, 10, 1, 1, 20, 1, 1, 30, 1, 1, 40);
    const pack = new CallPack(
      {
        writeNext: () => {},
        commandAt: (at) => at,
        onApplied: (at, { result }) => void (this.outcomes[at] = result),
        onFailed: (at, error) => void (this.outcomes[at] = (error as MosaikError).code),
      },
      { bytes, start: 0 },
      { beginUs: 0, timeoutMs: 1_000, stats: new MemberStats(() => this.nowUs) },
    );
    for (const end of [3, 6, 9, 12]) {
      pack.add(bytes, end);
      this.proposer.enqueuePacked(pack, 2);
    }
    this.nowUs += blockedUs;
    this.proposer.setConnection(this.connection);
    this.open(SESSION);
  }

  open(session: number): void {
    this.proposer.onSession("0a".repeat(16), session);
  }

  apply(number: number, results: readonly string[], session = SESSION): void {
    this.proposer.onRepeats({ session, number, position: number, name: "write", results });
  }
}

test("a new leader gets the calls of a pack that are not applied yet, each under its number", () => {
  const bench = new Bench();
  deepEqual(bench.sent.splice(0), ["1: 10", "2: 20", "3: 30", "4: 40"]);
  bench.apply(1, ["a"]);
  bench.proposer.setConnection(bench.connection);
  deepEqual(bench.sent.splice(0), ["2: 20", "3: 30", "4: 40"]);
  bench.proposer.onRefused(SESSION, 4);
  bench.proposer.pump();
  deepEqual(bench.sent, ["4: 40"]);
  bench.apply(2, ["b", "c", "d"]);
  deepEqual([bench.outcomes, bench.proposer.pending], [["a", "b", "c", "d"], 0]);
});

test("a new session takes over the rest of a pack, without the call that a member cannot apply", () => {
  const bench = new Bench();
  bench.apply(1, ["a"]);
  bench.proposer.onUnsupported(SESSION, 3, [peer("bob")]);
  bench.sent = [];
  bench.proposer.onSessionEnd(SESSION, 1);
  bench.open(9);
  deepEqual(bench.sent, ["1: 20", "2: 40"]);
  bench.apply(1, ["b", "d"], 9);
  deepEqual(bench.outcomes, ["a", "b", "command-unsupported", "d"]);
});

test("a call of a pack never gets the result of another, even if one is skipped", () => {
  const bench = new Bench();
  bench.apply(2, ["b", "c"]);
  deepEqual([...bench.outcomes], [undefined, "b", "c"]);
});

test("the timeout of a pack starts with its last call", () => {
  const bench = new Bench(12_000_000);
  bench.apply(1, ["a"]);
  bench.nowUs += 999_000;
  bench.proposer.sweep();
  equal(bench.outcomes.length, 1);
  bench.nowUs += 1_000;
  bench.proposer.sweep();
  deepEqual(bench.outcomes, ["a", "outcome-unknown", "outcome-unknown", "outcome-unknown"]);
});

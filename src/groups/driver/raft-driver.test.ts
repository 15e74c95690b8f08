import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { peer, store } from "../../../test/support/groups/kit.ts";
import { clockOf, type Env, mosaikError } from "../../env/index.ts";
import { UniqueId } from "../../identity/index.ts";
import type { Envelope, MemberId, RaftMessage } from "../../raft/index.ts";
import type { IncarnationId, Storage, StorageWrite } from "../../storage/index.ts";
import { ENTRY_GENESIS, encodeGenesis } from "../log/entry-codec.ts";
import { memberId } from "../log/member-id.ts";
import type { MonitorSource } from "./group-monitor.ts";
import { RaftDriver } from "./raft-driver.ts";

const [ADA, BOB, CYD] = ["ada", "bob", "cyd"].map((name) => memberId(peer(name), store(name))) as [
  MemberId,
  MemberId,
  MemberId,
];
const GENESIS = encodeGenesis({
  incarnation: UniqueId.from("incarnation") as IncarnationId,
  timeMs: 0,
  voters: [ADA, BOB, CYD],
});
const LAST = { index: 1, term: 1 };

/** Ada's driver: she is a voter in term 1, and has the first entry. */
class Bench {
  readonly sent: Envelope[] = [];
  readonly failures: unknown[] = [];
  readonly driver: RaftDriver;
  #timers: (() => void)[] = [];

  constructor(write: (change: StorageWrite) => Promise<void>) {
    const after = (_ms: number, run: () => void) => {
      this.#timers.push(run);
      return { cancel: () => {} };
    };
    this.driver = new RaftDriver({
      env: {
        clock: clockOf({ monotonicUs: () => 0, wallMs: () => 0 }),
        random: { below: () => 0 },
        after,
      } as unknown as Env,
      self: ADA,
      storage: { write } as unknown as Storage,
      hardState: { term: 1, votedFor: undefined },
      entries: [{ index: 1, term: 1, kind: ENTRY_GENESIS, data: GENESIS }],
      base: { index: 0, term: 0 },
      snapshot: undefined,
      timing: {
        heartbeatIntervalMs: 150,
        electionTimeoutMs: 1_000,
        electionFactor: 1,
        promoteAfterMs: 1_000,
        removeDeadAfterMs: 1_000,
        sessionTtlMs: 1_000,
      } as ConstructorParameters<typeof RaftDriver>[0]["timing"],
      monitor: undefined,
      source: {} as MonitorSource,
      events: {
        send: (envelopes) => this.sent.push(...envelopes),
        onCommitted: () => {},
        onRestored: () => {},
        onSnapshotWanted: () => {},
        onReads: () => {},
        onStep: () => {},
        needsEveryStep: () => false,
        takeDrafts: () => [],
        onRoom: () => {},
        onStorageFailure: (cause) => this.failures.push(cause),
        onBug: (cause) => this.failures.push(cause),
      },
    });
  }

  async receive(from: MemberId, message: RaftMessage): Promise<void> {
    this.driver.enqueue({ type: "message", from, message });
    await settled();
  }

  /** The time until the disk is tried again is over. */
  async tick(): Promise<void> {
    for (const run of this.#timers.splice(0)) run();
    await settled();
  }
}

async function settled(): Promise<void> {
  for (let i = 0; i < 20; i++) await null;
}

function vote(term: number): RaftMessage {
  return { type: "vote", term, last: LAST, isTransfer: true };
}

function heartbeat(term: number, round: number): RaftMessage {
  return { type: "append", term, prev: LAST, entries: [], commit: 0, round };
}

test("a vote is never sent after its write failed, even if the failure handler does nothing", async () => {
  const bench = new Bench(() => Promise.reject(new Error("EIO")));
  await bench.receive(BOB, vote(2));
  deepEqual(bench.sent, []);
  equal(bench.failures.length, 1);
  await bench.receive(CYD, vote(3));
  deepEqual(bench.sent, [], "nor does any later one");
});

test("while the disk is full, only the latest reply to each peer is queued, and it is sent once the term is durable", async () => {
  let hasRoom = false;
  const written: StorageWrite[] = [];
  const bench = new Bench(async (change) => {
    if (!hasRoom) throw mosaikError("storage-full", "no room", { details: { path: "" } });
    // Empty: a look at an idle store.
    if (change.hardState !== undefined) written.push(change);
  });
  for (let round = 1; round <= 1_000; round++) {
    await bench.receive(BOB, heartbeat(2, round));
    await bench.receive(CYD, heartbeat(1, round));
    if (round % 100 === 0) await bench.tick();
  }
  deepEqual(bench.sent, []);
  hasRoom = true;
  await bench.tick();
  deepEqual(written, [{ hardState: { term: 2, votedFor: undefined } }]);
  deepEqual(bench.sent, [
    { from: ADA, to: BOB, message: { type: "append-reply", term: 2, round: 1_000, conflict: undefined, index: 1 } },
    { from: ADA, to: CYD, message: { type: "append-reply", term: 2, round: 0, conflict: LAST, index: 1 } },
  ]);
});

test("replies do not pile up over many elections while the disk is full, and superseded votes are never sent", async () => {
  let hasRoom = false;
  const written: StorageWrite[] = [];
  const bench = new Bench(async (change) => {
    if (!hasRoom) throw mosaikError("storage-full", "no room", { details: { path: "" } });
    // Empty: a look at an idle store.
    if (change.hardState !== undefined) written.push(change);
  });
  for (let term = 2; term <= 1_000; term++) {
    await bench.receive(term % 2 === 0 ? BOB : CYD, vote(term));
    await bench.receive(BOB, heartbeat(term, 1));
    if (term % 100 === 0) await bench.tick();
  }
  hasRoom = true;
  await bench.tick();
  deepEqual(written, [{ hardState: { term: 1_000, votedFor: BOB } }]);
  const told = bench.sent.map(({ to, message }) => [to === BOB ? "bob" : "cyd", message.type, message.term]);
  // Of the first write, which was tried in vain on its own, and of the one that all others joined.
  deepEqual(told, [
    ["bob", "vote-reply", 2],
    ["bob", "append-reply", 2],
    ["bob", "vote-reply", 1_000],
    ["bob", "append-reply", 1_000],
  ]);
});

import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { incarnation, peer, statusOf } from "../../../test/support/groups/kit.ts";
import { Scope, VirtualWorld } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Entry, Index, LogPosition } from "../../raft/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { DISTANCE_MAX, type MemberStatus } from "../peers/member-status-codec.ts";
import { LogFetcher } from "./log-fetcher.ts";
import { LogServer } from "./log-server.ts";

const BOUND = incarnation("ada");
type Fetch = MemberFrame & { type: "fetch" };
type Entries = MemberFrame & { type: "entries" };

const entriesFrom = (after: Index, upTo: Index, term = 1): Entry[] =>
  Array.from({ length: upTo - after }, (_, i) => ({ index: after + 1 + i, term, kind: 1, data: new Uint8Array(0) }));

/**
 * Answers a millisecond after it was asked, with all that it has, as the real one would; what it does instead is up to
 * the test.
 */
class Source {
  readonly peer: PeerId;
  readonly asked: Fetch[] = [];
  readonly link = { receivedBytes: 0, isMidFrame: false };
  isOpen = true;
  status: MemberStatus;
  answer: (question: Fetch) => MemberFrame | undefined = (question) => this.honest(question);
  readonly #bench: Bench;

  constructor(bench: Bench, name: string, change: Partial<MemberStatus>) {
    this.peer = peer(name);
    this.#bench = bench;
    this.status = statusOf({ incarnation: BOUND, role: "voter", isOpen: true, index: 10, ...change });
  }

  get connection(): MemberConnection {
    return this as unknown as MemberConnection;
  }

  honest({ after, commit }: Fetch): MemberFrame | undefined {
    const { index } = this.status;
    if (index <= commit) return undefined;
    return {
      type: "entries",
      incarnation: BOUND,
      prev: after,
      entries: entriesFrom(after.index, index),
      commit: index,
    };
  }

  send(frame: MemberFrame): void {
    if (frame.type !== "fetch") return;
    this.asked.push(frame);
    this.#bench.scope.after(1, () => {
      const answer = this.isOpen ? this.answer(frame) : undefined;
      if (answer?.type === "entries") this.#bench.take(this, answer);
      if (answer?.type === "fetch-refused") this.#bench.fetcher.onRefused(this.connection, answer);
    });
  }

  die(): void {
    this.isOpen = false;
    this.#bench.fetcher.onDisconnected(this.connection);
    this.#bench.fetcher.update(true);
  }
}

/** A reader with a log of entries without content, all of them committed. */
class Bench {
  readonly world = new VirtualWorld({ seed: 1 });
  readonly env = this.world.env("ada");
  readonly scope = new Scope(this.env, (cause) => this.world.fail(cause));
  readonly sources: Source[] = [];
  readonly lies: unknown[] = [];
  leader: PeerId | undefined;
  commit: Index = 0;
  /** Entries after these. */
  uncommitted = 0;
  /** Ticks no more. */
  isIdle = false;
  readonly fetcher = new LogFetcher({
    env: this.env,
    scope: this.scope,
    incarnation: BOUND,
    connections: () => this.sources.filter(({ isOpen }) => isOpen).map(({ connection }) => connection),
    leader: () => this.leader,
    last: () => ({ ...this.#end, index: this.commit + this.uncommitted }),
    committed: () => this.#end,
    termAt: (index) => (index <= this.commit ? 1 : undefined),
    onSnapshotNeeded: () => {},
    onLearned: (_prev, entries, commit) => {
      this.commit = Math.max(this.commit, entries[entries.length - 1]?.index ?? commit);
    },
  });

  get #end(): LogPosition {
    return { index: this.commit, term: this.commit === 0 ? 0 : 1 };
  }

  add(name: string, change: Partial<MemberStatus> = {}): Source {
    const source = new Source(this, name, change);
    this.sources.push(source);
    return source;
  }

  take(source: Source, frame: Entries): void {
    try {
      this.fetcher.onEntries(source.connection, frame);
    } catch (lie) {
      this.lies.push(lie);
      source.die();
    }
    this.fetcher.update(true);
  }

  /** As a member does at each tick. */
  tick(): void {
    if (this.isIdle) return;
    this.fetcher.update(true);
    this.scope.after(25, () => this.tick());
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.env.after(ms, resolve));
  }
}

function play(title: string, run: (bench: Bench) => Promise<void>): void {
  it(title, async () => {
    const bench = new Bench();
    await bench.world.run(async () => {
      bench.scope.after(25, () => bench.tick());
      await run(bench);
      bench.isIdle = true;
      bench.fetcher.stop();
    });
  });
}

describe("a member that fetches the log", () => {
  play("asks a voter, and not the leader", async (bench) => {
    const reader = bench.add("reader", { role: "non-voter", distance: 1 });
    const leader = bench.add("leader");
    const voter = bench.add("voter");
    bench.leader = leader.peer;
    bench.fetcher.update(true);
    await bench.sleep(5_000);
    equal(bench.commit, 10);
    deepEqual([reader.asked.length, leader.asked.length], [0, 0]);
    ok(voter.asked.length > 1, "asked on, to keep the place");
    equal(bench.fetcher.distance, 1);
  });

  play("keeps its source while a reply is still arriving over a slow link", async (bench) => {
    const [bob, cyd] = [bench.add("bob"), bench.add("cyd")];
    for (const source of [bob, cyd]) {
      source.answer = () => undefined;
      source.link.isMidFrame = true;
    }
    bench.fetcher.update(true);
    for (let s = 1; s <= 10; s++) {
      for (const source of [bob, cyd]) source.link.receivedBytes += 1_000;
      await bench.sleep(1_000);
    }
    deepEqual([bob.asked.length + cyd.asked.length, bench.fetcher.counts.left], [1, 0]);
  });

  play("prefers a learner to the leader, which is the last resort", async (bench) => {
    const leader = bench.add("leader");
    const reader = bench.add("reader", { role: "non-voter", distance: 1 });
    bench.leader = leader.peer;
    bench.fetcher.update(true);
    await bench.sleep(2_000);
    deepEqual([bench.commit, leader.asked.length, bench.fetcher.distance], [10, 0, 2]);
    reader.die();
    leader.status = { ...leader.status, index: 20 };
    await bench.sleep(2_000);
    deepEqual([bench.commit, bench.fetcher.source, bench.fetcher.distance], [20, leader.peer, 1]);
  });

  play(
    "never fetches from a member that is farther from the voters, because that could form a cycle",
    async (bench) => {
      const voter = bench.add("voter");
      const child = bench.add("child", { role: "non-voter", distance: 2 });
      bench.fetcher.update(true);
      await bench.sleep(1_000);
      voter.answer = () => ({ type: "fetch-refused", incarnation: BOUND });
      voter.status = { ...voter.status, index: 20 };
      // Within a second, that member learns that we have no source, and reports the same.
      bench.isIdle = true;
      bench.sources.splice(0, 1);
      bench.fetcher.update(true);
      await bench.sleep(900);
      child.status = { ...child.status, distance: DISTANCE_MAX };
      await bench.sleep(5_000);
      equal(child.asked.length, 0);
    },
  );

  play("tries a different source if one is at capacity, and backs off from that one", async (bench) => {
    const full = ["bob", "cyd"].map((name) => bench.add(name));
    for (const source of full) source.answer = () => ({ type: "fetch-refused", incarnation: BOUND });
    const reader = bench.add("reader", { role: "non-voter", distance: 1 });
    bench.fetcher.update(true);
    await bench.sleep(4_000);
    deepEqual([bench.commit, bench.fetcher.source], [10, reader.peer]);
    deepEqual(
      full.map(({ asked }) => asked.length),
      [1, 1],
    );
    equal(bench.fetcher.counts.refused, 2);
  });

  play("retries at a limited rate while all sources are at capacity", async (bench) => {
    const full = ["bob", "cyd"].map((name) => bench.add(name));
    for (const source of full) source.answer = () => ({ type: "fetch-refused", incarnation: BOUND });
    bench.fetcher.update(true);
    await bench.sleep(10_000);
    const asked = full.reduce((sum, source) => sum + source.asked.length, 0);
    ok(asked > 5 && asked < 25, `${asked} questions in ten seconds`);
    for (const source of full) source.answer = (question) => source.honest(question);
    await bench.sleep(2_000);
    equal(bench.commit, 10);
  });

  play("drops a source that dies, or that is unresponsive while another has more entries", async (bench) => {
    const [bob, cyd] = ["bob", "cyd"].map((name) => bench.add(name)) as [Source, Source];
    bench.fetcher.update(true);
    await bench.sleep(100);
    const [first, second] = bench.fetcher.source === bob.peer ? [bob, cyd] : [cyd, bob];
    first.answer = () => undefined;
    await bench.sleep(5_000);
    equal(bench.fetcher.source, first.peer, "silent, but nobody has more");
    second.status = { ...second.status, index: 30 };
    await bench.sleep(2_500);
    deepEqual([bench.commit, bench.fetcher.source, bench.fetcher.counts.left], [30, second.peer, 1]);
    first.answer = (question) => first.honest(question);
    first.status = { ...first.status, index: 40 };
    second.die();
    await bench.sleep(1_500);
    deepEqual([bench.commit, bench.fetcher.source], [40, first.peer]);
  });

  play("leaves a source that is slow", async (bench) => {
    const [slow, good] = ["bob", "cyd"].map((name) => bench.add(name, { index: 1_000 })) as [Source, Source];
    good.isOpen = false;
    slow.answer = ({ after }) => {
      const entries = entriesFrom(after.index, after.index + 1);
      return { type: "entries", incarnation: BOUND, prev: after, entries, commit: 1_000 };
    };
    const lazy = slow.answer;
    slow.answer = (question) => (slow.asked.length % 200 === 0 ? undefined : lazy(question));
    bench.fetcher.update(true);
    await bench.sleep(500);
    good.isOpen = true;
    good.status = { ...good.status, index: 100_000 };
    slow.status = { ...slow.status, index: 100_000 };
    await bench.sleep(8_000);
    equal(bench.commit, 100_000);
    ok(bench.fetcher.counts.left > 0);
  });

  const lies: Readonly<Record<string, (question: Fetch) => Entries>> = {
    "a commit index that goes back": ({ after, commit }) => ({
      type: "entries",
      incarnation: BOUND,
      prev: after,
      entries: entriesFrom(after.index, after.index + 1),
      commit: commit - 1,
    }),
    "entries that are not committed": ({ after }) => ({
      type: "entries",
      incarnation: BOUND,
      prev: after,
      entries: entriesFrom(after.index, after.index + 5),
      commit: after.index + 2,
    }),
    "more, and not giving it": ({ after }) => ({
      type: "entries",
      incarnation: BOUND,
      prev: after,
      entries: [],
      commit: after.index + 2,
    }),
    "nothing new": ({ after, commit }) => ({ type: "entries", incarnation: BOUND, prev: after, entries: [], commit }),
  };
  for (const [title, lie] of Object.entries(lies)) {
    play(`disconnects a source that sends ${title}, and never uses it again`, async (bench) => {
      const liar = bench.add("liar");
      bench.fetcher.update(true);
      await bench.sleep(100);
      equal(bench.commit, 10);
      liar.answer = lie;
      liar.status = { ...liar.status, index: 20 };
      await bench.sleep(2_000);
      equal(bench.lies.length, 1);
      ok(bench.lies[0] instanceof DecodeError);
      equal(bench.commit, 10, "nothing of it is taken");
      // The liar comes back.
      const again = bench.add("liar", { index: 30 });
      const honest = bench.add("bob", { index: 20 });
      await bench.sleep(3_000);
      deepEqual([bench.commit, again.asked.length, bench.fetcher.source], [20, 0, honest.peer]);
    });
  }

  play("learns the commit index of entries that it already has", async (bench) => {
    const source = bench.add("bob");
    bench.commit = 2;
    bench.uncommitted = 5;
    source.status = { ...source.status, index: 4 };
    source.answer = ({ after, commit }) =>
      commit < 4 ? { type: "entries", incarnation: BOUND, prev: after, entries: [], commit: 4 } : undefined;
    bench.fetcher.update(true);
    await bench.sleep(10);
    deepEqual([bench.lies, bench.commit, bench.fetcher.source], [[], 4, source.peer]);
  });

  play("rejects entries that conflict with its committed log", async (bench) => {
    const liar = bench.add("liar");
    bench.fetcher.update(true);
    // Its log went on while the answer was on its way.
    bench.commit = 5;
    const prev = liar.asked[0]?.after as LogPosition;
    const frame: Entries = { type: "entries", incarnation: BOUND, prev, entries: entriesFrom(0, 8, 2), commit: 8 };
    throws(() => bench.fetcher.onEntries(liar.connection, frame), DecodeError);
    equal(bench.commit, 5);
  });
});

describe("a member that serves the log", () => {
  const question = (commit: Index): Fetch => ({
    type: "fetch",
    incarnation: BOUND,
    after: { index: commit, term: 1 },
    commit,
  });

  class Follower {
    readonly got: string[] = [];
    readonly status: MemberStatus;
    readonly isSlow = false;

    constructor(role: MemberStatus["role"]) {
      this.status = statusOf({ incarnation: BOUND, role, distance: DISTANCE_MAX });
    }
    get connection(): MemberConnection {
      return this as unknown as MemberConnection;
    }
    send(frame: MemberFrame): void {
      this.got.push(frame.type);
    }
  }

  it("delays its reply until the requested index is committed", () => {
    const log = { commit: 5, begin: 0, snapshot: 0, termAt: () => 1, read: (after: Index) => entriesFrom(after, 9) };
    const server = new LogServer({
      incarnation: BOUND,
      log,
      nowUs: () => 0,
      onServing: () => {},
      fetchersMax: () => 2,
    });
    const bob = new Follower("non-voter");
    server.onFetch(bob.connection, { ...question(3), after: { index: 7, term: 1 } });
    deepEqual(bob.got, []);
    log.commit = 9;
    server.onCommit();
    deepEqual(bob.got, ["entries"]);
  });

  it("limits concurrent fetchers, and frees the slots of those that disconnect or go idle", () => {
    let nowUs = 0;
    let fetchersMax = 2;
    const server = new LogServer({
      incarnation: BOUND,
      log: {
        commit: 9,
        begin: 0,
        snapshot: 0,
        termAt: () => 1,
        read: (after) => entriesFrom(after, 9),
      },
      nowUs: () => nowUs,
      onServing: () => {},
      fetchersMax: () => fetchersMax,
    });
    const [bob, cyd, dan] = ["bob", "cyd", "dan"].map(() => new Follower("non-voter")) as [
      Follower,
      Follower,
      Follower,
    ];
    for (const follower of [bob, cyd, dan]) server.onFetch(follower.connection, question(3));
    deepEqual([bob.got, cyd.got, dan.got], [["entries"], ["entries"], ["fetch-refused"]]);
    server.onFetch(new Follower("voter").connection, question(3));
    equal(server.fetchers, 2, "a voter is not one of them");

    server.onDisconnected(bob.connection);
    server.onFetch(dan.connection, question(3));
    equal(dan.got[1], "entries");
    nowUs += 4_000_000;
    server.onFetch(dan.connection, question(3));
    server.onFetch(bob.connection, question(3));
    equal(bob.got[1], "entries", "the place of one that asked no more");

    // The server leads now, and has less room.
    fetchersMax = 1;
    server.onFetch(bob.connection, question(3));
    server.onFetch(dan.connection, question(3));
    deepEqual([bob.got[2], dan.got[3], server.fetchers], ["fetch-refused", "entries", 1]);
  });
});

import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type Env, mosaikError } from "../../env/index.ts";
import { bytesOf, type Entry, type Index, type MemberId, type Persist } from "../../raft/index.ts";
import type { SnapshotWriter, Storage, StorageWrite } from "../../storage/index.ts";
import { CHECK_EVERY_MS, StoreWriter, type WriteSteps } from "./store-writer.ts";

const ADA = "ada" as MemberId;

const quiet = (): void => {};

/** A disk that says no until it has room, and a clock that the test turns. */
class Bench {
  readonly done: string[] = [];
  /** For what there is room. */
  room: "all" | "terms" | "entries" | "nothing" = "all";
  /** What the disk was asked for, whether it could or not. */
  attempts = 0;
  failure: Error | undefined;
  readonly news: string[] = [];
  /** Of the member, when there is room again. */
  onRoom = (): void => {};
  readonly writer: StoreWriter;
  #timers: (() => void)[] = [];
  #look = quiet;
  #writeId = 0;
  /** What the disk takes its time for. */
  #held: (() => void)[] | undefined;

  constructor() {
    const after = (ms: number, run: () => void) => {
      if (ms === CHECK_EVERY_MS) {
        this.#look = run;
        return {
          cancel: () => {
            this.#look = quiet;
          },
        };
      }
      this.#timers.push(run);
      return { cancel: () => this.#timers.splice(this.#timers.indexOf(run), 1) };
    };
    const storage = {
      write: (change: StorageWrite) => this.#write(describe(change), change.entries !== undefined),
      prunePrefix: (upTo: Index) => this.#write(`prune ${upTo}`, false),
    };
    this.writer = new StoreWriter({ after } as unknown as Env, storage as unknown as Storage, () => {
      this.news.push(this.writer.refusal === undefined ? "room" : "full");
      if (this.writer.refusal === undefined) this.onRoom();
    });
  }

  /** From now on a write that is let in ends only with `release`. */
  hold(): void {
    this.#held = [];
  }
  async release(): Promise<void> {
    for (const end of this.#held?.splice(0) ?? []) end();
    this.#held = undefined;
    await settled();
  }

  /** @param name - told when it is durable */
  write(change: Partial<Persist>, name = "", install?: SnapshotWriter): Promise<void> {
    const { hardState, all } = this.begin(change, install);
    if (name !== "" && change.hardState !== undefined) hardState.then(() => this.news.push(`${name} votes`), quiet);
    if (name !== "") all.then(() => this.news.push(name), quiet);
    all.catch(quiet);
    return all;
  }

  begin(change: Partial<Persist>, install?: SnapshotWriter, commit = 0): WriteSteps {
    const step = { hardState: undefined, snapshot: undefined, truncateFrom: undefined, entries: [], ...change };
    return this.writer.write({ writeId: ++this.#writeId, ...step }, install, commit);
  }

  snapshot(name: string): SnapshotWriter {
    return {
      write: async () => {},
      seal: async () => {},
      save: () => this.#write(`save ${name}`, false),
      install: () => this.#write(`install ${name}`, false),
      discard: async () => {},
    };
  }

  async tick(): Promise<void> {
    for (const run of this.#timers.splice(0)) run();
    await settled();
  }

  /** Some seconds went by. */
  async look(): Promise<void> {
    this.#look();
    await settled();
  }

  get timers(): number {
    return this.#timers.length;
  }

  async #write(what: string, isOfEntries: boolean): Promise<void> {
    this.attempts++;
    if (this.failure !== undefined) throw this.failure;
    if (this.room !== "all" && this.room !== (isOfEntries ? "entries" : "terms")) {
      throw mosaikError("storage-full", "no room", { details: { path: "" } });
    }
    this.done.push(what);
    if (this.#held !== undefined) await new Promise<void>((resolve) => this.#held?.push(resolve));
  }
}

async function settled(): Promise<void> {
  for (let i = 0; i < 50; i++) await null;
}

function describe({ hardState, truncateFrom, entries }: StorageWrite): string {
  if (hardState === undefined && entries === undefined) return "look";
  if (hardState !== undefined) return `term ${hardState.term}`;
  const cut = truncateFrom === undefined ? "" : `cut ${truncateFrom} `;
  return `${cut}entries ${(entries ?? []).map(({ index, term }) => `${index}/${term}`).join(" ")}`;
}

function entries(term: number, ...indexes: readonly Index[]): Entry[] {
  return indexes.map((index) => ({ index, term, kind: 1, data: new Uint8Array(10) }));
}

const term = (number: number) => ({ term: number, votedFor: ADA });

test("writes that queue up behind a busy disk are merged into one, including their truncations", async () => {
  const bench = new Bench();
  bench.hold();
  bench.write({ entries: entries(1, 1) });
  await settled();
  bench.write({ entries: entries(1, 2, 3, 4) });
  bench.write({ truncateFrom: 3, entries: entries(2, 3) });
  bench.write({ entries: entries(2, 4) });
  await bench.release();
  deepEqual(bench.done, ["entries 1/1", "cut 3 entries 2/1 3/2 4/2"]);
});

test("entries are never written before their term", async () => {
  const bench = new Bench();
  bench.hold();
  bench.write({ hardState: term(2), entries: entries(2, 1) });
  await settled();
  deepEqual(bench.done, ["term 2"]);
  await bench.release();
  deepEqual(bench.done, ["term 2", "entries 1/2"]);

  bench.room = "nothing";
  bench.write({ hardState: term(3), entries: entries(3, 2) });
  await settled();
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done.slice(2), ["term 3", "entries 2/3"]);
});

test("entries stay queued in order while the disk is full, and votes overtake them", async () => {
  const bench = new Bench();
  bench.room = "terms";
  bench.write({ entries: entries(1, 1) }, "one");
  await settled();
  equal(bench.timers, 1);
  bench.write({ hardState: term(2) }, "two");
  bench.write({ entries: entries(2, 2) }, "three");
  await bench.tick();
  deepEqual(bench.done, ["term 2"]);
  deepEqual(bench.news, ["full", "two votes"]);
  const waiting = [...entries(1, 1), ...entries(2, 2)];
  equal(
    bench.writer.waitingBytes,
    waiting.reduce((sum, entry) => sum + bytesOf(entry), 0),
  );
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done, ["term 2", "entries 1/1 2/2"]);
  deepEqual(bench.news, ["full", "two votes", "room", "one", "two", "three"]);
  equal(bench.writer.waitingBytes, 0);
  equal(bench.timers, 0);
});

test("a vote that waits for disk space is superseded by a later one, whose write completes both", async () => {
  const bench = new Bench();
  bench.room = "nothing";
  bench.write({ hardState: term(2) }, "two");
  await settled();
  bench.room = "terms";
  bench.write({ hardState: term(3) }, "three");
  await settled();
  deepEqual(bench.done, []);
  await bench.tick();
  deepEqual(bench.done, ["term 3"]);
  deepEqual(bench.news, ["full", "room", "two votes", "three votes", "two", "three"]);
});

test("term changes are coalesced while the disk is full, so each retry is a single write", async () => {
  const bench = new Bench();
  bench.room = "terms";
  bench.write({ entries: entries(1, 1) });
  await settled();
  bench.room = "nothing";
  const waits = { hardState: new Set<Promise<void>>(), all: new Set<Promise<void>>() };
  const tries: number[] = [];
  for (let number = 2; number <= 1_000; number++) {
    const { hardState, all } = bench.begin({ hardState: term(number) });
    waits.hardState.add(hardState);
    waits.all.add(all);
    await settled();
    if (number % 10 > 0) continue;
    bench.attempts = 0;
    await bench.tick();
    tries.push(bench.attempts);
  }
  deepEqual([waits.hardState.size, waits.all.size], [2, 2]);
  deepEqual(new Set(tries), new Set([1]), "the entry waits for the term");
  bench.room = "terms";
  await bench.tick();
  await Promise.all(waits.hardState);
  bench.room = "all";
  await bench.tick();
  await Promise.all(waits.all);
  deepEqual(bench.done, ["term 1000", "entries 1/1"]);
});

test("a term that is queued during a write is not reported as durable by that write", async () => {
  const bench = new Bench();
  bench.room = "nothing";
  bench.write({ hardState: term(2) }, "two");
  bench.write({ hardState: term(3) }, "three");
  await settled();
  bench.room = "all";
  bench.hold();
  await bench.tick();
  deepEqual(bench.done, ["term 3"]);
  bench.room = "nothing";
  bench.write({ hardState: term(4) }, "four");
  await bench.release();
  deepEqual(bench.news, ["full", "room", "two votes", "full", "two"], "three is joined by four");
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done, ["term 3", "term 4"]);
  deepEqual(bench.news.slice(5), ["room", "three votes", "four votes", "three", "four"]);
});

test("nothing is written after the write of a term has failed", async () => {
  const bench = new Bench();
  const broken = new Error("EIO");
  bench.failure = broken;
  const first = bench.write({ hardState: term(2) });
  await settled();
  bench.failure = undefined;
  const second = bench.write({ hardState: term(3), entries: entries(3, 1) });
  await Promise.all([rejects(first, broken), rejects(second, broken)]);
  deepEqual(bench.done, []);
});

test("a snapshot discards the entries that it replaces if they are still waiting for disk space", async () => {
  const bench = new Bench();
  bench.room = "terms";
  bench.write({ entries: entries(1, 1, 2) }, "one");
  await settled();
  bench.write({ entries: entries(2, 10) }, "two", bench.snapshot("of 9"));
  equal(bench.writer.isInstalling, true);
  await bench.tick();
  deepEqual(bench.done, ["install of 9"]);
  deepEqual(bench.news, ["full", "room", "one", "full"]);
  equal(bench.writer.isInstalling, false);
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done, ["install of 9", "entries 10/2"]);
});

test("writes that wait for disk space fail when the writer stops", async () => {
  const bench = new Bench();
  bench.room = "nothing";
  const waiting = [bench.write({ hardState: term(2) }), bench.write({ entries: entries(2, 1) }), bench.writer.prune(1)];
  await settled();
  bench.writer.stop();
  await Promise.all(waiting.map((wait) => rejects(wait, { code: "closed" })));
  deepEqual([bench.done, bench.timers, bench.news], [[], 0, ["full"]]);
});

test("any other failure is passed to all waiters", async () => {
  const bench = new Bench();
  const broken = new Error("EIO");
  const snapshot = { install: () => Promise.reject(broken) } as unknown as SnapshotWriter;
  const waiting = [bench.write({}, "", snapshot), bench.write({ entries: entries(1, 1) })];
  await Promise.all(waiting.map((wait) => rejects(wait, broken)));
  deepEqual(bench.done, []);
});

test("entries wait for their own term if its write hits a full disk behind an earlier write", async () => {
  const bench = new Bench();
  bench.hold();
  bench.write({ hardState: term(5), entries: entries(5, 1) });
  await settled();
  bench.room = "entries";
  bench.write({ hardState: term(6), entries: entries(6, 2) }, "later");
  await bench.release();
  deepEqual(bench.done, ["term 5", "entries 1/5"]);
  deepEqual(bench.news, ["full"]);
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done, ["term 5", "entries 1/5", "term 6", "entries 2/6"]);
  deepEqual(bench.news, ["full", "room", "later votes", "later"]);
});

test("a term written when disk space returns is not reported as durable with the earlier writes", async () => {
  const bench = new Bench();
  bench.room = "terms";
  bench.write({ entries: entries(1, 1) }, "entry");
  bench.write({ hardState: term(2) }, "second");
  bench.write({ hardState: term(3) }, "third");
  await settled();
  bench.news.length = 0;
  bench.room = "entries";
  bench.onRoom = () => void bench.write({ hardState: term(4) }, "fourth");
  await bench.tick();
  deepEqual(bench.news, ["room", "full", "entry", "second"]);
  bench.onRoom = quiet;
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.news.slice(4).sort(), ["fourth", "fourth votes", "room", "third"]);
});

test("an idle store is probed periodically, and a failed probe is retried until it succeeds", async () => {
  const bench = new Bench();
  await bench.look();
  bench.room = "nothing";
  await bench.look();
  deepEqual(bench.news, ["full"]);
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.news, ["full", "room"]);
  await bench.look();
  deepEqual(bench.done, ["look", "look", "look"]);
  bench.writer.stop();
  await bench.look();
  equal(bench.done.length, 3);
});

const ENDS_OF_POSTPONING: Record<string, (bench: Bench) => void> = {
  "50 ms": ({ writer }) => writer.countTime(25),
  "an entry that is not committed": (bench) => bench.begin({ entries: entries(1, 3) }, undefined, 2),
  "a new term": (bench) => bench.begin({ hardState: term(2) }, undefined, 2),
  "a large entry": (bench) =>
    bench.begin({ entries: [{ index: 3, term: 1, kind: 1, data: new Uint8Array(256 * 1024) }] }, undefined, 3),
  "a stop": ({ writer }) => writer.stop(),
};

for (const [name, end] of Object.entries(ENDS_OF_POSTPONING)) {
  test(`committed entries share one write, which starts after ${name}`, async () => {
    const bench = new Bench();
    bench.begin({ entries: entries(1, 1) }, undefined, 1);
    bench.writer.countTime(25);
    bench.begin({ entries: entries(1, 2) }, undefined, 2).all.then(() => bench.news.push("durable"));
    await settled();
    deepEqual([bench.done, bench.news], [[], []]);
    end(bench);
    await settled();
    equal(bench.done.at(-1)?.startsWith("entries 1/1 2/1"), true);
    deepEqual(bench.news, ["durable"]);
  });
}

test("a step with a snapshot is durable only after the snapshot is installed", async () => {
  const bench = new Bench();
  bench.hold();
  void bench.write({}, "durable", bench.snapshot("of 9"));
  await settled();
  deepEqual([bench.done, bench.news], [["install of 9"], []]);
  await bench.release();
  deepEqual(bench.news, ["durable"]);
});

test("an own snapshot is saved past rejected entries that it does not cover, and leaves them queued", async () => {
  const bench = new Bench();
  await bench.write({ entries: entries(1, 1, 2) });
  bench.room = "terms";
  bench.write({ entries: entries(1, 3) });
  await settled();
  await bench.writer.saveAheadOfQueue(bench.snapshot("own"), 2);
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done, ["entries 1/1 2/1", "save own", "entries 3/1"]);
});

test("an own snapshot replaces the rejected entries that it covers, and no step completes before the later ones are durable", async () => {
  const bench = new Bench();
  bench.room = "terms";
  bench.write({ entries: entries(1, 1, 2, 3, 4) }, "first");
  bench.write({ truncateFrom: 2, entries: entries(2, 2, 3, 4, 5) }, "second");
  await settled();
  const saved = bench.writer.saveAheadOfQueue(bench.snapshot("own"), 3);
  await settled();
  await bench.tick();
  await saved;
  deepEqual([bench.done, bench.news.includes("first")], [["install own"], false]);
  bench.room = "all";
  await bench.tick();
  deepEqual(bench.done, ["install own", "entries 4/2 5/2"]);
  deepEqual([bench.news.slice(-2), bench.writer.waitingBytes], [["first", "second"], 0]);
});

test("an own snapshot that waits for the queue fails when the writer stops", async () => {
  const bench = new Bench();
  bench.room = "terms";
  bench.write({ entries: entries(1, 1) });
  await settled();
  const saved = bench.writer.saveAheadOfQueue(bench.snapshot("own"), 1);
  await settled();
  bench.writer.stop();
  await rejects(saved, { code: "closed" });
  deepEqual(bench.done, []);
});

// Stores whose disk refuses calls for a while, or whose files somebody moves or deletes.
import { deepEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { MosaikError } from "../../../src/env/index.ts";
import type { Storage } from "../../../src/storage/index.ts";
import type { SimFileSystem } from "../../sim/disks/sim-file-system.ts";
import { contentOf, FOLDER, factoryOn, GROUP, Model, type Operation, perform, STORY, simFiles } from "./bench.ts";

/** A fault of the disk that begins at one call and ends some attempts later. */
interface Trouble {
  readonly name: string;
  readonly begin: (files: SimFileSystem) => void;
  readonly end?: (files: SimFileSystem) => void;
  /** Called once the first call has failed. */
  readonly again?: (files: SimFileSystem, at: number) => void;
  /** A write may be refused while the one beside it succeeds, so the client waits for each. */
  readonly isOneByOne?: true;
}

const logOf = (files: SimFileSystem): readonly string[] => files.paths().filter((path) => /\/log-\d+$/.test(path));

const TROUBLES: readonly Trouble[] = [
  { name: "one call fails (EIO)", begin: (files) => files.failAfter(1), isOneByOne: true },
  {
    name: "two calls fail (EIO), the second perhaps while the store is opened anew",
    begin: (files) => files.failAfter(1),
    again: (files, at) => files.failAfter(1 + (at % 37)),
    isOneByOne: true,
  },
  { name: "read-only", begin: (files) => files.refuse("read-only"), end: (files) => files.refuse() },
  {
    name: "no room, not even to rename or remove a file",
    begin: (files) => files.refuse("no room for names"),
    end: (files) => files.refuse(),
    isOneByOne: true,
  },
  {
    name: "no room, not even to write in place",
    begin: (files) => files.refuse("no room for changes"),
    end: (files) => files.refuse(),
  },
  {
    name: "no descriptors",
    begin: (files) => files.refuse("no descriptors"),
    end: (files) => files.refuse(),
    isOneByOne: true,
  },
  { name: "the data directory is deleted", begin: (files) => files.delete("/data") },
  { name: "the store's folder is deleted", begin: (files) => files.delete(FOLDER) },
  { name: "the oldest segment is deleted", begin: (files) => files.delete(logOf(files)[0] ?? FOLDER) },
  { name: "the last segment is deleted", begin: (files) => files.delete(logOf(files).at(-1) ?? FOLDER) },
  {
    name: "the data directory is moved away, and back",
    begin: (files) => files.move("/data", "/elsewhere"),
    end: (files) => files.move("/elsewhere", "/data"),
  },
];

/** Lets a client continue once its store works again, and compares the store with the model. */
class Client {
  readonly refusals: MosaikError[] = [];
  readonly #store: Storage;
  readonly #model: Model;
  #pending: Promise<void>[] = [];
  #hasNews = false;
  readonly #beforeCheck: () => void;

  constructor(store: Storage, beforeCheck: () => void) {
    this.#store = store;
    this.#beforeCheck = beforeCheck;
    this.#model = new Model(store);
  }

  /** @param onTry - called with each attempt after a refusal */
  async perform(operation: Operation, onTry: () => void): Promise<void> {
    const pending: Promise<void>[] = [];
    await perform(this.#store, this.#model, operation, pending).catch((cause: unknown) => this.#note(cause));
    this.#pending.push(...pending.map((write) => write.catch((cause: unknown) => this.#note(cause))));
    if (operation.type === "settle") await this.settled(onTry);
  }

  async settled(onTry: () => void): Promise<void> {
    await Promise.all(this.#pending.splice(0));
    if (!this.#hasNews) return;
    for (let tries = 0; this.#hasNews; tries++) {
      ok(tries < 20, "it goes on once the disk does");
      onTry();
      this.#hasNews = false;
      // This disk takes no time, so the store reopens within one tick.
      await new Promise((resolve) => setImmediate(resolve));
      await this.#store.write({}).catch((cause: unknown) => this.#note(cause));
    }
    this.#model.undo();
    this.#beforeCheck();
    await this.#model.check(this.#store, "after the trouble");
  }

  #note(cause: unknown): void {
    // This write builds on one that was refused before the client heard of it.
    if (this.#hasNews && /entry \d+ cannot follow/.test(String(cause))) return;
    if (!MosaikError.is(cause, "storage-full")) throw cause;
    equal(cause.outcome, "not-applied");
    this.refusals.push(cause);
    this.#hasNews = true;
  }
}

/** @returns the writes that were refused */
async function live(trouble: Trouble, at: number, seed: number): Promise<readonly MosaikError[]> {
  const steps: string[] = [];
  let isOver = false;
  const files: SimFileSystem = simFiles(seed, (step) => {
    steps.push(step);
    if (steps.length === from + at) trouble.begin(files);
    if (steps.length === from + at + 1) trouble.again?.(files, at);
  });
  let from = Number.POSITIVE_INFINITY;
  const store = await (await factoryOn(files, seed)).open(GROUP);
  from = steps.length;
  // The fault may not have hit any call while the store reopened. It must not hit the reads below.
  const client = new Client(store, () => files.failAfter(Number.POSITIVE_INFINITY));
  let tries = 0;
  const onTry = (): void => {
    if (++tries !== 3 || isOver) return;
    isOver = true;
    trouble.end?.(files);
  };
  for (const operation of STORY) {
    await client.perform(operation, onTry);
    if (trouble.isOneByOne) await client.settled(onTry);
  }
  await client.settled(onTry);
  if (!isOver && steps.length >= from + at) trouble.end?.(files);
  // The fault may have come after the last write.
  for (let tries = 0; tries < 5; tries++) {
    await store.write({}).catch(() => undefined);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await store.write({});
  const content = await contentOf(store);
  await store.close();
  files.crash();
  const again = await (await factoryOn(files, seed + 1)).open(GROUP);
  equal(again.storeId, store.storeId);
  deepEqual(JSON.parse(await contentOf(again)), JSON.parse(content));
  return client.refusals;
}

for (const trouble of TROUBLES) {
  test(`${trouble.name}, at any call: the store keeps acknowledged writes, drops rejected ones, and continues`, async () => {
    let refused = 0;
    for (let at = 1; at <= 130; at += 3) {
      try {
        refused += (await live(trouble, at, at)).length;
      } catch (cause) {
        throw new Error(`at call ${at}`, { cause });
      }
    }
    ok(refused > 10, `${refused} were refused`);
  });
}

const place = (index: number) => ({ index, term: 1, configuration: Uint8Array.of(index) });

async function storeWithEntries(files: SimFileSystem, count: number): Promise<Storage> {
  const store = await (await factoryOn(files, 1)).open(GROUP);
  await store.append(
    Array.from({ length: count }, (_, i) => ({ index: i + 1, term: 1, kind: 1, data: Uint8Array.of(i) })),
  );
  return store;
}

test("a deleted store is not rewritten into the folder of a newer one, even if their file names differ", async () => {
  const files = simFiles(1);
  const store = await (await factoryOn(files, 3)).open(GROUP);
  for (let index = 1; index <= 12; index++) {
    await store.append([{ index, term: 1, kind: 1, data: new Uint8Array(9_000) }]);
  }
  await store.prunePrefix(11);
  files.delete("/data");
  const other = await storeWithEntries(files, 3);
  await other.close();
  const names = files.paths();
  ok(!names.some((path) => path.endsWith("/log-000000000002")), "the other one has the names of none of its files");
  for (let tries = 0; tries < 20; tries++) {
    await rejects(store.write({}), { code: "storage-full" });
    await new Promise((resolve) => setImmediate(resolve));
  }
  deepEqual(files.paths(), names);
  const again = await (await factoryOn(files, 2)).open(GROUP);
  equal(again.storeId, other.storeId);
  equal(again.last.index, 3);
});

test("failed snapshots do not pile up on a disk that is too full even to delete files", async () => {
  const files = simFiles(1);
  const store = await storeWithEntries(files, 20);
  const snapshots = (): number => files.paths().filter((path) => path.includes("/snapshot-")).length;
  let left = 0;
  for (let index = 1; index <= 10; index++) {
    const writer = await store.createSnapshot(place(index));
    files.setSpare(0);
    files.refuse("no room for names");
    await rejects(writer.write(new Uint8Array(1024 * 1024)), { code: "storage-full" });
    left = Math.max(left, snapshots());
    // Some room becomes free, and the next attempt uses it.
    files.setSpare(Number.MAX_SAFE_INTEGER);
    files.refuse();
  }
  equal(left, 1, "each try removes what the one before it could not");
  const writer = await store.createSnapshot(place(20));
  await writer.write(new Uint8Array(1_000));
  await writer.save();
  await store.close();
  equal(snapshots(), 1);
});

test("a store opens on a full disk, and can still save its term", async () => {
  const files = simFiles(1);
  await storeWithEntries(files, 20);
  files.kill();
  files.setSpare(0);
  const store = await (await factoryOn(files, 2)).open(GROUP);
  equal(store.last.index, 20);
  await store.write({ hardState: { term: 2, votedFor: undefined } });
  await store.close();
});

/**
 * Repeats an operation until it succeeds.
 *
 * @returns the number of refused attempts
 */
async function setAside(store: Storage, onRefused: () => void = () => {}): Promise<number> {
  for (let refused = 0; refused < 5; refused++) {
    try {
      await store.setAside("a test");
      return refused;
    } catch (cause) {
      if (!MosaikError.is(cause, "storage-full")) throw cause;
      onRefused();
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  throw new Error("it is refused for ever");
}

test("a store is quarantined permanently, whichever call fails first, and even if the directory is deleted meanwhile", async () => {
  for (const isDeleted of [false, true]) {
    let refused = 0;
    for (let at = 1; at <= 30; at++) {
      const files = simFiles(at);
      const store = await storeWithEntries(files, 3);
      files.failAfter(at);
      const onRefused = (): void => (isDeleted ? files.delete("/data") : undefined);
      try {
        refused += await setAside(store, onRefused);
      } catch (cause) {
        throw new Error(`at call ${at}`, { cause });
      }
      files.crash();
      const next = await (await factoryOn(files, at + 100)).open(GROUP);
      notEqual(next.storeId, store.storeId);
      equal(next.last.index, 0);
    }
    ok(refused > 5, `${refused} tries were refused`);
  }
});

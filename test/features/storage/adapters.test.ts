import { deepEqual, doesNotReject, equal, ok, rejects, throws } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { realEnv, silentLogger } from "../../../src/env/index.ts";
import { defineMachine, Network, type StorageFactory, UniqueId } from "../../../src/index.ts";
import type { Entry } from "../../../src/raft/index.ts";
import {
  type IncarnationId,
  memoryStorageFactory,
  openDataDirectory,
  type Storage,
} from "../../../src/storage/index.ts";
import {
  databaseStorage,
  InMemoryLogStore,
  type KeyValueDatabase,
  type LogStore,
  logStorage,
} from "../../../src/stores/index.ts";
import { STORAGE_CONFORMANCE } from "../../../src/testing/index.ts";
import { simulate } from "../../support/simulate.ts";

const root = mkdtempSync(join(tmpdir(), "mosaik-adapters-"));
after(() => rmSync(root, { recursive: true, force: true }));
const newDirectory = (): string => mkdtempSync(join(root, "d"));
const GROUP = UniqueId.from("group");
const entry = (index: number, term = 1): Entry => ({ index, term, kind: 3, data: Uint8Array.of(index, term) });
const Counter = defineMachine("counter", { state: () => ({ value: 0 }), commands: { add: (state) => ++state.value } });
const JOIN = { machine: Counter, tuning: { snapshotEveryEntries: 8 } };

function lastingLogs(): (group: string) => LogStore {
  const logs = new Map<string, LogStore>();
  return (group) => {
    const log = logs.get(group) ?? new InMemoryLogStore();
    logs.set(group, log);
    return log;
  };
}

function mapDatabase(pairs = new Map<string, Uint8Array>()): KeyValueDatabase {
  const remove = (from: string, to: string): void => {
    for (const key of pairs.keys()) if (key >= from && key < to) pairs.delete(key);
  };
  return {
    get: (key) => pairs.get(key),
    transaction: async (work) => work({ put: (key, value) => void pairs.set(key, value), remove }),
  };
}

for (const { name, run } of STORAGE_CONFORMANCE) {
  test(`a log store: ${name}`, () => run(logStorage(lastingLogs())));
  test(`a log store with a directory: ${name}`, () => run(logStorage(lastingLogs(), { directory: newDirectory() })));
  test(`a database: ${name}`, () => run(databaseStorage(mapDatabase())));
}

/** Calls `step` before and after each write to the log. */
function withSteps(log: LogStore, step: () => void): LogStore {
  return new Proxy(log, {
    get: (_, name: keyof LogStore) =>
      log[name] &&
      (async (...args: unknown[]) => {
        const isWrite = ["append", "truncate", "prunePrefix", "resetTo"].includes(name);
        if (isWrite) step();
        const result: unknown = Reflect.apply(log[name], log, args);
        if (isWrite) step();
        return result;
      }),
  });
}

async function contentOf(store: Storage): Promise<object> {
  const { hardState, incarnation, snapshot, available, last } = store;
  return { hardState, incarnation, snapshot, available, last, entries: await store.getRange(0, 99) };
}

async function openFilled(factory: StorageFactory): Promise<Storage> {
  const store = await factory.open(GROUP);
  await store.append([entry(1), entry(2), entry(3)]);
  const writer = await store.createSnapshot({ index: 2, term: 1, configuration: Uint8Array.of(1) });
  await writer.write(Uint8Array.of(7));
  await writer.save();
  return store;
}

const OWNER = { incarnation: GROUP as IncarnationId, hardState: { term: 2, votedFor: undefined } };
/** A change that replaces the store returns the new one. */
const CHANGES: Record<string, (store: Storage, factory: StorageFactory) => Promise<unknown>> = {
  append: (store) => store.write({ ...OWNER, entries: [entry(4), entry(5)] }),
  overwrite: (store) => store.write({ ...OWNER, truncateFrom: 3, entries: [entry(3, 2), entry(4, 2)] }),
  compaction: (store) => store.prunePrefix(2),
  installation: (store) =>
    store.resetTo({ index: 9, term: 2, configuration: Uint8Array.of(2), data: Uint8Array.of(8) }),
  quarantine: (store, factory) => store.setAside("test").then(() => factory.open(GROUP)),
  replacement: async (store, factory) => {
    const successor = await store.createSuccessor();
    await successor.storage.write({ ...OWNER, entries: [entry(1, 2)] });
    await successor.replace("test");
    return factory.open(GROUP);
  },
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`a crash between the log store and the directory leaves all or nothing: ${name}`, async () => {
    const memory = memoryStorageFactory(realEnv());
    const model = await openFilled(memory);
    const before = await contentOf(model);
    const changed = await contentOf(((await change(model, memory)) as Storage | undefined) ?? model);
    for (let crashAt = 1, hasCrashed = true; hasCrashed; crashAt++) {
      const [log, directory] = [new InMemoryLogStore(), newDirectory()];
      let stepsLeft = Number.POSITIVE_INFINITY;
      const factory = logStorage(() => withSteps(log, () => ok(--stepsLeft > 0, "power loss")), { directory });
      const store = await openFilled(factory);
      stepsLeft = crashAt;
      const next = await change(store, factory).catch((error: Error) => ok(/power loss/.test(error.message), error));
      hasCrashed = stepsLeft <= 0;
      ok(hasCrashed || crashAt > 2, "the change writes to the log store");
      await ((next as Storage | undefined) ?? store).close();
      const opening = logStorage(() => log, { directory }).open(GROUP);
      await doesNotReject(opening, "the store opens after the crash");
      const again = await opening;
      try {
        deepEqual(await contentOf(again), hasCrashed && name === "append" ? before : changed);
        deepEqual(log.available(), again.available);
        await again.append([entry(again.last.index + 1, 3)]);
      } finally {
        await again.close();
      }
    }
  });
}

test("a log store that does not match its directory is rejected, and left as it is", async () => {
  const [log, directory] = [new InMemoryLogStore(), newDirectory()];
  const factory = logStorage(() => log, { directory });
  const store = await openFilled(factory);
  await rejects(factory.open(UniqueId.from("other")), /already in use/);
  await rejects(factory.open(GROUP), { code: "data-dir-locked" });
  await store.close();
  const elsewhere = { directory: newDirectory() };
  for (const options of [{}, elsewhere, elsewhere])
    await rejects(logStorage(() => log, options).open(GROUP), /already has entries up to index 3/);
  log.truncate(3);
  await rejects(factory.open(GROUP), { code: "storage-failed", message: /If it lost data/ });
  log.append(Uint8Array.of(0), 1);
  await rejects(factory.open(GROUP), /different data for entry 3/);
  deepEqual(log.available(), { start: 0, end: 3 });
});

test("the conformance suite finds a mistake in each of the nine methods", async () => {
  const mistakes: LogStore = {
    append: () => 0,
    available: () => ({ start: 1, end: 0 }),
    get: () => undefined,
    getRange: () => [],
    truncate: () => {},
    last: () => ({ index: 0, term: 1 }),
    termAt: () => 0,
    prunePrefix: () => {},
    resetTo: () => {},
  };
  for (const [method, mistake] of Object.entries(mistakes)) {
    const open = (): LogStore => Object.assign(new InMemoryLogStore(), { [method]: mistake });
    const results = await Promise.allSettled(STORAGE_CONFORMANCE.map(({ run }) => run(logStorage(open))));
    ok(
      results.some((result) => result.status === "rejected" && result.reason.message.includes(`\`${method}`)),
      method,
    );
  }
});

test("invalid arguments get clear errors", async () => {
  throws(() => logStorage(new InMemoryLogStore() as never), /logStorage\(\(\) => store\)/);
  throws(() => logStorage(lastingLogs(), { directory: "" }), /must be a path/);
  throws(() => databaseStorage({} as never), /`get` and `transaction`/);
  await rejects(logStorage(() => ({}) as never).open(GROUP), /lacks `append`/);
});

test("a node restarts from its snapshot and its compacted log store", async () => {
  const [log, directory] = [new InMemoryLogStore(), newDirectory()];
  let count = 0;
  for (let run = 0; run < 3; run++) {
    const { end } = log.available();
    const network = await Network.create("logs", { identity: new Uint8Array(32).fill(1), logger: silentLogger });
    try {
      throws(() => network.groups.join("g", { expect: 1, storage: log as never }), /logStorage/);
      const group = network.groups.join("g", { ...JOIN, expect: 1, storage: logStorage(() => log, { directory }) });
      while (log.available().start <= end) {
        equal((await group.execute("add")).result, ++count);
        ok(count < 5_000, "the log is compacted");
      }
    } finally {
      await network.close();
    }
  }
});

test("a member with a new log store catches up after the others have compacted theirs", () =>
  simulate(
    async (sim) => {
      const { ada, cyd } = await sim.app(["ada", "bob", "cyd"], (network) => {
        const log = new InMemoryLogStore();
        return { log, group: network.groups.join("g", { ...JOIN, storage: logStorage(() => log) }) };
      });
      for (let i = 0; i < 60; i++) await ada.run(({ group }) => group.execute("add"));
      await sim.sleep(5_000);
      await cyd.restart();
      equal((await cyd.run(({ group }) => group.execute("add", { timeoutMs: 60_000 }))).result, 61);
      for (const node of [ada, cyd]) ok((await node.run(({ log }) => log.available().start)) > 0);
    },
    { seeds: 3 },
  ));

test("a log store and a directory in the format of 0.7.0 open", async () => {
  const [log, directory] = [new InMemoryLogStore(), newDirectory()];
  log.append(Buffer.from("123456789"), 1);
  const files = await openDataDirectory(realEnv(), join(directory, GROUP));
  await files.notes("log-store-1").write(Uint8Array.of(0));
  const ledger = await files.storage.open(GROUP);
  await ledger.append([
    { index: 1, term: 1, kind: 1, data: Buffer.from("839206e3", "hex") },
    { index: 2, term: 1, kind: 2, data: Buffer.from("030201", "hex") },
  ]);
  await ledger.close();
  await files.close();
  const store = await logStorage(() => log, { directory }).open(GROUP);
  const entries = await store.getRange(1, 2).finally(() => store.close());
  deepEqual(entries, [{ index: 1, term: 1, kind: 0x31, data: new TextEncoder().encode("23456789") }, entry(2)]);
});

test("a database in the format of 0.6.0's example opens", async () => {
  const marks =
    '{"storeId":"s","hardState":{"term":4},"base":{"index":0,"term":0},"last":{"index":1,"term":1},"openingIds":["o"],"openingCount":1}';
  const pairs = new Map([
    [`store/${GROUP}`, Buffer.from("s")],
    [`data/${GROUP}/s/marks`, Buffer.from(marks)],
    [`data/${GROUP}/s/entry/00000000000001`, Buffer.from("000000000000f03f030101", "hex")],
  ]);
  const store = await databaseStorage(mapDatabase(pairs)).open(GROUP);
  deepEqual([store.storeId, store.hardState.term, await store.get(1)], ["s", 4, entry(1)]);
});

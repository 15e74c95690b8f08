// Reads from a store that is concurrently closed, quarantined or reopened.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { MosaikError } from "../../../src/env/index.ts";
import type { Entry } from "../../../src/raft/index.ts";
import type { Storage } from "../../../src/storage/index.ts";
import type { SimFileSystem } from "../../sim/disks/sim-file-system.ts";
import { factoryOn, GROUP, simFiles } from "./bench.ts";

const COUNT = 12;
const entry = (index: number): Entry => ({ index, term: 1, kind: 1, data: new Uint8Array(9_000).fill(index) });

/** A log with several segments, and a snapshot. */
async function longStore(files: SimFileSystem): Promise<Storage> {
  const store = await (await factoryOn(files, 1)).open(GROUP);
  for (let index = 1; index <= COUNT; index++) await store.append([entry(index)]);
  const writer = await store.createSnapshot({ index: 2, term: 1, configuration: new Uint8Array(1) });
  await writer.write(new Uint8Array(10));
  await writer.save();
  return store;
}

/** @returns the result of each read: a number of entries, or an error code */
function readAll(store: Storage): Promise<readonly unknown[]> {
  const codeOf = (cause: unknown): unknown => (MosaikError.is(cause) ? cause.code : cause);
  const entries = store.getRange(1, COUNT).then(({ length }) => length, codeOf);
  const snapshot = store.openSnapshot().then(async (reader) => {
    await reader?.close();
    return reader?.head.index;
  }, codeOf);
  return Promise.all([entries, snapshot]);
}

function isRead(result: unknown): boolean {
  return result === COUNT || result === 2;
}

/** Begins reads again and again while another operation runs. */
async function readEachTurn(store: Storage): Promise<readonly unknown[]> {
  const reads: Promise<readonly unknown[]>[] = [];
  for (let turn = 0; turn < 150; turn++) {
    reads.push(readAll(store));
    await undefined;
  }
  return (await Promise.all(reads)).flat();
}

async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await undefined;
}

async function checkWhole(files: SimFileSystem, former: Storage): Promise<void> {
  const store = await (await factoryOn(files, 2)).open(GROUP);
  equal(store.predecessor, undefined);
  equal(store.storeId, former.storeId);
  equal((await store.getRange(1, COUNT)).length, COUNT);
  await store.close();
}

test("reads in flight when a store closes either finish or fail with `closed`, and the store stays intact", async () => {
  const seen = new Set<unknown>();
  for (let after = 0; after < 80; after++) {
    const files = simFiles(after);
    const store = await longStore(files);
    const reads = readAll(store);
    await turns(after);
    await store.close();
    for (const result of await reads) {
      ok(isRead(result) || result === "closed", String(result));
      seen.add(result);
    }
    await checkWhole(files, store);
  }
  equal(seen.size, 3, "some end, and some do not");
});

test("reads during a quarantine do not mark the store as damaged", async () => {
  for (let seed = 0; seed < 10; seed++) {
    const files = simFiles(seed);
    const store = await longStore(files);
    const over = store.setAside("a test");
    for (const result of await readEachTurn(store)) ok(isRead(result) || result === "closed", String(result));
    await over;
    const marks = files.paths().filter((path) => path.endsWith("/damaged"));
    deepEqual(marks, []);
  }
});

test("reads while a store is reopened after a rejected write either wait or are rejected too", async () => {
  for (let at = 1; at <= 20; at++) {
    const files = simFiles(at);
    const store = await longStore(files);
    files.failAfter(at);
    const refused = store.append([entry(COUNT + 1)]).catch(() => undefined);
    for (const result of await readEachTurn(store)) ok(isRead(result) || result === "storage-full", String(result));
    await refused;
    files.failAfter(Number.POSITIVE_INFINITY);
    await store.close();
    await checkWhole(files, store);
  }
});

test("a store whose disk stays read-only refuses reads of its log, and continues once the disk does", async () => {
  const files = simFiles(1);
  const store = await longStore(files);
  files.refuse("read-only");
  for (let tries = 0; tries < 5; tries++) {
    await rejects(store.append([entry(COUNT + 1)]), { code: "storage-full" });
    await new Promise((resolve) => setImmediate(resolve));
    await rejects(store.getRange(1, COUNT), { code: "storage-full" });
    await new Promise((resolve) => setImmediate(resolve));
  }
  files.refuse();
  await rejects(store.getRange(1, COUNT), { code: "storage-full" });
  await new Promise((resolve) => setImmediate(resolve));
  equal((await store.getRange(1, COUNT)).length, COUNT);
  await store.append([entry(COUNT + 1)]);
  await store.close();
  await checkWhole(files, store);
});

test("a snapshot whose file the disk refuses to read may be read again, and the store continues", async () => {
  const files = simFiles(1);
  const store = await longStore(files);
  const reader = await store.openSnapshot();
  ok(reader !== undefined);
  files.failAfter(1);
  await rejects(reader.read(0, 10), { code: "storage-full" });
  equal((await reader.read(0, 10)).length, 10);
  await reader.close();
  await store.append([entry(COUNT + 1)]);
  await store.close();
});

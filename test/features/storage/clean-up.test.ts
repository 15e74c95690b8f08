import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";
import { fileStorageFactory } from "../../../src/storage/file/data-directory.ts";
import type { FileSystem, Storage } from "../../../src/storage/index.ts";
import { contentOf, GROUP, SMALL_SEGMENTS, seededEnv, simFiles } from "./bench.ts";

/** A store whose deletions hang until `release`. So does closing a snapshot, which frees its blocks if it was deleted. */
async function storeWithHeldDeletions() {
  const disk = simFiles(1);
  disk.furnish("/data");
  const open = (files: FileSystem) =>
    fileStorageFactory(seededEnv(1), files, "/data", { sizes: SMALL_SEGMENTS }).open(GROUP);
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const files = disk.ofProcess();
  const store = await open({
    ...files,
    remove: (path) => held.then(() => files.remove(path)),
    open: async (path, mode) => {
      const file = await files.open(path, mode);
      const { close } = file;
      if (path.includes("/snapshot-")) file.close = () => held.then(close);
      return file;
    },
  });
  const count = (kind: string): number => disk.paths().filter((path) => path.includes(`/${kind}-`)).length;
  return { disk, store, release, count, reopen: () => open(disk.ofProcess()) };
}

/** Makes segments and snapshots obsolete in every way, and writes after each. */
async function churn(store: Storage): Promise<void> {
  const configuration = new Uint8Array(0);
  const append = async (term: number): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      await store.append([{ index: store.last.index + 1, term, kind: 1, data: new Uint8Array(20_000).fill(term) }]);
    }
  };
  for (let term = 1; term <= 2; term++) {
    await append(term);
    await (await store.createSnapshot({ ...store.last, configuration })).save();
    await store.prunePrefix(store.last.index);
    await append(term);
    await store.truncate(store.last.index - 2);
    await store.write({ hardState: { term, votedFor: undefined } });
    await store.resetTo({ index: store.last.index + 10, term, configuration, data: Uint8Array.of(term) });
    await store.write({});
  }
  await append(3);
}

test("no write waits for a deletion, but `close` does, because the next store may reuse the names", async () => {
  const { store, release, count, reopen } = await storeWithHeldDeletions();
  await churn(store);
  const content = await contentOf(store);
  equal(count("snapshot"), 4);
  const closing = store.close().then(() => "closed");
  equal(await Promise.race([closing, nextTick("open")]), "open");
  release();
  await closing;
  equal(count("snapshot"), 1);
  ok(count("log") <= 4, `${count("log")} segments`);
  deepEqual(await contentOf(await reopen()), content);
});

test("a power loss before the deletions loses nothing", async () => {
  const { disk, store, count, reopen } = await storeWithHeldDeletions();
  await churn(store);
  const content = await contentOf(store);
  disk.crash();
  const reopened = await reopen();
  deepEqual([reopened.storeId, await contentOf(reopened)], [store.storeId, content]);
  await reopened.prunePrefix(reopened.last.index - 1);
  await reopened.close();
  equal(count("snapshot"), 1);
  ok(count("log") <= 2, `${count("log")} segments`);
});

test("a pruned segment is deleted although the entries that stay were not in a file at the time", async () => {
  const { store, release, count } = await storeWithHeldDeletions();
  release();
  const entry = (index: number) => ({ index, term: 1, kind: 1, data: Uint8Array.of(index) });
  await store.append([entry(1)]);
  await store.startSegment?.();
  await (await store.createSnapshot({ ...store.last, configuration: new Uint8Array(0) })).save();
  await Promise.all([store.append([entry(2)]), store.prunePrefix(1)]);
  await store.deleteObsoleteFiles?.();
  equal(count("log"), 1);
  deepEqual([...((await store.get(2))?.data ?? [])], [2]);
  await store.close();
});

test("the log leaves a snapshot the space that a pending deletion is about to free", async () => {
  const { disk, store, release } = await storeWithHeldDeletions();
  const append = (): Promise<unknown> =>
    store.append([{ index: store.last.index + 1, term: 1, kind: 1, data: new Uint8Array(4_000) }]);
  const save = async (): Promise<void> => {
    const writer = await store.createSnapshot({ ...store.last, configuration: new Uint8Array(0) });
    await writer.write(new Uint8Array(200_000));
    await writer.save();
  };
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 20; i++) await append();
    await save();
  }
  // The next snapshot fits only once the first one is gone.
  disk.setSpare(150_000);
  const before = disk.usedBytes;
  await rejects(
    async () => {
      while (disk.usedBytes === before) await append();
    },
    { code: "storage-full" },
  );
  equal(disk.usedBytes, before);
  release();
  await store.close();
});

// A log that is never pruned, as that of a machine without snapshots.
import { equal, notEqual, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { fileStorageFactory } from "../../../src/storage/file/data-directory.ts";
import type { FileSystem, Storage, StorageFactory } from "../../../src/storage/index.ts";
import type { SimFileSystem } from "../../sim/disks/sim-file-system.ts";
import { FOLDER, GROUP, SMALL_SEGMENTS, seededEnv, simFiles } from "./bench.ts";

/** Each write fills most of a segment. */
const ENTRY_BYTES = 20_000;
const COUNT = 90;
const OPEN_FILES_MAX = 70;

/** Counts the open files. */
class Descriptors {
  most = 0;
  #open = 0;

  watch(files: FileSystem): FileSystem {
    return {
      ...files,
      open: async (path, mode) => {
        const file = await files.open(path, mode);
        this.most = Math.max(this.most, ++this.#open);
        const { close } = file;
        let isClosed = false;
        file.close = () => {
          if (!isClosed) this.#open--;
          isClosed = true;
          return close();
        };
        return file;
      },
    };
  }
}

function factoryOf(files: FileSystem, seed: number): StorageFactory {
  return fileStorageFactory(seededEnv(seed), files, "/data", { sizes: SMALL_SEGMENTS });
}

async function longStore(files: SimFileSystem, descriptors = new Descriptors()): Promise<Storage> {
  files.furnish("/data");
  const store = await factoryOf(descriptors.watch(files.ofProcess()), 1).open(GROUP);
  for (let index = 1; index <= COUNT; index++) {
    await store.append([{ index, term: 1, kind: 1, data: new Uint8Array(ENTRY_BYTES).fill(index) }]);
  }
  return store;
}

const segmentsOf = (files: SimFileSystem): readonly string[] => files.paths().filter((path) => /\/log-\d+$/.test(path));

async function checkEntries(store: Storage): Promise<void> {
  const entries = await store.getRange(1, COUNT);
  equal(entries.length, COUNT);
  ok(entries.every(({ index, data }) => data.length === ENTRY_BYTES && data.every((byte) => byte === index)));
}

test("a log of many segments keeps few files open, before and after a restart, and all of it can be read and cut", async () => {
  const files = simFiles(1);
  const descriptors = new Descriptors();
  const first = await longStore(files, descriptors);
  ok(segmentsOf(files).length >= COUNT, "it has many segments");
  await checkEntries(first);
  await first.close();
  const second = await factoryOf(descriptors.watch(files.ofProcess()), 2).open(GROUP);
  await checkEntries(second);
  ok(descriptors.most <= OPEN_FILES_MAX, `${descriptors.most} files were open`);
  await second.prunePrefix(COUNT - 2);
  equal((await second.getRange(1, COUNT)).length, 2);
  // Files are deleted in the background, which `close` waits for.
  await second.close();
  ok(segmentsOf(files).length < 6);
});

test("a deleted recent segment is rewritten; an old one is lost, and the store reports it", async () => {
  const files = simFiles(1);
  const store = await longStore(files);
  const young = segmentsOf(files).at(-20) ?? "";
  files.delete(young);
  await rejects(store.write({}), { code: "storage-full", message: /was deleted while it was in use/ });
  await new Promise((resolve) => setImmediate(resolve));
  await store.write({});
  ok(segmentsOf(files).includes(young));
  await checkEntries(store);

  files.delete(`${FOLDER}/log-000000000003`);
  await rejects(store.write({}), { code: "storage-full", message: /log-000000000003/ });
  await new Promise((resolve) => setImmediate(resolve));
  await rejects(store.write({}), { code: "storage-failed" });
  await store.close();
  const next = await factoryOf(files.ofProcess(), 3).open(GROUP);
  equal(next.predecessor?.reason, "segments are missing");
  notEqual(next.storeId, store.storeId);
  ok(files.bytes(`${FOLDER}/log-000000000002`) === undefined, "what is left of it was set aside");
});

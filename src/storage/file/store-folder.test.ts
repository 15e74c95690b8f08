import { deepEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { gc } from "../../../test/support/gc.ts";
import { realEnv } from "../../env/index.ts";
import { hash } from "../../identity/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { StorageFactory } from "../types.ts";
import { crc32c } from "./crc32c.ts";
import { fileStorageFactory } from "./data-directory.ts";
import { sequenceOf } from "./file-names.ts";
import { SEGMENT_VERSION } from "./frames.ts";
import { realFileSystem } from "./real-file-system.ts";

const GROUP = hash("a group");
/** Longer than two sectors. */
const BYTES = 2_000;
const entry = (index: number): Entry => ({ index, term: 1, kind: 1, data: new Uint8Array(BYTES).fill(index) });

/** A store that holds three entries and is closed, and the first file of its log. */
async function withStore(
  play: (place: { factory: StorageFactory; segment: string; groups: string; storeId: string }) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "mosaik-store-"));
  try {
    const factory = fileStorageFactory(realEnv(), realFileSystem(), directory);
    const store = await factory.open(GROUP);
    for (const index of [1, 2, 3]) await store.append([entry(index)]);
    await store.close();
    const groups = join(directory, "groups");
    const [name] = readdirSync(join(groups, GROUP)).filter((file) => sequenceOf(file) !== undefined);
    ok(name !== undefined);
    await play({ factory, segment: join(groups, GROUP, name), groups, storeId: store.storeId });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

test("a store does not keep the segment that it read at startup in memory", async () => {
  const bufferBytes = async (): Promise<number> => {
    for (let round = 0; round < 2; round++) await setImmediate().then(() => gc());
    return process.memoryUsage().arrayBuffers;
  };
  await withStore(async ({ factory, segment }) => {
    const before = await bufferBytes();
    const store = await factory.open(GROUP);
    const kept = (await bufferBytes()) - before;
    await store.close();
    ok(kept < statSync(segment).size / 2, `the store keeps ${kept} bytes`);
  });
});

test("a store from a newer version is rejected, and is neither changed nor quarantined", async () => {
  await withStore(async ({ factory, segment, groups }) => {
    const bytes = readFileSync(segment);
    bytes.writeUInt8(SEGMENT_VERSION + 1, 8);
    bytes.writeUInt32LE(crc32c(bytes, 0, 24), 24);
    writeFileSync(segment, bytes);
    await rejects(factory.open(GROUP), { code: "storage-failed", message: /written by a newer version of mosaik/ });
    deepEqual(readFileSync(segment), bytes);
    deepEqual(readdirSync(groups), [GROUP]);
  });
});

test("a flipped bit before the last record quarantines the whole store, and the new store reports it", async () => {
  await withStore(async ({ factory, segment, storeId }) => {
    const bytes = readFileSync(segment);
    const at = bytes.indexOf(Buffer.alloc(BYTES, 2));
    ok(at > 0, "the second of three entries");
    bytes.writeUInt8(3, at);
    writeFileSync(segment, bytes);
    const store = await factory.open(GROUP);
    equal(store.predecessor?.storeId, storeId);
    notEqual(store.storeId, storeId);
    equal(store.last.index, 0);
    ok(existsSync(join(store.predecessor?.path ?? "", basename(segment))), "its files are kept");
    await store.close();
  });
});

test("a torn last record is truncated, and the store keeps its identity", async () => {
  await withStore(async ({ factory, segment, storeId }) => {
    const bytes = readFileSync(segment);
    const at = bytes.indexOf(Buffer.alloc(BYTES, 3));
    ok(at > 0, "the last entry");
    // A sector that the disk had not written yet.
    const sector = Math.ceil(at / 512) * 512;
    bytes.fill(0, sector, sector + 512);
    writeFileSync(segment, bytes);
    const store = await factory.open(GROUP);
    equal(store.storeId, storeId);
    equal(store.last.index, 2);
    await store.close();
  });
});

test("the rest of a torn record is erased, so that it cannot follow a shorter record", async () => {
  await withStore(async ({ factory, segment }) => {
    const bytes = readFileSync(segment);
    const sector = Math.ceil(bytes.indexOf(Buffer.alloc(BYTES, 3)) / 512) * 512;
    writeFileSync(segment, bytes.fill(0, sector, sector + 512));
    const hasRest = (): boolean => readFileSync(segment).includes(Buffer.alloc(512, 3));
    equal(hasRest(), true);
    await (await factory.open(GROUP)).close();
    equal(hasRest(), false);
  });
});

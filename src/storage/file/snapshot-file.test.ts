import { deepEqual, equal, rejects } from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { FileRemover } from "./file-remover.ts";
import type { FileSystem } from "./file-system.ts";
import { realFileSystem } from "./real-file-system.ts";
import { SnapshotFileWriter } from "./snapshot-file.ts";

const MIB = new Uint8Array(1024 * 1024);

/**
 * Writes a snapshot without ending it.
 *
 * @param sync - replaces each sync of the file
 * @returns the MiB written at each sync
 */
async function written(t: TestContext, mebibytes: number, sync: (count: number) => Promise<void>) {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-snapshot-"));
  const real = realFileSystem();
  const syncs: number[] = [];
  let count = 0;
  const files: FileSystem = {
    ...real,
    open: async (path, mode) => Object.assign(await real.open(path, mode), { syncData: () => sync(syncs.push(count)) }),
  };
  const place = { index: 1, term: 1, configuration: new Uint8Array(0) };
  const writer = await SnapshotFileWriter.create(
    { files, folder, remover: new FileRemover(files) },
    "ab".repeat(16),
    place,
  );
  t.after(async () => {
    await writer.discard();
    rmSync(folder, { recursive: true, force: true });
  });
  while (count < mebibytes) {
    count++;
    await writer.write(MIB);
  }
  return { writer, syncs, folder };
}

test("a large snapshot is synced in pieces, and once more at its end", async (t) => {
  const { writer, syncs } = await written(t, 18, async () => {});
  await writer.end();
  deepEqual(syncs, [8, 16, 18]);
});

test("a slow sync of a piece delays no write, and the next sync follows it", async (t) => {
  let finish = (): void => {};
  const slow = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const { writer, syncs } = await written(t, 18, () => slow);
  const ending = writer.end();
  deepEqual(syncs, [8]);
  finish();
  await ending;
  deepEqual(syncs, [8, 18]);
});

test("a failed sync of a piece fails the snapshot, even if later syncs would succeed", async (t) => {
  const failure = Object.assign(new Error("EIO"), { code: "EIO" });
  const { writer, folder } = await written(t, 18, async (count) => {
    if (count === 1) throw failure;
  });
  await rejects(writer.end(), failure);
  await writer.discard();
  equal(readdirSync(folder).length, 0);
});

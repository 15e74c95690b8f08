import { equal, rejects } from "node:assert/strict";
import * as nodeFs from "node:fs";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, sep } from "node:path";
import { test } from "node:test";
import { closingStores } from "../../../test/support/other-systems.ts";
import { realEnv } from "../../env/index.ts";
import { STORAGE_CONFORMANCE } from "../conformance.ts";
import { fileStorageFactory } from "./data-directory.ts";
import { freeBytes, realFileSystem } from "./real-file-system.ts";
import { type NodeFiles, poolRunner } from "./system-calls.ts";

type Refusal = (error: NodeJS.ErrnoException) => void;

function refuse(callback: Refusal, call: string): void {
  const error = Object.assign(new Error(`EPERM: operation not permitted, ${call}`), { code: "EPERM", syscall: call });
  queueMicrotask(() => callback(error));
}

/**
 * Node's files as Windows has them: what was opened for reading cannot be synced, and folders can only be opened so;
 * and a folder cannot be renamed while a file in it is open.
 */
function windowsFiles(): NodeFiles {
  const open = new Map<number, { readonly path: string; readonly flags: string }>();
  const isReadOnly = (descriptor: number): boolean => open.get(descriptor)?.flags === "r";
  const files = {
    open: (path: string, flags: string, ...rest: unknown[]) => {
      const callback = rest.pop() as (error: Error | null, descriptor: number) => void;
      nodeFs.open(path, flags, rest[0] as number | undefined, (error, descriptor) => {
        if (error === null) open.set(descriptor, { path, flags });
        callback(error, descriptor);
      });
    },
    close: (descriptor: number, callback: nodeFs.NoParamCallback) => {
      open.delete(descriptor);
      nodeFs.close(descriptor, callback);
    },
    fsync: (descriptor: number, callback: nodeFs.NoParamCallback) =>
      isReadOnly(descriptor) ? refuse(callback, "fsync") : nodeFs.fsync(descriptor, callback),
    fdatasync: (descriptor: number, callback: nodeFs.NoParamCallback) =>
      isReadOnly(descriptor) ? refuse(callback, "fdatasync") : nodeFs.fdatasync(descriptor, callback),
    rename: (from: string, to: string, callback: nodeFs.NoParamCallback) => {
      const isInUse = [...open.values()].some(({ path }) => path.startsWith(from + sep));
      if (isInUse) refuse(callback, "rename");
      else nodeFs.rename(from, to, callback);
    },
  };
  return { ...nodeFs, ...files } as unknown as NodeFiles;
}

async function withFolder(play: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-files-"));
  try {
    await play(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

for (const { name, run } of STORAGE_CONFORMANCE) {
  test(`files of Windows: ${name}`, () =>
    withFolder((folder) =>
      closingStores(fileStorageFactory(realEnv(), realFileSystem(poolRunner(windowsFiles())), folder), run),
    ));
}

test("an unsupported directory sync is ignored, but an I/O error is not", () =>
  withFolder(async (folder) => {
    const filesThatSay = (code: string) =>
      realFileSystem(
        poolRunner({
          ...nodeFs,
          fsync: ((_: number, callback: Refusal) =>
            callback(Object.assign(new Error(code), { code }))) as typeof nodeFs.fsync,
        }),
      );
    for (const code of ["EPERM", "EINVAL", "ENOTSUP"]) await filesThatSay(code).syncDirectory(folder);
    for (const code of ["EIO", "ENOSPC"]) await rejects(filesThatSay(code).syncDirectory(folder), { code });
  }));

test("free space is counted in `frsize` if Node reports it, and otherwise in `bsize`", async () => {
  const freeWith = (stats: object) => freeBytes("/data", (async () => ({ blocks: 20, bavail: 10, ...stats })) as never);
  equal(await freeWith({ bsize: 1 << 20, frsize: 4096 }), 40_960);
  equal(await freeWith({ bsize: 512 }), 5_120);
  equal(await freeWith({ bsize: 0, blocks: 0 }), undefined);
});

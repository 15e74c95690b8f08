// Imitates on Unix how files and sockets behave on macOS, Windows and WSL.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { createServer, type Server } from "node:net";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { pretendPlatform, replaceBuiltin } from "../../../test/support/other-systems.ts";
import { realEnv } from "../../env/index.ts";
import { hash } from "../../identity/index.ts";
import { fileStorageFactory, openDataDirectory } from "./data-directory.ts";
import { lockDirectory } from "./directory-lock.ts";
import { DiskThreads } from "./disk-threads.ts";
import { lockName } from "./lock-owner.ts";
import { onNodePool, realFileSystem } from "./real-file-system.ts";
import type { JobRunner, SystemCall } from "./system-calls.ts";
import { storageError } from "./translate-errors.ts";

const env = realEnv();
const failure = (code: string, more = {}): Error => Object.assign(new Error(code), { code, ...more });

function newFolder(t: TestContext): string {
  const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "mosaik-os-")));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  return folder;
}

/** Writes a log and a snapshot on disk threads, and reads them back. `intercept` wraps each system call. */
async function assertStores(
  t: TestContext,
  intercept: (call: SystemCall, run: () => Promise<unknown>) => Promise<unknown>,
) {
  const threads = new DiskThreads(env, onNodePool);
  t.after(() => threads.close());
  const run: JobRunner = async (job) => {
    let result: unknown;
    for (const call of job.calls) result = await intercept(call, () => threads.run({ ...job, calls: [call] }));
    return result;
  };
  const factory = fileStorageFactory(env, realFileSystem(run), newFolder(t));
  const data = Uint8Array.of(7);
  const store = await factory.open(hash("group"));
  try {
    await store.resetTo({ index: 5, term: 1, configuration: new Uint8Array(0), data });
    await store.append([{ index: 6, term: 1, kind: 1, data }]);
  } finally {
    await store.close();
  }
  const reopened = await factory.open(hash("group"));
  equal((await reopened.get(6))?.data[0], 7);
  await reopened.close();
}

test("Windows: a store works although `stat` and `fstat` report different devices", async (t) => {
  pretendPlatform(t, "win32");
  await assertStores(t, async ([name], run) => {
    const result = await run();
    return name === "stat" && result ? { ...result, dev: 0 } : result;
  });
});

test("Windows: a store works although a virus scanner briefly holds each new file", async (t) => {
  pretendPlatform(t, "win32");
  let renames = 0;
  await assertStores(t, ([name], run) =>
    name === "rename" && renames++ % 2 === 0 ? Promise.reject(failure("EPERM")) : run(),
  );
});

test("WSL: a store works although renaming a file breaks its descriptors", async (t) => {
  const paths = new Map<unknown, unknown>();
  await assertStores(t, async ([name, first], run) => {
    if (name !== "close" && paths.get(first) === "renamed") throw failure("ENOENT");
    if (name === "close") paths.delete(first);
    const result = await run();
    if (name === "open") paths.set(result, first);
    if (name === "rename") for (const [descriptor, path] of paths) if (path === first) paths.set(descriptor, "renamed");
    return result;
  });
  equal(paths.size, 0);
});

test("a file is closed only once if its rename fails or is still running", async (t) => {
  const folder = newFolder(t);
  let closes = 0;
  const files = realFileSystem((job) => {
    closes += job.calls.filter(([name]) => name === "close").length;
    return onNodePool(job);
  });
  for (const [to, status, descriptors] of [
    ["missing/b", "rejected", 1],
    ["b", "fulfilled", 2],
  ]) {
    const file = await files.open(`${folder}/a`, "create");
    const [rename, close] = await Promise.allSettled([files.rename(file.path, `${folder}/${to}`), file.close()]);
    deepEqual([rename.status, close.status, closes], [status, "fulfilled", descriptors]);
    closes = 0;
  }
});

test("Windows: a missing drive is an error", async (t) => {
  const path = join(newFolder(t), "data");
  let calls = 0;
  replaceBuiltin(t, fs, "statSync", () => {
    if (++calls > 1_000) throw new Error("endless loop");
  });
  await rejects(openDataDirectory(env, path), { code: "storage-failed", message: /drive or share does not exist/ });
});

test("Windows: an 8.3 name gets no second lock, and the pipe of 0.3.0 counts in both directions", async (t) => {
  const folder = newFolder(t);
  const short = join(folder, "DATA~1");
  fs.symlinkSync(folder, short);
  pretendPlatform(t, "win32");
  replaceBuiltin(
    t,
    fs,
    "realpathSync",
    Object.assign((path: string) => path, { native: fs.realpathSync.native }),
  );
  const pipes = new Set<string>();
  const listen = async (path: string): Promise<Server> => {
    if (pipes.has(path)) throw failure("EADDRINUSE");
    pipes.add(path);
    return createServer().on("close", () => pipes.delete(path));
  };
  const released = `\\\\.\\pipe\\mosaik-${hash("mosaik data directory", short.toLowerCase())}`;
  const lock = await lockDirectory(env, short, listen);
  await rejects(lockDirectory(env, folder, listen), { code: "data-dir-locked" });
  await rejects(listen(released), { code: "EADDRINUSE" });
  await lock.release();
  await listen(released);
  await rejects(lockDirectory(env, short, listen), { code: "data-dir-locked" });
  deepEqual([...pipes], [released]);
});

test("macOS: a socket that refuses connections is a lock only while its process exists", async (t) => {
  const folder = newFolder(t);
  pretendPlatform(t, "darwin");
  const own = lockName(0xffff_ffff);
  equal(own, `lock-${(0xffc0_0000 + process.pid).toString(16)}.sock`);
  for (const name of [own, "lock-003fffff.sock"]) {
    const server = createServer().listen(join(folder, "bound"));
    await once(server, "listening");
    fs.renameSync(join(folder, "bound"), join(folder, name));
    await once(server.close(), "close");
  }
  await rejects(lockDirectory(env, folder), { code: "data-dir-locked" });
  deepEqual(fs.readdirSync(folder), [own]);
  // A socket from before this process started belongs to an earlier one with the same pid.
  fs.utimesSync(join(folder, own), 1, 1);
  await (await lockDirectory(env, folder)).release();
  deepEqual(fs.readdirSync(folder), ["spare"]);
});

test("a file system without Unix sockets is named as the cause", async (t) => {
  for (const code of ["ENOTSUP", "EPERM"]) {
    const listen = () => Promise.reject(failure(code, { syscall: "listen" }));
    await rejects(lockDirectory(env, newFolder(t), listen), { code: "storage-failed", message: /Unix sockets/ });
  }
});

test("errors that libuv cannot name are retryable, and a used-up quota is a full disk", () => {
  const errno = -constants.errno.EDQUOT;
  const errors = [failure(`Unknown system error ${errno}`, { errno }), failure("UNKNOWN", { errno: -4094 })];
  deepEqual(
    errors.map((error) => storageError(error, "data").message.split(":")[0]),
    ["the disk is full", "the disk is currently unavailable"],
  );
});

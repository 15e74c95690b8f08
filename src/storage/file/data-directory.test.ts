// Deletes, moves or replaces a data directory that is in use, on real files.
import { deepEqual, equal, notEqual, rejects } from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { type Env, MosaikError, realEnv } from "../../env/index.ts";
import { hash } from "../../identity/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { Storage } from "../types.ts";
import { type DataDirectory, openDataDirectory } from "./data-directory.ts";
import { lockDirectory } from "./directory-lock.ts";

const GROUP = hash("a group");
const entry = (index: number): Entry => ({ index, term: 1, kind: 1, data: Uint8Array.of(index) });

/** An environment in which the periodic check of the directory runs only when the test asks for it. */
class ManualChecks {
  readonly env: Env;
  #due: (() => void) | undefined;
  #onDue = (): void => {};

  constructor() {
    const real = realEnv();
    const after: Env["after"] = (delayMs, run) => {
      if (delayMs < 5_000) return real.after(delayMs, run);
      this.#due = run;
      this.#onDue();
      return { cancel: () => {} };
    };
    this.env = { ...real, after };
  }

  /** Resolves once the check has ended, and the next one is scheduled. */
  async run(): Promise<void> {
    const over = new Promise<void>((resolve) => {
      this.#onDue = resolve;
    });
    this.#due?.();
    await over;
  }
}

async function withFolder(play: (root: string) => Promise<void>): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "mosaik-data-"));
  try {
    await play(root);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Retries an append until the directory has been restored. The empty write checks whether the files are still there. */
async function persist(store: Storage, entries: readonly Entry[]): Promise<void> {
  for (;;) {
    try {
      await store.write({});
      await store.append(entries);
      return;
    } catch (cause) {
      if (!MosaikError.is(cause, "storage-full")) throw cause;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

const locksIn = (path: string): readonly string[] => readdirSync(path).filter((name) => name.startsWith("lock-"));

async function contentOf(directory: DataDirectory): Promise<unknown> {
  const store = await directory.storage.open(GROUP);
  const entries = await store.getRange(1, 9);
  await store.close();
  return { storeId: store.storeId, indexes: entries.map(({ index }) => index) };
}

test("a data directory that was deleted is restored: the next start finds the peer, its store, and all that was acknowledged", () =>
  withFolder(async (root) => {
    const path = join(root, "service", "data");
    const first = await openDataDirectory(realEnv(), path);
    const secret = await first.loadOrCreateSecret();
    const store = await first.storage.open(GROUP);
    await store.append([entry(1)]);
    rmSync(join(root, "service"), { recursive: true });
    await persist(store, [entry(2)]);
    await rejects(openDataDirectory(realEnv(), path), { code: "data-dir-locked" });
    await store.close();
    await first.close();
    const second = await openDataDirectory(realEnv(), path);
    deepEqual(await second.loadOrCreateSecret(), secret);
    deepEqual(await contentOf(second), { storeId: store.storeId, indexes: [1, 2] });
    await second.close();
  }));

test("a node without a store keeps its identity if its directory is deleted, and can still open a store", () =>
  withFolder(async (root) => {
    const path = join(root, "data");
    const checks = new ManualChecks();
    const first = await openDataDirectory(checks.env, path);
    const secret = await first.loadOrCreateSecret();
    rmSync(path, { recursive: true });
    await checks.run();
    deepEqual(readdirSync(path), ["identity", ...locksIn(path), "spare"]);
    rmSync(path, { recursive: true });
    const store = await first.storage.open(GROUP);
    await store.close();
    await first.close();
    const second = await openDataDirectory(realEnv(), path);
    deepEqual(await second.loadOrCreateSecret(), secret);
    deepEqual(await contentOf(second), { storeId: store.storeId, indexes: [] });
    await second.close();
  }));

test("a lock still excludes others after its file is deleted, and the next check recreates the file", () =>
  withFolder(async (path) => {
    const checks = new ManualChecks();
    const directory = await openDataDirectory(checks.env, path);
    await directory.loadOrCreateSecret();
    for (const name of locksIn(path)) rmSync(join(path, name));
    if (process.platform === "linux") await rejects(openDataDirectory(realEnv(), path), { code: "data-dir-locked" });
    await checks.run();
    equal(locksIn(path).length, 1);
    await rejects(openDataDirectory(realEnv(), path), { code: "data-dir-locked" });
    await directory.close();
    deepEqual(locksIn(path), []);
  }));

test("a deleted directory is not restored once another process has taken it over", () =>
  withFolder(async (root) => {
    const path = join(root, "data");
    const first = await openDataDirectory(realEnv(), path);
    const store = await first.storage.open(GROUP);
    await store.append([entry(1)]);
    rmSync(path, { recursive: true });
    const second = await openDataDirectory(realEnv(), path);
    const other = await second.storage.open(GROUP);
    await other.append([entry(1), entry(2)]);
    for (let tries = 0; tries < 100; tries++) {
      await rejects(store.write({}), { code: "storage-full" });
      await new Promise((resolve) => setImmediate(resolve));
    }
    await store.close();
    await first.close();
    await other.close();
    deepEqual(await contentOf(second), { storeId: other.storeId, indexes: [1, 2] });
    notEqual(other.storeId, store.storeId);
    await second.close();
  }));

test("a directory that another process took over is reclaimed only after that process and its files are gone", () =>
  withFolder(async (root) => {
    const path = join(root, "data");
    const checks = new ManualChecks();
    const first = await openDataDirectory(checks.env, path);
    const secret = await first.loadOrCreateSecret();
    const store = await first.storage.open(GROUP);
    await store.append([entry(1)]);
    rmSync(path, { recursive: true });
    const second = await openDataDirectory(realEnv(), path);
    await second.loadOrCreateSecret();
    const other = await second.storage.open(GROUP);
    await other.append([entry(1), entry(2)]);
    await other.close();
    await second.close();
    for (let tries = 0; tries < 20; tries++) {
      await rejects(store.write({}), { code: "storage-full" });
      await checks.run();
    }
    const third = await openDataDirectory(realEnv(), path);
    deepEqual(await contentOf(third), { storeId: other.storeId, indexes: [1, 2] });
    await third.close();
    rmSync(path, { recursive: true });
    await checks.run();
    await persist(store, [entry(2)]);
    await store.close();
    deepEqual(await first.loadOrCreateSecret(), secret);
    deepEqual(await contentOf(first), { storeId: store.storeId, indexes: [1, 2] });
    await first.close();
  }));

test("a directory that was moved away is not recreated, and works again once it is back", () =>
  withFolder(async (root) => {
    const path = join(root, "data");
    const checks = new ManualChecks();
    const directory = await openDataDirectory(checks.env, path);
    await directory.loadOrCreateSecret();
    const store = await directory.storage.open(GROUP);
    await store.append([entry(1)]);
    renameSync(path, join(root, "elsewhere"));
    // This stands for the mount point of a volume that is gone.
    mkdirSync(path);
    await checks.run();
    await rejects(store.write({}), { code: "storage-full", message: /no longer at its path/ });
    deepEqual(readdirSync(path), []);
    rmSync(path, { recursive: true });
    renameSync(join(root, "elsewhere"), path);
    await persist(store, [entry(2)]);
    await store.close();
    deepEqual(await contentOf(directory), { storeId: store.storeId, indexes: [1, 2] });
    await directory.close();
  }));

/** A disk on which a socket's file finds room once some files are gone. */
function listenOnceGone(path: string, isInTheWay: (name: string) => boolean): (name: string) => Promise<Server> {
  return (name) =>
    new Promise((resolve, reject) => {
      if (!name.startsWith("\0") && readdirSync(path).some(isInTheWay)) {
        reject(Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" }));
        return;
      }
      const server = createServer().listen(name, () => resolve(server));
      server.once("error", reject);
    });
}

test("on a full disk, the lock file reuses the space of the spare file or of a dead process's lock", () =>
  withFolder(async (path) => {
    await (await lockDirectory(realEnv(), path)).release();
    deepEqual(readdirSync(path), ["spare"]);
    const dead = createServer();
    for (const kept of ["lock-00000000.sock", "spare"]) {
      if (kept !== "spare") {
        await new Promise<void>((resolve) => dead.listen(join(path, "bound"), resolve));
        renameSync(join(path, "bound"), join(path, kept));
        await new Promise((resolve) => dead.close(resolve));
      }
      const listen = listenOnceGone(path, (name) => name === kept);
      await rejects(listen(join(path, "any")), { code: "ENOSPC" });
      const lock = await lockDirectory(realEnv(), path, listen);
      deepEqual(readdirSync(path), [lock.fileName, "spare"], "there is a spare file again");
      await rejects(lockDirectory(realEnv(), path, listen), { code: "data-dir-locked" });
      await lock.release();
    }
  }));

test("locking fails if there is no space for the lock file, because other containers would not see the lock", () =>
  withFolder(async (path) => {
    const listen = listenOnceGone(path, () => true);
    mkdirSync(join(path, "groups"));
    await rejects(lockDirectory(realEnv(), path, listen), { code: "ENOSPC" });
    await (await lockDirectory(realEnv(), path)).release();
  }));

test("nodes that start together can create the same missing folders", () =>
  withFolder(async (root) => {
    const paths = ["worker-0", "worker-0", "worker-1"].map((name) => join(root, "var", "data", name));
    const results = await Promise.allSettled(paths.map((path) => openDataDirectory(realEnv(), path)));
    for (const result of results) if (result.status === "fulfilled") await result.value.close();
    const codes = results.map((result) => (result.status === "fulfilled" ? "open" : result.reason.code));
    deepEqual(codes.toSorted(), ["data-dir-locked", "open", "open"]);
  }));

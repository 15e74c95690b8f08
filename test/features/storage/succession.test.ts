// Crashes the replacement of one store by another at each call to the file system.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { MosaikError } from "../../../src/env/index.ts";
import { hash } from "../../../src/identity/index.ts";
import type { IncarnationId, Storage, Successor } from "../../../src/storage/index.ts";
import type { SimFileSystem } from "../../sim/disks/sim-file-system.ts";
import { SEEDS } from "../../support/seeds.ts";
import { contentOf, factoryOn, GROUP, simFiles } from "./bench.ts";

const FORMER = hash("former") as IncarnationId;
const LATER = hash("later") as IncarnationId;

interface Former {
  readonly files: SimFileSystem;
  readonly store: Storage;
  readonly content: string;
}

async function former(seed: number): Promise<Former> {
  const files = simFiles(seed);
  const store = await (await factoryOn(files, seed)).open(GROUP);
  const entries = [1, 2, 3].map((index) => ({ index, term: 1, kind: 1, data: new Uint8Array(900).fill(index) }));
  await store.write({ incarnation: FORMER, hardState: { term: 1, votedFor: undefined }, entries });
  return { files, store, content: await contentOf(store) };
}

/** @returns the successor with its content written */
async function prepare(store: Storage, onNamed: (storeId: string) => void): Promise<Successor> {
  const successor = await store.createSuccessor();
  onNamed(successor.storage.storeId);
  const writer = await successor.storage.createSnapshot({ index: 3, term: 1, configuration: Uint8Array.of(7) });
  await writer.write(new Uint8Array(2_000).fill(9));
  await writer.install({ incarnation: LATER, hardState: { term: 2, votedFor: undefined } });
  return successor;
}

async function succeed(store: Storage, onNamed: (storeId: string) => void): Promise<void> {
  await (await prepare(store, onNamed)).replace("succeeded");
}

/**
 * Checks that one of the two stores is found, and that it is whole.
 *
 * @returns true for the successor
 */
async function evaluate({ store, content }: Former, found: Storage, later: string | undefined): Promise<boolean> {
  equal(found.predecessor, undefined);
  if (found.storeId === store.storeId) {
    equal(await contentOf(found), content);
    return false;
  }
  equal(found.storeId, later);
  equal(found.incarnation, LATER);
  equal(found.hardState.term, 2);
  const reader = await found.openSnapshot();
  equal(
    (await reader?.read(0, 2_000))?.every((byte) => byte === 9),
    true,
  );
  await reader?.close();
  return true;
}

async function crashedAt(at: number, seed: number, end: "power" | "kill", again: number): Promise<boolean> {
  const before = await former(seed);
  const { files } = before;
  let later: string | undefined;
  const crashed = files.crashAfter(at, end);
  const isDone = await Promise.race([
    succeed(before.store, (storeId) => {
      later = storeId;
    }).then(() => true),
    crashed,
  ]);
  if (isDone === true) files.kill();
  // The next opening may be interrupted as well.
  if (again > 0) {
    const cut = files.crashAfter(again);
    await Promise.race([factoryOn(files, seed + 1).then((factory) => factory.open(GROUP)), cut]);
    files.kill();
  }
  const found = await (await factoryOn(files, seed + 2)).open(GROUP);
  const isLater = await evaluate(before, found, later);
  if (isDone === true) ok(isLater, "what resolved is there");
  await found.write({ hardState: { term: 9, votedFor: undefined } });
  await found.close();
  files.crash();
  equal((await (await factoryOn(files, seed + 3)).open(GROUP)).storeId, found.storeId);
  return isLater;
}

test("a crash at any call leaves either the old store or its successor intact", async () => {
  const { files, store } = await former(1);
  const from = files.steps;
  await succeed(store, () => {});
  const steps = files.steps - from;
  ok(steps > 20, `${steps} steps`);
  let [earlier, later] = [0, 0];
  for (let at = 1; at <= steps; at++) {
    for (const end of ["power", "kill"] as const) {
      for (const again of [0, 1, 2, 3, 4, 6, 9]) {
        for (const seed of SEEDS) {
          try {
            if (await crashedAt(at, 100 * at + seed, end, again)) later++;
            else earlier++;
          } catch (cause) {
            throw new Error(`${end} at call ${at}, again at ${again}, seed ${seed}`, { cause });
          }
        }
      }
    }
  }
  ok(earlier > steps && later > 20, `${earlier} and ${later}`);
});

test("a failure while creating the successor leaves the store usable", async () => {
  const { files } = await former(1);
  ok(files.steps > 0);
  for (let at = 1; at <= 10; at++) {
    const before = await former(at);
    before.files.failAfter(at);
    const failed = await before.store.createSuccessor().then(
      async (successor) => successor.discard().then(() => false),
      () => true,
    );
    if (!failed) continue;
    await before.store.append([{ index: 4, term: 1, kind: 1, data: Uint8Array.of(1) }]);
    await before.store.close();
    equal((await (await factoryOn(before.files, at)).open(GROUP)).last.index, 4);
  }
});

test("a store that was quarantined on a retry cannot quarantine its replacement", async () => {
  const { files, store } = await former(1);
  const factory = await factoryOn(files, 1);
  const { makeDirectory } = files;
  files.makeDirectory = () => {
    files.makeDirectory = makeDirectory;
    return Promise.reject(Object.assign(new Error("no room"), { code: "ENOSPC" }));
  };
  await rejects(store.setAside("left"), { code: "storage-full" });
  await store.setAside("left");
  const later = await factory.open(GROUP);
  await rejects(store.setAside("left"), { code: "closed" });
  await later.close();
  equal((await factory.open(GROUP)).storeId, later.storeId);
});

test("closing a store while its successor is being created leaves no successor behind", async () => {
  const { files, store } = await former(1);
  const drawing = rejects(store.createSuccessor(), { code: "closed" });
  await store.close();
  await drawing;
  deepEqual(
    files.paths().filter((path) => /\/successors\/\w+\//.test(path)),
    [],
  );
});

test("replacing a store succeeds on a retry, whichever disk call failed", async () => {
  let refused = 0;
  for (let at = 1; at <= 30; at++) {
    const before = await former(at);
    let later: string | undefined;
    const successor = await prepare(before.store, (storeId) => {
      later = storeId;
    });
    before.files.failAfter(at);
    await successor.replace("succeeded").catch((cause: unknown) => {
      if (!MosaikError.is(cause, "storage-full")) throw cause;
      refused++;
      return successor.replace("succeeded");
    });
    before.files.crash();
    ok(await evaluate(before, await (await factoryOn(before.files, at + 100)).open(GROUP), later), `at call ${at}`);
  }
  ok(refused > 5, `${refused} tries were refused`);
});

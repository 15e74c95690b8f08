import { deepEqual, equal, notEqual, rejects } from "node:assert/strict";
import { hash } from "../identity/index.ts";
import type { StorageScenario } from "./conformance.ts";
import type { IncarnationId, Storage, StorageFactory, StoreOwner, Successor } from "./types.ts";

const GROUP = hash("mosaik/storage-conformance/successors");
const FORMER = hash("former incarnation") as IncarnationId;
const OWNER: StoreOwner = {
  incarnation: hash("incarnation") as IncarnationId,
  hardState: { term: 7, votedFor: undefined },
};

/** Opens a store with two entries, and creates a successor for it. */
async function withSuccessor(factory: StorageFactory): Promise<{ store: Storage; successor: Successor }> {
  const store = await factory.open(GROUP);
  const data = Uint8Array.of(1);
  const entries = [1, 2].map((index) => ({ index, term: 1, kind: 1, data }));
  await store.write({ incarnation: FORMER, entries, hardState: { term: 1, votedFor: undefined } });
  return { store, successor: await store.createSuccessor() };
}

async function install(store: Storage): Promise<void> {
  const writer = await store.createSnapshot({ index: 9, term: 6, configuration: Uint8Array.of(4) });
  await writer.write(Uint8Array.of(1, 2));
  await writer.install(OWNER);
}

/** Scenarios for a store that replaces another one. */
export const SUCCESSOR_SCENARIOS: readonly StorageScenario[] = [
  {
    name: "installing a snapshot binds an unused store to its incarnation atomically",
    run: async (factory) => {
      const first = await factory.open(GROUP);
      await install(first);
      for (const store of [first, await first.close().then(() => (factory.isDurable ? factory.open(GROUP) : first))]) {
        equal(store.incarnation, OWNER.incarnation);
        deepEqual(store.hardState, OWNER.hardState);
        deepEqual(store.last, { index: 9, term: 6 });
        equal(store.snapshot?.bytes, 2);
      }
    },
  },
  {
    name: "a successor can be written while the store is in use, and `open` returns it after `replace`",
    run: async (factory) => {
      const { store, successor } = await withSuccessor(factory);
      notEqual(successor.storage.storeId, store.storeId);
      equal(successor.storage.incarnation, undefined);
      await install(successor.storage);
      deepEqual(await store.termAt(2), 1);
      await store.append([{ index: 3, term: 1, kind: 1, data: Uint8Array.of(1) }]);
      await successor.replace("tried out");
      await rejects(store.append([]), "the previous store must reject writes after `replace`");
      const opened = await factory.open(GROUP);
      equal(opened.storeId, successor.storage.storeId);
      equal(opened.incarnation, OWNER.incarnation);
      deepEqual(opened.available, { start: 9, end: 9 });
      await opened.write({ entries: [{ index: 10, term: 7, kind: 1, data: Uint8Array.of(1) }] });
      equal(opened.predecessor, undefined);
    },
  },
  {
    name: "a successor that is discarded, or unfinished when the store closes, has no effect",
    run: async (factory) => {
      const { store, successor } = await withSuccessor(factory);
      await install(successor.storage);
      await successor.discard();
      await successor.discard();
      await store.append([{ index: 3, term: 1, kind: 1, data: Uint8Array.of(1) }]);
      await install((await store.createSuccessor()).storage);
      await store.close();
      const again = await factory.open(GROUP);
      equal(again.incarnation, factory.isDurable ? FORMER : undefined);
      equal(again.last.index, factory.isDurable ? 3 : 0);
    },
  },
  {
    name: "`setAside` also discards the store's unfinished successor",
    run: async (factory) => {
      const { store, successor } = await withSuccessor(factory);
      await install(successor.storage);
      await store.setAside("tried out");
      const again = await factory.open(GROUP);
      notEqual(again.storeId, successor.storage.storeId);
      equal(again.incarnation, undefined);
    },
  },
];

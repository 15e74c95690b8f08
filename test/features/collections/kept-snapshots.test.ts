import { equal, ok } from "node:assert/strict";
import { defineLocks, defineMap } from "../../../src/collections/index.ts";
import { MemoryStorage } from "../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf } from "./members.ts";

const Texts = defineMap<number, string>("texts");

async function alone(nodes: Nodes, snapshotEveryEntries: number) {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1, tuning: { snapshotEveryEntries } });
  await group.when.online();
  return group;
}

scenario("an idle member replaces its snapshot after most of the data was deleted", async (nodes) => {
  const { createDerivedSnapshot } = MemoryStorage.prototype;
  let store: MemoryStorage | undefined;
  let clear: (() => unknown) | undefined;
  MemoryStorage.prototype.createDerivedSnapshot = async function (...parts) {
    store = this;
    const during = clear;
    clear = undefined;
    // The last entries arrive while this snapshot is being taken, so none of them can start the next one.
    if (during !== undefined)
      await nodes
        .sleep(100)
        .then(during)
        .then(() => nodes.sleep(5_000));
    return createDerivedSnapshot.apply(this, parts);
  };
  try {
    const texts = (await alone(nodes, 64)).collection(Texts);
    for (const isDuringSnapshot of [false, true]) {
      for (let key = 0; key < 10; key++) await texts.set(key, "x".repeat(900_000));
      await nodes.sleep(1_000);
      if (isDuringSnapshot) clear = () => texts.clear();
      const before = store?.snapshot?.index;
      while (isDuringSnapshot ? clear !== undefined : store?.snapshot?.index === before) await texts.set(-1, "");
      if (!isDuringSnapshot) await texts.clear();
      await nodes.sleep(15_000);
      const bytes = store?.snapshot?.bytes as number;
      ok(bytes < 10_000, `${bytes} bytes`);
    }
  } finally {
    MemoryStorage.prototype.createDerivedSnapshot = createDerivedSnapshot;
  }
});

scenario("a backup drops the locks of leased keys without changing the snapshot in memory", async (nodes) => {
  const group = await alone(nodes, 16);
  const texts = group.collection(Texts);
  const lease = await group.collection(defineLocks("locks")).acquire("lock");
  await texts.set(0, "fenced", { lease, leaseMs: 60_000 });
  for (let at = 0; at < 60; at++) await texts.set(1, `${at}`);
  await nodes.sleep(100);
  // Each of these reads the snapshot, and fails if its bytes have changed.
  for (let count = 0; count < 2; count++) for await (const part of group.export()) ok(part.length > 0);
  const other = (await nodes.start("bob")).collections.join("shop", { leadership: "observer" });
  await other.when.online();
  await nodes.sleep(1_000);
  equal(other.collection(Texts).get(0), "fenced");
  equal(snapshotsOf(nodes, "bob"), 1);
});

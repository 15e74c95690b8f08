// The log that a member retains follows the size of the state.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineMap } from "../../../../src/collections/index.ts";
import { defineMachine, type Group, type OpenOptions, type RoleOptions } from "../../../../src/groups/index.ts";
import { memoryStorageFactory, SimDisk, type StorageFactory } from "../../../../src/storage/index.ts";
import { gc } from "../../../support/gc.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { documented, MiB } from "../../../support/groups/sizing.ts";
import { snapshotsOf } from "../../collections/members.ts";

const VALUE = new Uint8Array(MiB / 2 - 100).fill(7);
const Slots = defineMachine("slots", {
  state: () => ({ slots: [] as Uint8Array[] }),
  commands: { put: ({ slots }, [at, value]: [number, Uint8Array]) => void slots.splice(at, 1, value) },
});
type SlotGroup = Group<typeof Slots>;

/** The log in memory, if each entry is one value. */
function logBytes(nodes: Nodes, name: string): number {
  const [group] = nodes.network(name).inspect().groups as { raft: Record<"base" | "last", { index: number }> }[];
  return ((group?.raft.last.index ?? 0) - (group?.raft.base.index ?? 0)) * VALUE.length;
}

async function join(nodes: Nodes, name: string, options: RoleOptions & OpenOptions): Promise<SlotGroup> {
  return (await nodes.start(name)).groups.join("slots", { machine: Slots, ...options });
}

/** Starts the leader `ada`, the voters `bob` and `cyd`, and the learner `dan`. */
async function four(nodes: Nodes): Promise<[SlotGroup, SlotGroup, SlotGroup, SlotGroup]> {
  const options = { expect: 3, maxVoters: 3 };
  const other = { ...options, leadership: "reluctant" } as const;
  const voters = [await join(nodes, "ada", options), await join(nodes, "bob", other), await join(nodes, "cyd", other)];
  const [ada, bob, cyd] = voters as [SlotGroup, SlotGroup, SlotGroup];
  await nodes.within(20_000, ada.when.isLeader());
  const dan = await join(nodes, "dan", other);
  await Promise.all([...voters, dan].map((group) => group.when.online()));
  return [ada, bob, cyd, dan];
}

async function overwrite(group: SlotGroup, mebibytes: number, slots = 1): Promise<void> {
  for (let count = 0; count < 2 * mebibytes; count++) await group.execute({ put: [count % slots, VALUE] });
}

scenario("voters, learners and observers of a small state keep a few MiB of log", async (nodes) => {
  const [ada] = await four(nodes);
  await (await join(nodes, "eve", { leadership: "observer" })).when.online();
  await overwrite(ada, 14);
  await nodes.sleep(1_000);
  for (const name of ["ada", "bob", "cyd", "dan", "eve"]) {
    ok(logBytes(nodes, name) <= 7 * MiB, `${name} keeps ${logBytes(nodes, name)} bytes`);
    equal(snapshotsOf(nodes, name), 0);
  }
});

scenario("the log of collections grows and shrinks with their data", async (nodes) => {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  const map = group.collection(defineMap<number, Uint8Array>("values"));
  const longestLog = async (keys: number, writes: number): Promise<number> => {
    let longest = 0;
    for (let count = 0; count < writes; count++) {
      await map.set(count % keys, VALUE);
      await nodes.sleep(10);
      longest = Math.max(longest, logBytes(nodes, "ada"));
    }
    return longest;
  };
  const large = await longestLog(14, 64);
  ok(large > 12 * MiB && large <= documented("log", 7 * MiB), `${large} bytes`);
  await map.clear();
  await longestLog(1, 32);
  const small = await longestLog(1, 16);
  ok(small <= 7 * MiB, `${small} bytes`);
});

scenario(
  "members that fall behind by more than the tail get entries, and the log is compacted after them",
  async (nodes) => {
    const [ada, , cyd, dan] = await four(nodes);
    for (const name of ["cyd", "dan"]) nodes.rates.set(name, 8 * MiB);
    await overwrite(ada, 13);
    ok(cyd.position < 8 && dan.position < 8, "they are behind");
    await nodes.within(10_000, Promise.all([cyd, dan].map((group) => group.when.reaches(ada.position))));
    deepEqual([snapshotsOf(nodes, "cyd"), snapshotsOf(nodes, "dan")], [0, 0]);
    await nodes.sleep(15_000);
    ok(logBytes(nodes, "ada") <= 7 * MiB, `${logBytes(nodes, "ada")} bytes`);
  },
);

scenario("a voter that stops reading cannot make the leader's log exceed its bound", async (nodes) => {
  const [ada, , cyd, dan] = await four(nodes);
  await dan.close();
  nodes.cut(["cyd"], ["ada", "bob"]);
  for (let count = 0; count < 40; count++) {
    await overwrite(ada, 1);
    ok(logBytes(nodes, "ada") <= documented("log", VALUE.length), `${logBytes(nodes, "ada")} bytes`);
  }
  nodes.heal();
  await nodes.within(10_000, cyd.when.reaches(ada.position));
});

scenario("a member catches up from one slow snapshot, although newer ones are taken meanwhile", async (nodes) => {
  const ada = await join(nodes, "ada", { expect: 1, maxVoters: 1 });
  await overwrite(ada, 15, 15);
  nodes.rates.set("bob", 4 * MiB);
  const bob = await join(nodes, "bob", { expect: 1, maxVoters: 1 });
  for (let count = 0; count < 24; count++) {
    await overwrite(ada, 1);
    await nodes.sleep(250);
    ok(logBytes(nodes, "ada") <= documented("log", 15 * VALUE.length), `${logBytes(nodes, "ada")} bytes`);
  }
  await nodes.within(10_000, bob.when.reaches(ada.position));
  equal(snapshotsOf(nodes, "bob"), 1);
});

scenario("the log that a member loaded at its start is freed by compaction", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("ada"));
  const loaded: WeakRef<object>[] = [];
  const start = async (): Promise<SlotGroup> => {
    const stores = disk.storage(nodes.world.env("ada"));
    const open: StorageFactory["open"] = async (group) => {
      const store = await stores.open(group);
      const getRange = store.getRange.bind(store);
      store.getRange = async (from, to) => {
        const entries = (await getRange(from, to)).map((entry) => ({ ...entry }));
        loaded.push(...entries.map((entry) => new WeakRef(entry)));
        return entries;
      };
      return store;
    };
    const network = await nodes.start("ada", { disk, storage: { ...stores, open }, hasUnseenHistory: true });
    return network.groups.join("slots", { machine: Slots, expect: 1 });
  };
  await overwrite(await start(), 2);
  await nodes.network("ada").close();
  await overwrite(await start(), 8);
  await nodes.sleep(1_000);
  gc();
  ok(loaded.length > 4);
  equal(loaded.filter((entry) => entry.deref() !== undefined).length, 0);
});

scenario("a custom store that reports little space gets its log compacted early", async (nodes) => {
  const stores = memoryStorageFactory(nodes.world.env("ada"));
  const open: StorageFactory["open"] = async (group) => Object.assign(await stores.open(group), { spareBytes: MiB });
  await overwrite(await join(nodes, "ada", { expect: 1, storage: { ...stores, open } }), 3);
  await nodes.sleep(1_000);
  ok(logBytes(nodes, "ada") <= 1.5 * MiB, `${logBytes(nodes, "ada")} bytes`);
});

import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap } from "../../../../src/collections/index.ts";
import { memoryStorageFactory, type StorageFactory } from "../../../../src/storage/index.ts";
import { Counter, type Counters, counted, scenario } from "../../../support/groups/nodes.ts";

scenario("a group can be joined while it closes, even twice in a row", async (nodes) => {
  const [ada, bob] = await nodes.online(["ada", "bob"]);
  await ada?.execute({ add: 1 });
  const network = nodes.network("bob");
  const join = () => network.groups.join("counter", { expect: 2, machine: Counter });
  const closing = [bob?.close(), join().close()];
  const again = join();
  await nodes.within(10_000, Promise.all([again.execute({ add: 2 }), ...closing]));
  equal(await counted(again), 3);
  match(network.metrics(), /^mosaik_group_online\{group="counter",.*\} 1$/m);
});

for (const end of ["close", "leave"] as const) {
  scenario(`collections that are joined during \`${end}\` get changes and locks`, async (nodes) => {
    const [Flags, Locks] = [defineMap<string, number>("flags"), defineLocks("locks")];
    const join = (name: string): CollectionGroup => nodes.network(name).collections.join("shop", { expect: 2 });
    for (const name of ["ada", "bob"]) await nodes.start(name);
    const [ada, bob] = [join("ada"), join("bob")];
    await bob.collection(Flags).set("present", 1, { leaseMs: 60_000 });
    const held = await ada.collection(Locks).acquire("k");
    const ending = bob[end]();
    // A member that leaves starts to close only once the leader has released it, which rejects this wait.
    if (end === "leave") await bob.when.reaches(2 ** 40).catch(() => undefined);
    const again = join("bob");
    await nodes.within(10_000, Promise.all([again.when.online(), ending]));
    const changes = again
      .collection(Flags)
      .watch({ where: (key) => key === "new" })
      [Symbol.asyncIterator]();
    const waiting = again.collection(Locks).acquire("k");
    await ada.collection(Flags).set("new", 2);
    await held.release();
    const [lease, change] = await nodes.within(1_000, Promise.all([waiting, changes.next()]));
    deepEqual([lease.isHeld, change.value?.value, again.collection(Flags).has("present")], [true, 2, end === "leave"]);
  });
}

scenario(
  "a group that is joined right after `leave` was called keeps working, and gets its vote back",
  async (nodes) => {
    const [ada, bob] = (await nodes.online(["ada", "bob", "cyd"])) as [Counters, Counters];
    await ada.execute({ add: 1 });
    const leaving = bob.leave();
    const again = nodes.network("bob").groups.join("counter", { expect: 3, machine: Counter });
    await nodes.within(10_000, leaving);
    equal(bob.state, "closed");
    equal((await again.execute({ add: 2 })).result, 3);
    await nodes.within(
      30_000,
      nodes.until(() => again.voters === 3),
    );
    await again.leave();
    deepEqual(nodes.network("bob").status().groups, []);
  },
);

scenario("a group that is joined during a `leave` that fails keeps its only copy of the state", async (nodes) => {
  const [ada] = (await nodes.online(["ada"])) as [Counters];
  await ada.execute({ add: 1 });
  const leaving = ada.leave();
  const again = nodes.network("ada").groups.join("counter", { expect: 1, machine: Counter });
  await rejects(leaving, { code: "last-voter" });
  for (const group of [ada, again]) equal(await counted(group, "strong"), 1);
});

scenario("collections that are joined right after `leave` was called work until they are closed", async (nodes) => {
  const Flags = defineMap<string, number>("flags");
  const join = (name: string): CollectionGroup => nodes.network(name).collections.join("shop", { expect: 2 });
  for (const name of ["ada", "bob"]) await nodes.start(name);
  const [ada, bob] = [join("ada"), join("bob")];
  await bob.collection(Flags).set("old", 1);
  const leaving = bob.leave();
  const again = join("bob");
  await nodes.within(10_000, leaving);
  await again.collection(Flags).set("new", 2);
  await ada.sync();
  equal(ada.collection(Flags).size, 2);
  await again.close();
  await nodes.sleep(5_000);
  deepEqual(nodes.network("bob").status().groups, []);
});

scenario("`leave` quarantines the store if a handle that was joined meanwhile is closed again", async (nodes) => {
  await nodes.join(["ada", "cyd"], { expect: 3 });
  const factory = memoryStorageFactory(nodes.world.env("bob"));
  const reasons: string[] = [];
  const open: StorageFactory["open"] = async (group) => {
    const store = await factory.open(group);
    const setAside = store.setAside.bind(store);
    store.setAside = (reason) => {
      reasons.push(reason);
      return setAside(reason);
    };
    return store;
  };
  const [bob] = (await nodes.join(["bob"], { expect: 3 }, { storage: { ...factory, open } })) as [Counters];
  await bob.execute({ add: 1 });
  const leaving = bob.leave();
  await nodes.network("bob").groups.join("counter", { expect: 3, machine: Counter }).close();
  await nodes.within(10_000, leaving);
  deepEqual(reasons, ["the member left"]);
});

import { equal, ok, rejects } from "node:assert/strict";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import { type CollectionGroup, defineLocks } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

scenario("of the `acquire` calls that give up during an outage, only the last is kept", async (nodes) => {
  const groups: CollectionGroup[] = [];
  for (const name of ["ada", "bob", "cyd"])
    groups.push((await nodes.start(name)).collections.join("shop", { expect: 3 }));
  const [ada] = groups as [CollectionGroup];
  const locks = ada.collection(defineLocks("locks"));
  await Promise.all(groups.map((group) => group.when.online()));
  const leases = internalsOf(ada)?.member.leases;
  nodes.cut(["ada"], ["bob", "cyd"]);
  await nodes.sleep(20_000);
  // The heartbeat knows the shortest lease of all claims that are kept.
  for (let at = 1; at <= 20; at++) await rejects(locks.acquire(`key-${at}`, { timeoutMs: 100, leaseMs: 10_000 + at }));
  equal(leases?.heartbeat.renewed.ms, 10_001);
  await nodes.sleep(15_000);
  equal(leases?.heartbeat.renewed.ms, 10_020);
  nodes.heal();
  await ada.when.online();
  ok(await locks.tryAcquire("key-20"));
});

import { equal, ok, rejects } from "node:assert/strict";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import { type CollectionGroup, defineLocks } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

scenario("an `acquire` that gives up during an outage leaves nothing to release", async (nodes) => {
  const groups: CollectionGroup[] = [];
  for (const name of ["ada", "bob", "cyd"])
    groups.push((await nodes.start(name)).collections.join("shop", { expect: 3 }));
  const [ada] = groups as [CollectionGroup];
  const locks = ada.collection(defineLocks("locks"));
  await Promise.all(groups.map((group) => group.when.online()));
  const leases = internalsOf(ada)?.member.leases;
  nodes.cut(["ada"], ["bob", "cyd"]);
  await nodes.sleep(20_000);
  for (let at = 0; at < 20; at++) await rejects(locks.acquire(`key-${at}`, { timeoutMs: 100 }));
  // This is 0 only if no claim is left.
  ok((leases?.unconfirmedMs ?? 0) > 0);
  await nodes.sleep(15_000);
  equal(leases?.unconfirmedMs, 0);
  nodes.heal();
  await ada.when.online();
  ok(await locks.tryAcquire("key-0"));
});

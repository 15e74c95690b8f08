import { equal, ok, rejects } from "node:assert/strict";
import { type CollectionGroup, defineLocks } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

scenario("an `acquire` that gives up during an outage leaves nothing to release", async (nodes) => {
  const groups: CollectionGroup[] = [];
  for (const name of ["ada", "bob", "cyd"])
    groups.push((await nodes.start(name)).collections.join("shop", { expect: 3 }));
  const [ada, bob] = groups as [CollectionGroup, CollectionGroup];
  const locks = ada.collection(defineLocks("locks"));
  await Promise.all(groups.map((group) => group.when.online()));
  await nodes.sleep(5_000);
  const commandsAfterOutage = async (calls: number): Promise<number> => {
    nodes.cut(["ada"], ["bob", "cyd"]);
    await nodes.sleep(20_000);
    for (let at = 0; at < calls; at++) await rejects(locks.acquire(`key-${at}`, { timeoutMs: 100 }));
    await nodes.sleep(60_000);
    const { position } = bob;
    nodes.heal();
    await ada.when.online();
    await nodes.sleep(15_000);
    return ada.position - position;
  };
  equal(await commandsAfterOutage(20), await commandsAfterOutage(0));
  ok(await locks.tryAcquire("key-0"));
});

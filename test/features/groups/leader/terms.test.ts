import { equal, ok } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Counter, type Counters, scenario } from "../../../support/groups/nodes.ts";

scenario("the term survives a merge into an older group, and that group's restart from a snapshot", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const options = { machine: Counter, expect: 1, maxVoters: 1, tuning: { snapshotEveryEntries: 8 } };
  const startAda = async (): Promise<Counters> => (await nodes.start("ada", { disk })).groups.join("counter", options);
  const ada = await startAda();
  await ada.execute({ add: 1 });
  await nodes.sleep(5_000);
  const network = await nodes.start("bob", { bootstrap: [] });
  const bob = network.groups.join("counter", options);
  await nodes.within(60_000, bob.when.isLeader());
  const { term } = bob;
  ok(term > ada.term);
  // This node knows both addresses, so the two groups meet.
  await nodes.start("cyd");
  await nodes.within(60_000, bob.when.reaches(1));
  ok(ada.term > term);
  for (let count = 0; count < 40; count++) await ada.execute({ add: 1 });
  equal(bob.term, ada.term);

  const before = ada.term;
  await nodes.network("ada").close();
  const again = await startAda();
  await nodes.within(30_000, again.when.online());
  ok(again.term > before);
});

scenario("a group that forms with a 0.2.0 member reports the same terms as that member", async (nodes) => {
  const old = await nodes.join(["old"], { expect: 2 }, { code: { ...THIS_CODE, features: 15 } });
  const groups = [...old, ...(await nodes.join(["ada"], { expect: 2 }))];
  await nodes.within(20_000, Promise.all(groups.map((group) => group.when.online())));
  for (const { term } of groups) ok(term < 10, String(term));
});

scenario("a 0.2.0 observer does not lower the terms of a group that forms next to it", async (nodes) => {
  await nodes.join(["old"], { leadership: "observer" }, { code: { ...THIS_CODE, features: 15 } });
  const [ada] = (await nodes.join(["ada"], { expect: 2 })) as [Counters];
  const [bob] = (await nodes.join(["bob"], { expect: 2 })) as [Counters];
  await nodes.within(20_000, Promise.all([ada.when.online(), bob.when.online()]));
  ok(ada.term > 1e12, String(ada.term));
});

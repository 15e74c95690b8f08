import { deepEqual, equal, ok } from "node:assert/strict";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";

story("the last of three voters recovers the group, and the others rejoin it when they return", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  for (let i = 1; i <= 10; i++) await bob.group.execute({ add: i });
  await sim.until(() => ada.group.position === 10, { withinMs: 20_000 });

  // Two members are gone, and the majority with them. Nothing is acknowledged meanwhile.
  bob.crash();
  cyd.crash();
  await sim.until(() => ada.group.state === "no-quorum", { withinMs: 20_000 });
  await ada.group.recover({ acceptDataLoss: true });
  await sim.until(() => ada.group.isLeader, { withinMs: 20_000 });
  const { position } = await ada.group.execute({ add: 11 });
  ok(position > 11);

  // Bob and cyd were not lost, after all. The new incarnation has all that they hold, so they start over in it, and get votes.
  await bob.restart();
  await sim.until(() => bob.group.position === position, { withinMs: 60_000 });
  await cyd.restart();
  await sim.until(() => cyd.group.position === position, { withinMs: 60_000 });
  await sim.until(() => ada.group.members.filter(({ role }) => role === "voter").length === 3, { withinMs: 60_000 });
  ada.crash();
  await sim.until(() => bob.group.leader !== undefined && bob.group.state === "online", { withinMs: 60_000 });
  equal((await cyd.group.execute({ add: 12 })).result, 78);
  deepEqual((await bob.group.query("value")).result, 78);
});

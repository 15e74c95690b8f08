// Back-to-back strong reads on the leader ask only one follower. What that saves, and what it costs if that one goes silent, in virtual time.
import { ok, rejects } from "node:assert/strict";
import { framesPerCall } from "../../support/groups/frames-per-call.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { leaderAndFollowers, msOf } from "./members.ts";

scenario("back to back, a strong read on the leader averages at most 2.5 frames", async (nodes) => {
  const { leader } = await leaderAndFollowers(nodes);
  nodes.hopUs = 200;
  const frames = await framesPerCall(nodes, () => leader.sync());
  ok(frames >= 2 && frames <= 2.5, `${frames} frames per read`);
});

for (const silent of ["writer", "other"])
  scenario(`strong reads on the leader lose 5 ms once if "${silent}" goes silent`, async (nodes) => {
    const { leader } = await leaderAndFollowers(nodes);
    nodes.hopUs = 200;
    for (let count = 0; count < 500; count++) ok((await msOf(nodes, leader.sync())) < 0.5);
    nodes.deafen([silent], ["leader"]);
    const times: number[] = [];
    for (let count = 0; count < 200; count++) times.push(await msOf(nodes, leader.sync()));
    const slow = times.filter((ms) => ms > 0.5);
    ok(slow.length <= 1 && slow.every((ms) => ms < 6), `${slow}`);
    ok(leader.isLeader);
  });

scenario("a leader that is cut off between two strong reads does not answer the second", async (nodes) => {
  const { leader } = await leaderAndFollowers(nodes);
  nodes.hopUs = 200;
  for (let count = 0; count < 20; count++) await leader.sync();
  nodes.cut(["leader"], ["writer", "other"]);
  await rejects(leader.sync({ timeoutMs: 500 }));
  nodes.heal();
});

import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { scenario } from "../../../support/groups/nodes.ts";
import { Fleet, namesOf } from "../fleet-kit.ts";

for (const [how, gapMs] of [
  ["together", 0],
  ["300 ms apart", 300],
  ["one by one", 3_000],
] as const) {
  scenario(`all five voters of eight members close ${how}, and the other three get the votes`, async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.grow(namesOf(5));
    await fleet.start(["f", "g", "h"]);
    equal(fleet.voters.count, 5);
    ok((await fleet.close(namesOf(5), gapMs)) < 2_500);
    await nodes.sleep(500);
    deepEqual(fleet.voters, { names: ["f", "g", "h"], count: 3 });
    await fleet.roll();
  });
}

scenario("all five voters close together over slow links, and the other three get the votes", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  await fleet.start(["f", "g", "h"]);
  nodes.slownessUs = 250_000;
  await nodes.sleep(2_000);
  await fleet.close(namesOf(5));
  nodes.slownessUs = 0;
  await nodes.sleep(1_000);
  deepEqual(fleet.voters.names, ["f", "g", "h"]);
  await fleet.of("f").execute({ add: 1 });
});

scenario("votes move even if the signal of `close` has aborted", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(namesOf(3));
  await fleet.start(["d"]);
  const network = nodes.network("a");
  fleet.groups.delete("a");
  await network.close({ signal: AbortSignal.abort() }).catch(() => network.closed);
  deepEqual(fleet.voters, { names: ["b", "c", "d"], count: 3 });
});

scenario("dead voters are removed down to the floor, and no further", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  fleet.kill("a", "b");
  await nodes.sleep(40_000);
  deepEqual(fleet.voters, { names: ["c", "d", "e"], count: 3 });
  await fleet.roll();
  fleet.kill("c");
  await nodes.sleep(40_000);
  equal(fleet.voters.count, 3);
});

scenario("a voter that closes while two of five are missing leaves a quorum behind", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  await fleet.start(["f"]);
  fleet.kill("a", "b");
  await nodes.sleep(3_000);
  await fleet.close(["c"]);
  await fleet.of("d").execute({ add: 1 });
  await nodes.sleep(40_000);
  deepEqual(fleet.voters, { names: ["d", "e", "f"], count: 3 });
});

scenario("`expect: 5` keeps five voters, also under a leader that never met them and expects three", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(["a", "b", "c"]);
  await fleet.grow(["d", "e"], { expect: 5 });
  await fleet.close(["d"]);
  fleet.kill("e");
  await fleet.close(["a"]);
  await fleet.join(["a"]);
  await fleet.of("a").when.online();
  await fleet.of("a").transferLeadership(nodes.network("a").peerId);
  await nodes.sleep(40_000);
  equal(fleet.voters.count, 5);
});

scenario("with `expect: 5`, one learner replaces one of two dead voters", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5), { expect: 5 });
  fleet.kill("a", "b");
  await fleet.join(["f"], { expect: 5 });
  await nodes.sleep(40_000);
  deepEqual(fleet.voters, { names: ["c", "d", "e", "f"], count: 5 });
});

for (const [count, expect] of [
  [3, 3],
  [4, 3],
  [5, 3],
  [6, 5],
] as const) {
  scenario(`each step of a rolling restart of ${count} starts with all voters (expect: ${expect})`, async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.grow(namesOf(count), { expect });
    await fleet.roll({ expect });
  });
}

scenario("a new member that gets a closing voter's vote is not ready while another voter is missing", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(namesOf(3));
  await fleet.of("a").transferLeadership(nodes.network("a").peerId);
  fleet.kill("b");
  await fleet.join(["d"]);
  await nodes.sleep(2_000);
  await fleet.close(["c"]);
  await fleet.join(["c"]);
  await nodes.within(40_000, nodes.network("d").when.ready());
  deepEqual(fleet.voters, { names: ["a", "c", "d"], count: 3 });
});

scenario("a close does not wait if no vote can move", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(namesOf(3));
  await fleet.start(["script"]);
  for (const name of namesOf(3)) ok((await fleet.close([name])) < 200, name);
});

scenario(
  "members without a disk get no vote in a group on disk, and are ready while a voter is down",
  async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.start(namesOf(3));
    await fleet.start(["script-1", "script-2"]);
    fleet.kill("c");
    await fleet.start(["script-3"]);
    await nodes.sleep(40_000);
    deepEqual(fleet.voters, { names: ["a", "b"], count: 3 });
  },
);

scenario("the only voter on disk cannot leave its group to a member without one", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(["a"], { expect: 1 });
  await fleet.start(["script-1", "script-2"], { expect: 1 });
  await rejects(fleet.of("a").leave(), { code: "last-voter" });
});

scenario("a group moves from memory to disk one member at a time", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(["script-a", "script-b", "script-c"]);
  for (const name of namesOf(3)) {
    await fleet.close([`script-${name}`]);
    await fleet.start([name]);
    await fleet.of(name).execute({ add: 1 });
  }
  deepEqual(fleet.voters, { names: namesOf(3), count: 3 });
});

scenario("in-memory replicas get votes again after a voter that never leads has recovered the group", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.join(["a"], { expect: 3, leadership: "never" });
  await fleet.start(["script-1", "script-2"]);
  await fleet.of("script-1").execute({ add: 7 });
  fleet.kill("script-1", "script-2");
  await nodes.sleep(5_000);
  await fleet.of("a").recover({ acceptDataLoss: true });
  await fleet.join(["script-3", "script-4"]);
  await nodes.within(40_000, fleet.of("script-3").when.online());
  equal((await fleet.of("script-3").execute({ add: 1 })).result, 8);
});

scenario("learners that have lost power do not hold up those that can take the votes", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  const learners = ["f", "g", "h", "i", "j"];
  await fleet.start(learners);
  learners.sort((a, b) => (nodes.network(a).peerId < nodes.network(b).peerId ? -1 : 1));
  for (const name of learners.splice(0, 2)) {
    fleet.groups.delete(name);
    nodes.kill(name, { silent: true });
  }
  await fleet.close(namesOf(5));
  deepEqual(fleet.voters, { names: learners.sort(), count: 3 });
});

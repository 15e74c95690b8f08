import { equal } from "node:assert/strict";
import { counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { changesIn, Pods, podsOf } from "./pods-kit.ts";

const p = (ordinals: string): string[] => podsOf("p", ordinals);
const NEVER = { expect: 3, formation: "never" } as const;

async function scaledUp(nodes: Nodes, ordinals: string, options?: Parameters<Pods["join"]>[1]): Promise<Pods> {
  const pods = new Pods(nodes);
  await pods.scaleUp(ordinals, options);
  return pods;
}

async function assertReturns(nodes: Nodes, pods: Pods, names = p("012")): Promise<void> {
  await pods.join(names);
  await nodes.sleep(6_000);
  equal(pods.of("p0").state, "online");
  equal(await counted(pods.of("p0"), "strong"), 7);
}

async function assertNoChanges(nodes: Nodes, during: () => Promise<unknown>): Promise<void> {
  const changes = changesIn(nodes);
  await during();
  equal(changesIn(nodes), changes);
}

scenario("the lowest ordinals of nine pods get the votes, so the group survives the loss of a zone", async (nodes) => {
  const pods = await scaledUp(nodes, "638547");
  pods.assertVoters(p("01234"));
  pods.kill(...p("036"));
  equal((await pods.of("p8").execute({ add: 1 })).result, 8);
});

for (const delaysMs of [
  [0, 200, 1_500, 3_000, 2_500],
  [0, 0, 6_000, 6_000],
  [0, 2_000, 4_000, 6_000, 6_000, 6_000, 6_000],
  [0, 0, 3_000, 1_000, 2_000, 6_000, 4_000],
  [6_000, 5_000, 4_000, 3_000, 2_000, 1_000, 0],
]) {
  scenario(`the first pods return from zero after closes at ${delaysMs.join(", ")} ms`, async (nodes) => {
    const pods = await scaledUp(nodes, "3456".slice(0, delaysMs.length - 3));
    await pods.closeAfter(Object.fromEntries(delaysMs.map((delayMs, ordinal) => [`p${ordinal}`, delayMs])));
    await assertReturns(nodes, pods);
  });
}

scenario("a first pod keeps its vote when it closes, and is replaced later until it returns", async (nodes) => {
  const pods = await scaledUp(nodes, "345");
  await pods.close(["p0"]);
  await nodes.within(5_000, pods.start(["p6"]));
  await nodes.sleep(20_000);
  pods.assertVoters(p("1234"), 1);
  await nodes.sleep(15_000);
  pods.assertVoters(p("12345"));
  await pods.start(["p0"]);
  await nodes.sleep(10_000);
  pods.assertVoters(p("01234"));
});

scenario("the first pods return from zero although one of them had been replaced", async (nodes) => {
  const pods = await scaledUp(nodes, "345");
  await pods.close(["p0"]);
  await nodes.sleep(35_000);
  await pods.close(p("12345"));
  await assertReturns(nodes, pods);
});

scenario("the first pods return from zero although they closed in the middle of a swap", async (nodes) => {
  const pods = await scaledUp(nodes, "45");
  await pods.start(["p3"]);
  await nodes.until(() => pods.voters.count === 6);
  await pods.closeAfter({ p0: 0, p1: 0, p2: 0, p3: 6_000, p4: 6_000, p5: 6_000 });
  await assertReturns(nodes, pods);
});

scenario("a later pod's vote moves while two first pods are down", async (nodes) => {
  const pods = await scaledUp(nodes, "345");
  await pods.close(p("01"));
  await pods.close(["p3"]);
  equal((await pods.of("p5").execute({ add: 1 })).result, 8);
  pods.assertVoters(p("245"), 2);
});

scenario("a rolling restart fails no write, and moves no vote of a first pod", async (nodes) => {
  const pods = await scaledUp(nodes, "3456");
  const restart = async (names: readonly string[]): Promise<void> => {
    for (const name of names) {
      await pods.close([name]);
      await pods.of(name === "p6" ? "p0" : "p6").execute({ add: 1 }, { timeoutMs: 1_000 });
      await pods.start([name]);
    }
  };
  await restart(p("6543"));
  await nodes.sleep(10_000);
  await assertNoChanges(nodes, () => restart(p("210")));
  pods.assertVoters(p("01234"));
});

scenario("with one vote, the first pod hands it over, so that its restart is no outage", async (nodes) => {
  const pods = await scaledUp(nodes, "", { expect: 1, maxVoters: 1 });
  pods.assertVoters(["p0"]);
  await pods.close(["p0"]);
  equal((await pods.of("p2").execute({ add: 1 })).result, 8);
});

scenario("a first pod that leaves gives up its vote", async (nodes) => {
  const pods = await scaledUp(nodes, "3");
  await pods.of("p0").leave();
  await pods.close(["p0"]);
  await nodes.sleep(2_000);
  pods.assertVoters(p("123"));
});

scenario("in memory, the lowest ordinals vote too, and give up their votes when they close", async (nodes) => {
  const pods = new Pods(nodes);
  for (const ordinals of ["012", "56", "34"]) await pods.grow(podsOf("script", ordinals));
  await nodes.sleep(10_000);
  pods.assertVoters(podsOf("script", "01234"));
  await pods.close(podsOf("script", "012"));
  equal((await pods.of("script6").execute({ add: 1 })).result, 1);
  equal(pods.voters.names.length, pods.voters.count);
});

for (const [kind, options] of [
  ["the same ordinals", { expect: 3 }],
  ["`never`", NEVER],
  ["no `formation`", { expect: 3, formation: "allowed" }],
] as const) {
  for (const [order, gapMs] of [
    ["01234", 0],
    ["01234", 2_000],
    ["43210", 700],
  ] as const) {
    scenario(`all votes move to a StatefulSet with ${kind}, as ${order} close ${gapMs} ms apart`, async (nodes) => {
      const [pods, green] = [await scaledUp(nodes, "34"), podsOf("g", "012")];
      for (const name of green) await pods.start([name], options);
      await nodes.sleep(10_000);
      pods.assertVoters(options === NEVER ? p("01234") : [...p("012"), "g0", "g1"]);
      await pods.of("p0").transferLeadership(nodes.network("p1").peerId);
      await assertNoChanges(nodes, () => nodes.sleep(10_000));
      await pods.close(p(order), gapMs);
      await nodes.sleep(1_000);
      pods.assertVoters(green);
      equal((await pods.of("g2").execute({ add: 1 })).result, 8);
    });
  }
}

scenario(
  "a pod of the new StatefulSet that is down keeps its vote while the old one is scaled to zero",
  async (nodes) => {
    const pods = await scaledUp(nodes, "");
    await pods.grow(podsOf("g", "012"));
    await pods.close(p("21"), 3_000);
    await pods.close(["p0", "g2"]);
    await pods.start(["g2"]);
    pods.assertVoters(podsOf("g", "012"));
  },
);

scenario("a member with `never` stands in for one first pod, and no later pod takes that vote", async (nodes) => {
  const pods = await scaledUp(nodes, "3456");
  await pods.grow(["extra"], NEVER);
  await pods.close(["p0"]);
  await nodes.sleep(10_000);
  pods.assertVoters([...p("1234"), "extra"]);
  await pods.close(["p1"]);
  await nodes.sleep(5_000);
  pods.assertVoters([...p("234"), "extra"], 1);
  await pods.start(p("01"));
  await nodes.sleep(10_000);
  pods.assertVoters(p("01234"));
});

scenario("members in memory and observers do not stand in for a first pod on disk", async (nodes) => {
  const pods = await scaledUp(nodes, "3");
  await pods.grow(["script"], NEVER);
  await pods.join(["watcher"], { formation: "never", leadership: "observer" });
  await assertNoChanges(nodes, () => pods.close(["p0"]).then(() => nodes.sleep(5_000)));
  equal(pods.of("p1").state, "online");
});

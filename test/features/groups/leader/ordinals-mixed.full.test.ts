// The rules of ordinals.test.ts next to 0.5.0 members, which ignore ordinals. It needs the git history.
import { equal } from "node:assert/strict";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { changesIn, Pods, podsOf } from "./pods-kit.ts";

const { createNode: create } = await releaseOf("0.5.0");
const p = (ordinals: string): string[] => podsOf("p", ordinals);

/** @param old - the pods that run 0.5.0 when they next start */
function mixedPods(nodes: Nodes, old: ReadonlySet<string>): Pods {
  const pods = new Pods(nodes);
  pods.boot = (name) =>
    nodes.start(name, { nodeName: name, disk: pods.diskOf(name), ...(old.has(name) && { create }) });
  return pods;
}

for (const name of ["p1", "p4"]) {
  scenario(
    `the join order decides under any leader while ${name} runs 0.5.0, and ordinals afterwards`,
    async (nodes) => {
      const old = new Set([name]);
      const pods = mixedPods(nodes, old);
      const restart = async (): Promise<void> => {
        await pods.close([name]);
        await pods.start([name]);
        await nodes.sleep(15_000);
      };
      await pods.scaleUp("6543");
      pods.assertVoters(p("01256"));
      const changes = changesIn(nodes);
      for (const leader of p("012")) {
        await pods.of("p0").transferLeadership(nodes.network(leader).peerId);
        await nodes.sleep(5_000);
      }
      equal(changesIn(nodes), changes);
      old.clear();
      await restart();
      pods.assertVoters(p("01234"));
      old.add(name);
      await restart();
      pods.assertVoters(p("01256"));
      equal(await counted(pods.of(name), "strong"), 7);
    },
  );
}

scenario("a first pod hands over its vote while a learner runs 0.5.0", async (nodes) => {
  const pods = mixedPods(nodes, new Set(["p3"]));
  await pods.scaleUp("3");
  await pods.close(["p0"]);
  await nodes.sleep(1_000);
  pods.assertVoters(p("123"));
});

scenario("a first pod hands over its vote while a voter that last ran 0.5.0 is down", async (nodes) => {
  const pods = mixedPods(nodes, new Set(["p1"]));
  await pods.scaleUp("3");
  await pods.of("p0").transferLeadership(nodes.network("p2").peerId);
  pods.kill("p1");
  await nodes.sleep(3_000);
  await pods.close(["p0"]);
  await nodes.sleep(1_000);
  pods.assertVoters(p("23"), 1);
});

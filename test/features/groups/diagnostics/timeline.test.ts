import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { OnlineTracker } from "../../../../src/groups/raft-node/online-tracker.ts";
import { defineMachine } from "../../../../src/index.ts";
import { runScenario, type Scenario } from "../../../../src/sim/simulate.ts";

const Empty = defineMachine("empty", { state: () => ({}), commands: {} });

const cutOff: Scenario = async (sim) => {
  const { ada, bob, cyd } = await sim.group(Empty, ["ada", "bob", "cyd"]);
  sim.cut(ada, [bob, cyd]);
  await sim.sleep(3_000);
};

// Each look can start or end the grace period of a member that is behind. Only a rare seed would show that in its trace.
test("a timeline never looks at whether a member is online", async (t) => {
  const looks = t.mock.getter(OnlineTracker.prototype, "isOnline").mock;
  const countLooks = async (keepTimeline: boolean) => {
    looks.resetCalls();
    await runScenario(cutOff, 1, {}, { keepTimeline });
    return looks.callCount();
  };
  const usual = await countLooks(false);
  ok(usual > 0);
  equal(await countLooks(true), usual);
});

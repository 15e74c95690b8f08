import { equal, ok } from "node:assert/strict";
import { defineMap } from "../../../src/collections/index.ts";
import { MosaikError } from "../../../src/env/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { leaderAndFollowers, three } from "./members.ts";

const Counts = defineMap<string, number>("counts");
const CALLERS = 12;
const ROUND_MS = 10_000;
/** As between continents: three commands a second, one after the other. */
const SLOWNESS_US = 100_000;

scenario("some calls keep succeeding when a key is too contended for all to meet their deadlines", async (nodes) => {
  const groups = await three(nodes);
  nodes.slownessUs = SLOWNESS_US;
  let done = 0;
  let isOver = false;
  const call = async (number: number): Promise<void> => {
    const group = groups[number % groups.length] as (typeof groups)[0];
    const counts = group.collection(Counts);
    while (!isOver) {
      try {
        await counts.update("all", (count = 0) => count + 1, { timeoutMs: 3_000 });
        done++;
      } catch (error) {
        if (!MosaikError.is(error, "overloaded", "outcome-unknown")) throw error;
      }
    }
  };
  const callers = Promise.all(Array.from({ length: CALLERS }, (_, number) => call(number)));
  // The first round starts with an empty queue. In later rounds, calls that gave up must not block others.
  for (let round = 0; round < 3; round++) {
    const before = done;
    await nodes.sleep(ROUND_MS);
    ok(done - before >= 5, `${done - before} calls succeeded in round ${round}`);
  }
  isOver = true;
  await callers;
});

scenario("where there is time for all calls that want a key, each succeeds", async (nodes) => {
  const groups = await three(nodes);
  nodes.slownessUs = SLOWNESS_US;
  const callers = Array.from({ length: 6 }, async (_, number) => {
    const counts = (groups[number % groups.length] as (typeof groups)[0]).collection(Counts);
    // The first round begins without a line, which takes longer.
    for (let call = 0; call < 10; call++) {
      await counts.update("all", (count = 0) => count + 1, { timeoutMs: call === 0 ? 10_000 : 3_000 });
    }
  });
  await Promise.all(callers);
  await groups[0].sync();
  equal(groups[0].collection(Counts).get("all"), 60);
});

scenario("a steady flow of increments takes one command each again once the contention has ended", async (nodes) => {
  const { leader, writer, other } = await leaderAndFollowers(nodes);
  nodes.slownessUs = 2_000;
  const increments: Promise<unknown>[] = [];
  // The calls do not wait for each other, so new ones arrive while earlier ones are in the group's line.
  const flow = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++) {
      increments.push((at % 2 === 0 ? writer : other).collection(Counts).increment("all"));
      await nodes.sleep(1);
    }
  };
  const updates = [leader, writer, other].flatMap((group) =>
    [1, 2, 3].map(() => nodes.sleep(10).then(() => group.collection(Counts).update("all", (count = 0) => count + 1))),
  );
  await flow(300);
  const before = leader.position;
  await flow(100);
  const commands = leader.position - before;
  await Promise.all([...updates, ...increments]);
  // A few commands are in flight at either end.
  ok(commands <= 110, `100 increments took ${commands} commands`);
  await leader.sync();
  equal(leader.collection(Counts).get("all"), increments.length + updates.length);
});

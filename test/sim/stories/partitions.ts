import { equal, notEqual, ok, rejects } from "node:assert/strict";
import { RunViolation } from "../invariants/index.ts";
import { inspectGroup } from "./busy-nodes.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";

story("a leader without a majority steps down, and its write rejects with `outcome-unknown`", async (sim) => {
  // Three members have a counter, and ada leads.
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  await ada.group.execute({ add: 100 });

  // Ada is cut off. She takes a command, misses her majority, steps down, and promises nothing.
  sim.cut(ada, [bob, cyd]);
  await rejects(ada.group.execute({ add: 1 }, { timeoutMs: 3_000 }), { code: "outcome-unknown" });
  equal(ada.group.isLeader, false);

  // The other two go on.
  await sim.elect(cyd);
  equal((await cyd.group.execute({ add: 10 })).result, 110);

  // The cut heals, and one history is left. Ada's command is in it once, after those of the others, or not at all.
  sim.heal();
  const values = () => Promise.all([ada, bob, cyd].map(({ group }) => group.query("history", { consistency: "weak" })));
  await sim.until(async () => new Set((await values()).map(({ position }) => position)).size === 1, {
    withinMs: 20_000,
  });
  await sim.sleep(5_000);
  const histories = (await values()).map(({ result }) => result.join(" "));
  equal(new Set(histories).size, 1);
  ok(["100 10", "100 10 1"].includes(histories[0] as string), histories[0]);
});

story("a strong read at a partitioned former leader sees the new leader's write", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  await ada.group.execute({ add: 1 });

  // Ada is cut off, and reads while she still believes that she leads.
  sim.cut(ada, [bob, cyd]);
  const read = ada.group.query("value", { timeoutMs: 15_000 });
  read.catch(() => {});
  await sim.elect(bob);
  await bob.group.execute({ add: 1 });

  // One read began after that write, and one before. Each result comes with its position, so the history checker can compare it.
  const late = ada.group.query("value", { timeoutMs: 15_000 });
  late.catch(() => {});
  await sim.sleep(3_000);
  sim.heal();
  equal((await late).result, 2);
  await read.catch(() => {});
});

story("a hibernating leader that is cut off ends its work before the next leader begins", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  const works: AbortSignal[] = [];
  const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    works.push(signal);
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  };
  for (const { group } of [ada, bob, cyd]) group.whileLeader(work).catch(() => {});
  await sim.until(() => inspectGroup(ada, "counter")?.isHibernating === true, { withinMs: 20_000 });

  // No call wakes ada, so only the silence of the others can.
  sim.cut(ada, [bob, cyd]);
  await sim.until(() => works.length === 2, { withinMs: 20_000 });
  if (works[0]?.aborted !== true) throw new RunViolation("one-lease", "ada still works, and so does the next leader");
});

story("a leader that can send but not receive is replaced within four terms", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  const before = ada.group.term;

  // Ada's heartbeats arrive, but the answers do not.
  sim.cut([bob, cyd], ada, { oneWay: true });
  await sim.until(() => [bob, cyd].some(({ group }) => group.isLeader), { withinMs: 20_000 });
  await bob.group.execute({ add: 5 });
  sim.heal();
  await sim.until(() => [ada, bob, cyd].every(({ group }) => group.state === "online"), { withinMs: 20_000 });
  equal((await ada.group.query("value")).result, 5);
  ok(ada.group.term - before <= 4, `terms went from ${before} to ${ada.group.term}`);
});

story("if the leader cannot reach a voter, leadership moves to a member that reaches both", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  sim.cut(ada, cyd);
  await cyd.group.execute({ add: 1 });
  equal(bob.group.isLeader, true);
  // Cyd follows bob now, and no member has a reason to change that.
  const before = bob.group.term;
  for (let i = 0; i < 5; i++) await ada.group.execute({ add: 1 });
  await sim.sleep(20_000);
  equal(bob.group.term, before);
  sim.heal();
  await sim.until(() => [ada, bob, cyd].every(({ group }) => group.position === 6), { withinMs: 10_000 });
});

story("a paused leader is replaced, and its pending write is applied at most once", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  await ada.group.execute({ add: 1 });
  const pending = ada.group.execute({ add: 2 });
  pending.catch(() => {});
  ada.pause();
  await sim.until(() => [bob, cyd].some(({ group }) => group.isLeader), { withinMs: 20_000 });
  await cyd.group.execute({ add: 4 });
  ada.resume();
  await sim.until(() => ada.group.state === "online", { withinMs: 20_000 });
  notEqual(ada.group.term, 0);
  await pending.catch(() => {});
  const { result } = await ada.group.query("history");
  equal(new Set(result).size, result.length, "nothing is twice in the history");
});

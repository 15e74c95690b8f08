import { equal, ok, rejects } from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { defineMap } from "../collections/index.ts";
import { defineMachine } from "../groups/index.ts";
import { runScenario, type Scenario, simulate } from "./simulate.ts";

type TraceEvent = { name: string; ph: string; tid: number; ts: number; dur?: number; args: { name?: string } };

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter) => ++counter.value },
  queries: { value: (counter) => counter.value },
});

const failing: Scenario = async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(ada);
  await Promise.all([ada.group.execute("add"), bob.group.execute("add"), bob.group.query("value")]);
  const stock = cyd.network.collections.join("shop", { expect: 1 }).collection(defineMap<string, number>("stock"));
  for (const count of [1, 2]) await stock.set("tea", count);
  sim.cut(ada, [bob, cyd]);
  void ada.group.execute("add");
  await ada.group.execute("add", { timeoutMs: 100 }).catch(() => {});
  ada.crash();
  await sim.sleep(500);
  throw new Error("boom");
};

test("`traceEvents` writes the roles, faults and calls of the seed that failed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-timeline-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "new", "run.json");
  await rejects(simulate(failing, { traceEvents: path }), /boom.*timeline: .*run\.json$/s);
  const events: TraceEvent[] = JSON.parse(readFileSync(path, "utf8")).traceEvents;
  const tracks = new Map(events.filter(({ name }) => name === "thread_name").map(({ tid, args }) => [tid, args.name]));
  const find = (start: string): TraceEvent => {
    const event = events.findLast(({ tid, name }) => `${tracks.get(tid)}: ${name}`.startsWith(start));
    ok(event, start);
    return event;
  };
  find("bob: role in counter: follower");
  find("bob: calls: strong read");
  find("ada: calls: add (outcome-unknown)");
  find("ada: faults: cut to bob, cyd");
  find("sim: events: violation: Error: boom");
  equal(find("cyd: calls: write").name, "write");
  const down = find("ada: faults: down");
  equal(down.dur, 500_000);
  for (const { ts, dur = 0 } of [find("ada: role in counter: leader"), find("ada: calls: add (unfinished)")])
    equal(ts + dur, down.ts);
  const freeUs = new Map<number, number>();
  for (const { tid, ts, dur = 0, name } of events) {
    ok(ts >= (freeUs.get(tid) ?? 0), `${name} overlaps`);
    freeUs.set(tid, ts + dur);
  }

  await simulate(async (sim) => void (await sim.node("dan")), { seeds: 2, traceEvents: path });
  ok(readFileSync(path, "utf8").includes("dan: events"));
  await rejects(
    simulate(() => Promise.reject(new Error("boom")), { traceEvents: folder }),
    /boom.*not written/s,
  );
  await rejects(simulate(failing, { traceEvents: true as never }), { code: "bad-option" });
});

test("recording a timeline does not change the run", async () => {
  const hashOf = async (keepTimeline: boolean) =>
    (await runScenario(failing, 1, {}, { keepTimeline })).report.traceHash;
  equal(await hashOf(true), await hashOf(false));
});

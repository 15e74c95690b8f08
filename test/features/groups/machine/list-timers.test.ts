import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import { realEnv } from "../../../../src/env/index.ts";
import { selectSoonest } from "../../../../src/groups/api/list-timers.ts";
import type { TimerList } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { alarms } from "../timers-kit.ts";

const idsOf = ({ timers }: TimerList): string[] => timers.map(({ id }) => id);

scenario("each member lists and counts the timers, including one that the leader skips", async (nodes) => {
  const join = async (name: string) => (await nodes.start(name)).groups.join("shop", { machine: alarms(), expect: 3 });
  const groups = [await join("ada"), await join("bob"), await join("cyd")] as const;
  const delays = { "a/late": 900_000, "b/soon": 600_000, "a/gone": 700_000, bug: 100, fired: 100 };
  for (const set of Object.entries(delays)) await groups[0].execute({ set });
  await nodes.sleep(20_000);
  for (const [at, group] of groups.entries()) {
    const { position } = await groups[0].execute({ cancel: "a/gone" });
    const list = await group.listTimers(at === 1 ? { consistency: { atLeast: position } } : {});
    deepEqual([idsOf(list), list.count, list.position, group.timers], [["bug", "b/soon", "a/late"], 3, position, 3]);
    deepEqual(
      list.timers.map(({ atMs }) => atMs < list.timeMs),
      [true, false, false],
    );
  }
  const cut = await groups[0].listTimers({ limit: 1 });
  deepEqual([idsOf(cut), cut.count], [["bug"], 3]);
  const some = await groups[0].listTimers({ prefix: "a/" });
  deepEqual([idsOf(some), some.count], [["a/late"], 1]);
});

scenario("a list of timers has every acknowledged write, even on a follower", async (nodes) => {
  const join = async (name: string) => (await nodes.start(name)).groups.join("shop", { machine: alarms(), expect: 3 });
  const groups = [await join("ada"), await join("bob"), await join("cyd")];
  let count = 0;
  for (const writer of groups)
    for (const reader of groups) {
      await writer.execute({ set: [`t${++count}`, 600_000] });
      equal((await reader.listTimers()).count, count);
    }
});

scenario("`listTimers` validates its options, and is empty without `onTimer`", async (nodes) => {
  const group = (await nodes.start("ada")).groups.join("shop", { machine: alarms({ version: 1 }), expect: 1 });
  const { count, timers } = await group.listTimers();
  deepEqual([count, timers, group.timers], [0, [], undefined]);
  for (const options of [{ limit: 0 }, { limit: 1_001 }, { prefix: 7 }, { consistency: "fresh" }])
    await rejects(group.listTimers(options as never), { code: "bad-option" });
  await rejects(group.listTimers({ consistency: { atLeast: 99 }, timeoutMs: 100 }), { code: "group-offline" });
  await group.close();
  await rejects(group.listTimers(), { code: "closed" });
});

it("a scan of 100,000 timers reads only a slice in each tick, and keeps the order of equal times", async () => {
  const plain = Array.from({ length: 100_000 }, (_, at) => ({ id: `t${at}`, atMs: (at * 7_919) % 300, position: at }));
  const ticks = [new Set<number>()];
  const all = plain.map(({ id, atMs, position }) => ({
    atMs,
    position,
    get id() {
      ticks.at(-1)?.add(position);
      return id;
    },
  }));
  const after = (ms: number, run: () => void) => {
    ticks.push(new Set());
    return realEnv().after(ms, run);
  };
  const listed = await selectSoonest(
    all,
    { after },
    { prefix: "t", limit: 1_000, signal: new AbortController().signal },
  );
  const sorted = plain.toSorted((a, b) => a.atMs - b.atMs).map(({ id, atMs }) => ({ id, atMs }));
  deepEqual(listed, { count: 100_000, timers: sorted.slice(0, 1_000) });
  ok(Math.max(...ticks.map(({ size }) => size)) <= 5_100);
});

// A node watches its own heap and its own clock.
import { deepEqual, match } from "node:assert/strict";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const SEEDS = [1];
const MIB = 2 ** 20;

function codesOf(nodes: Nodes, name: string): string[] {
  const { problems } = nodes.network(name).status();
  return problems.map(({ code }) => code).filter((code) => code !== "no-bootstrap");
}

scenario(
  "a heap is reported once later collections confirm that it is short, until well below that mark",
  async (nodes) => {
    const heap = { usedBytes: 0, limitBytes: 100 * MIB, collections: 0 };
    Object.assign(nodes.world.env("ada"), { watchHeap: () => () => heap });
    await nodes.start("ada");
    const collect = async (usedMib: number, thenMs: number): Promise<void> => {
      Object.assign(heap, { usedBytes: usedMib * MIB, collections: heap.collections + 1 });
      await nodes.sleep(thenMs);
    };
    await collect(95, 60_000);
    deepEqual(codesOf(nodes, "ada"), [], "what one collection kept may be garbage by now");
    await collect(20, 2_000);
    await collect(80, 2_000);
    await collect(80, 6_000);
    deepEqual(codesOf(nodes, "ada"), [], "a brief peak");
    await collect(81, 0);
    await expectProblem(nodes, "ada", "heap-full", /uses 81 of its 100 MiB of heap .*`--max-old-space-size`/);
    match(nodes.network("ada").metrics(), /^mosaik_heap_used_bytes\S* 84934656$/m);
    match(nodes.network("ada").metrics(), /^mosaik_heap_limit_bytes\S* 104857600$/m);
    await collect(65, 2_000);
    deepEqual(codesOf(nodes, "ada"), ["heap-full"]);
    await collect(59, 0);
    await expectResolved(nodes, "ada", "heap-full");
  },
  SEEDS,
);

for (const [byMs, text] of [
  [3_600_000, /jumped 3600 s forward/],
  [-3_600_000, /jumped 3600 s back/],
] as const) {
  scenario(
    `a clock that jumps by ${byMs} ms is reported within seconds, and for as long as it is wrong`,
    async (nodes) => {
      await nodes.start("ada");
      await nodes.start("bob");
      await nodes.sleep(5_000);
      nodes.world.node("bob").jumpWallClock(byMs);
      await nodes.within(2_000, expectProblem(nodes, "bob", "clock-jumped", text), "the report");
      deepEqual(codesOf(nodes, "ada"), []);
      await nodes.sleep(400_000);
      match(codesOf(nodes, "bob").join(), /clock-jumped/);
      nodes.world.node("bob").jumpWallClock(-byMs);
      await nodes.sleep(2_000);
      await expectResolved(nodes, "bob", "clock-jumped", 2_000);
    },
    SEEDS,
  );
}

scenario(
  "a jump that no peer contradicts is reported for five minutes",
  async (nodes) => {
    await nodes.start("ada");
    nodes.world.node("ada").jumpWallClock(60_000);
    await nodes.sleep(290_000);
    deepEqual(codesOf(nodes, "ada"), ["clock-jumped"]);
    await expectResolved(nodes, "ada", "clock-jumped");
  },
  SEEDS,
);

scenario(
  "a stopped process, a sleeping host and a small correction are no jumps",
  async (nodes) => {
    let suspendedMs = 5_000;
    Object.assign(nodes.world.env("ada"), { suspendedMs: () => suspendedMs });
    await nodes.start("ada");
    const host = nodes.world.node("ada");
    host.pause();
    await nodes.sleep(120_000);
    host.resume();
    await nodes.sleep(2_000);
    deepEqual(codesOf(nodes, "ada"), []);
    suspendedMs += 3_600_000;
    host.jumpWallClock(3_600_000);
    await nodes.sleep(2_000);
    deepEqual(codesOf(nodes, "ada"), []);
    host.jumpWallClock(-3_000);
    await nodes.sleep(2_000);
    deepEqual(codesOf(nodes, "ada"), []);
  },
  SEEDS,
);

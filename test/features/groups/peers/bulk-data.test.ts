// Bursts of megabytes between voters on slow links.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, defineLocks, defineMap, defineQueue } from "../../../../src/index.ts";
import { simulate } from "../../../support/simulate.ts";

type Sim = Parameters<Parameters<typeof simulate>[0]>[0];

const Blobs = defineMap<number, Uint8Array>("blobs");
const ONCE = { seeds: 1 };

/** Three voters, of which ada leads and has a lease. `starts` counts the starts of its `whileLeader` job. */
async function voters(sim: Sim, link: { delayMs: number; mbitPerSecond: number }) {
  const { ada, bob, cyd } = await sim.app(["ada", "bob", "cyd"], async (network) => {
    const group = network.collections.join("shop");
    await group.when.online();
    return group;
  });
  const leader = await ada.run((group) => group);
  await leader.transferLeadership(ada.network.peerId);
  sim.link(ada, [bob, cyd], link);
  sim.link(bob, cyd, link);
  const job = { starts: 0 };
  const untilAborted = ({ signal }: { signal: AbortSignal }): Promise<void> => {
    job.starts++;
    return new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
  };
  leader.whileLeader(untilAborted).catch(() => undefined);
  await sim.sleep(2_000);
  const { term } = leader;

  const sentBy = (node: typeof ada): number =>
    Number(/^mosaik_network_sent_bytes_total\S* (\S+)/m.exec(node.network.metrics())?.[1]);
  /** Returns the share of the link's speed that the writes reached, and the bytes that the node sent for each byte. */
  const write = async (node: typeof ada, count: number, bytes: number): Promise<{ speed: number; copies: number }> => {
    const blobs = await node.run((group) => group.collection(Blobs));
    const [startMs, before] = [node.network.clock.nowMs(), sentBy(node)];
    const options = { timeoutMs: 60_000 };
    await Promise.all(Array.from({ length: count }, (_, key) => blobs.set(key, new Uint8Array(bytes), options)));
    const speed = (count * bytes) / 125 / (node.network.clock.nowMs() - startMs) / link.mbitPerSecond;
    await sim.sleep(2_000);
    return { speed, copies: (sentBy(node) - before) / (count * bytes) };
  };
  const checkLeaseHeld = (): void => deepEqual({ ...job, term: leader.term }, { starts: 1, term });
  return { ada, bob, cyd, write, checkLeaseHeld };
}

for (const delayMs of [35, 125]) {
  test(`a leader's burst keeps its lease, fills the link and crosses it once, ${2 * delayMs} ms away`, async () => {
    await simulate(async (sim) => {
      const { ada, write, checkLeaseHeld } = await voters(sim, { delayMs, mbitPerSecond: 20 });
      const { speed, copies } = await write(ada, 500, 10_000);
      checkLeaseHeld();
      ok(copies < 2 * 1.05, `${copies} copies for two followers`);
      ok(speed > 0.65, `${speed} of the link's speed`);
    }, ONCE);
  });
}

test("a follower's burst crosses the link once, and does not hold up the replies that the leader needs", async () => {
  await simulate(async (sim) => {
    const { ada, bob, cyd, write, checkLeaseHeld } = await voters(sim, { delayMs: 75, mbitPerSecond: 20 });
    sim.link(bob, ada, { delayMs: 75, mbitPerSecond: 4, oneWay: true });
    sim.cut(cyd, [ada, bob]);
    const { copies } = await write(bob, 300, 10_000);
    checkLeaseHeld();
    ok(copies < 1.1, `${copies} copies`);
  }, ONCE);
});

test("the leader sends a follower's entries back while the rest of its burst is still arriving", async () => {
  await simulate(async (sim) => {
    const { bob, write, checkLeaseHeld } = await voters(sim, { delayMs: 35, mbitPerSecond: 20 });
    const { speed } = await write(bob, 500, 10_000);
    checkLeaseHeld();
    ok(speed > 0.65, `${speed} of the link's speed`);
  }, ONCE);
});

test("a single command that takes four seconds to cross the link ends no lease, and crosses it once", async () => {
  await simulate(async (sim) => {
    const { ada, bob, cyd, write, checkLeaseHeld } = await voters(sim, { delayMs: 35, mbitPerSecond: 2 });
    sim.cut(cyd, [ada, bob]);
    const { copies } = await write(bob, 1, 1_000_000);
    checkLeaseHeld();
    ok(copies < 1.1, `${copies} copies`);
  }, ONCE);
});

for (const writer of ["ada", "bob"] as const) {
  test(`a burst of ${writer === "ada" ? "the leader" : "a follower"} that takes twenty seconds ends no lock`, async () => {
    await simulate(async (sim) => {
      const { write, ...nodes } = await voters(sim, { delayMs: 75, mbitPerSecond: 2 });
      const acquire =
        ({ network }: typeof nodes.ada) =>
        (group: CollectionGroup) =>
          group.collection(defineLocks("tills")).acquire(network.peerId);
      const leases = await Promise.all([nodes.ada, nodes.bob, nodes.cyd].map((node) => node.run(acquire(node))));
      const { speed } = await write(nodes[writer], 500, 10_000);
      deepEqual(
        leases.map(({ isHeld }) => isHeld),
        [true, true, true],
      );
      ok(speed > 0.6, `${speed} of the link's speed`);
    }, ONCE);
  });
}

test("an observer's job that imports for sixteen seconds runs once", async () => {
  await simulate(async (sim) => {
    const { branch, ...head } = await sim.app(["ada", "bob", "cyd", "branch"], async (network, name) => {
      const group = network.collections.join("shop", name === "branch" ? { leadership: "observer" } : { expect: 3 });
      await group.when.online();
      return group;
    });
    sim.link(branch, Object.values(head), { delayMs: 75, mbitPerSecond: 5 });
    const Imports = defineQueue<number, number>("imports");
    let starts = 0;
    await branch.run(async (group) => {
      const store = (_: unknown, key: number) =>
        group.collection(Blobs).set(key, new Uint8Array(10_000), { timeoutMs: 60_000 });
      const importAll = async (): Promise<number> => {
        starts++;
        return (await Promise.all(Array.from({ length: 1_000 }, store))).length;
      };
      group.collection(Imports).work(importAll, { leaseMs: 10_000 });
    });
    const stored = await head.ada.run((group) => group.collection(Imports).run(0, { timeoutMs: 60_000 }));
    deepEqual({ stored, starts }, { stored: 1_000, starts: 1 });
  }, ONCE);
});

test("a leader whose links fail in the middle of a burst steps down", async () => {
  await simulate(async (sim) => {
    const { ada, bob, cyd, write } = await voters(sim, { delayMs: 35, mbitPerSecond: 4 });
    const writing = write(ada, 200, 10_000);
    const leader = await ada.run((group) => group);
    await sim.sleep(1_500);
    equal(leader.isLeader, true);
    sim.cut(ada, [bob, cyd]);
    await sim.sleep(1_200);
    equal(leader.isLeader, false);
    sim.heal();
    await writing;
  }, ONCE);
});

test("bursts in eight other groups do not end a leader's lease", async () => {
  await simulate(
    async (sim) => {
      const { ada, bob, cyd, checkLeaseHeld } = await voters(sim, { delayMs: 75, mbitPerSecond: 5 });
      const join = ({ network }: typeof ada, leadership: "normal" | "never") =>
        Array.from({ length: 8 }, (_, number) => network.collections.join(`import-${number}`, { leadership }));
      const groups = join(ada, "normal");
      for (const node of [bob, cyd]) join(node, "never");
      await sim.sleep(15_000);
      const keys = Array.from({ length: 10 }, (_, key) => key);
      const options = { timeoutMs: 60_000 };
      await Promise.all(
        groups.flatMap((group) => keys.map((key) => group.collection(Blobs).set(key, new Uint8Array(50_000), options))),
      );
      await sim.sleep(2_000);
      checkLeaseHeld();
    },
    { seeds: 4 },
  );
});

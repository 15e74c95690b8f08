// Members hold locks while they write more than the leader's links deliver. All times are virtual.
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, defineLocks, defineMap } from "../../../../src/index.ts";
import type { Sim, SimNode } from "../../../../src/sim/simulate.ts";
import { simulate } from "../../../support/simulate.ts";

const ONCE = { seeds: 1 };
const Blobs = defineMap<number, Uint8Array>("blobs");
const Locks = defineLocks<number>("locks");
const VALUE = new Uint8Array(50_000);
const SLOW = { delayMs: 10, mbitPerSecond: 2 };

/** Starts voters that each hold a lock, whose renewal is almost due. The first one leads. */
async function startHolders(sim: Sim, count: number, link: Parameters<Sim["link"]>[2]) {
  const nodes: SimNode[] = [];
  for (let at = 0; at < count; at++) nodes.push(await sim.node(`member-${at}`));
  const setLinks = (speed: typeof link): void => {
    for (const [at, node] of nodes.entries()) if (at > 0) sim.link(node, nodes.slice(0, at), speed);
  };
  setLinks(link);
  const groups = nodes.map(({ network }, at) =>
    network.collections.join("shop", { expect: count, leadership: at === 0 ? "normal" : "never" }),
  );
  const leases = await Promise.all(groups.map((group, at) => group.collection(Locks).acquire(at)));
  await sim.sleep(4_500);
  return { groups, setLinks, lost: () => leases.flatMap((lease, at) => (lease.isHeld ? [] : [at])) };
}

/** Keeps this many writes of each member in flight while `during` runs. Returns the bytes that were written. */
async function whileWriting(groups: readonly CollectionGroup[], count: number, during: () => Promise<void>) {
  const over = new AbortController();
  let bytes = 0;
  const write = async (group: CollectionGroup, key: number): Promise<void> => {
    for (;;) {
      await group.collection(Blobs).set(key, VALUE, { timeoutMs: 300_000, signal: over.signal });
      bytes += VALUE.length;
    }
  };
  const writers = Promise.allSettled(
    groups.flatMap((group) => Array.from({ length: count }, (_, key) => write(group, key))),
  );
  await during();
  over.abort();
  await writers;
  return bytes;
}

for (const count of [3, 5]) {
  test(`${count} members that all overload a slow link keep their locks, and keep the link full`, () =>
    simulate(async (sim) => {
      const { groups, lost } = await startHolders(sim, count, SLOW);
      const bytes = await whileWriting(groups, 64, () => sim.sleep(30_000));
      deepEqual(lost(), []);
      ok(bytes >= 0.8 * 30 * 250_000, `wrote ${bytes} bytes`);
    }, ONCE));
}

test("an import with a megabyte in flight ends no lock when its link turns slow", () =>
  simulate(async (sim) => {
    const { groups, setLinks, lost } = await startHolders(sim, 3, { delayMs: 1, mbitPerSecond: 100 });
    await whileWriting(groups.slice(0, 1), 20, async () => {
      await sim.sleep(400);
      setLinks(SLOW);
      await sim.sleep(16_000);
    });
    deepEqual(lost(), []);
  }, ONCE));

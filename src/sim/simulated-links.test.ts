import { ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { defineService } from "../services/index.ts";
import { type Sim, type SimLinkOptions, type SimNode, simulate } from "./simulate.ts";

const SERVICES = ["first", "second"].map((name) => defineService<Uint8Array, number>(name));
const MEGABYTE = new Uint8Array(1_000_000);
const EMPTY = new Uint8Array();

type Call = (bytes: Uint8Array) => Promise<number>;

/**
 * Returns a call for each service, and so for each of two connections. A call resolves to its duration in milliseconds.
 */
async function connect(client: SimNode, server: SimNode): Promise<[Call, Call]> {
  const { network } = client;
  const calls = SERVICES.map((service): Call => {
    const connection = network.services.connect(service);
    return async (bytes) => {
      const startMs = network.clock.nowMs();
      await connection.call(bytes, { to: server.network.peerId, timeoutMs: 30_000 });
      return network.clock.nowMs() - startMs;
    };
  });
  for (const call of calls) await call(EMPTY);
  return calls as [Call, Call];
}

async function start(sim: Sim, name: string): Promise<SimNode> {
  const node = await sim.node(name);
  for (const service of SERVICES) node.network.services.serve(service, (bytes) => bytes.length);
  return node;
}

function isAbout(actualMs: number, expectedMs: number): void {
  ok(actualMs >= expectedMs && actualMs <= expectedMs * 1.05 + 10, `took ${actualMs} ms, expected ${expectedMs}`);
}

test("a link delays both directions between its two sides, and no other nodes", async () => {
  await simulate(
    async (sim) => {
      const [ada, bob, far] = [await start(sim, "ada"), await start(sim, "bob"), await start(sim, "far")];
      sim.link([ada, bob], far, { delayMs: 75 });
      isAbout(await (await connect(ada, far))[0](EMPTY), 150);
      isAbout(await (await connect(far, bob))[0](EMPTY), 150);
      isAbout(await (await connect(ada, bob))[0](EMPTY), 0);
    },
    { seeds: 1 },
  );
});

test("connections between two hosts share the bandwidth, and a small call passes another connection's backlog", async () => {
  await simulate(
    async (sim) => {
      const [ada, far] = [await start(sim, "ada"), await start(sim, "far")];
      sim.link(ada, far, { delayMs: 50, mbitPerSecond: 8 });
      const [first, second] = await connect(ada, far);
      isAbout(await first(MEGABYTE), 1_100);
      const both = await Promise.all([first(MEGABYTE), second(MEGABYTE)]);
      isAbout(Math.max(...both), 2_100);
      ok(Math.min(...both) > 1_800, `the connections did not take turns: ${both}`);

      const bulk = first(MEGABYTE);
      await sim.sleep(300);
      const smallMs = await second(EMPTY);
      ok(smallMs > 120 && smallMs < 250, `took ${smallMs} ms`);
      await bulk;
    },
    { seeds: 1 },
  );
});

test("a one-way link leaves the other direction, and outlasts `heal` and a restart until it is set again", async () => {
  await simulate(
    async (sim) => {
      const [ada, far] = [await start(sim, "ada"), await start(sim, "far")];
      sim.link(far, ada, { mbitPerSecond: 8, oneWay: true });
      isAbout(await (await connect(ada, far))[0](MEGABYTE), 0);
      sim.heal();
      await far.restart();
      const [upload] = await connect(far, ada);
      isAbout(await upload(MEGABYTE), 1_000);
      sim.link(far, ada, {});
      isAbout(await upload(MEGABYTE), 0);
    },
    { seeds: 1 },
  );
});

test("invalid options of a link are rejected by name", async () => {
  const mistakes: [unknown, RegExp][] = [
    [{ delayMs: -1 }, /delayMs.*got -1/],
    [{ delayMs: "75" }, /delayMs.*got a string/],
    [{ mbitPerSecond: 0 }, /mbitPerSecond.*got 0/],
    [{ mbitPerSecond: Number.NaN }, /mbitPerSecond.*got NaN/],
    [{ oneWay: "yes" }, /oneWay/],
    [{ mbit: 20 }, /mbit/],
    [undefined, /options/],
  ];
  await simulate(
    async (sim) => {
      const [ada, far] = [await sim.node("ada"), await sim.node("far")];
      for (const [options, message] of mistakes)
        throws(() => sim.link(ada, far, options as SimLinkOptions), { code: "bad-option", message });
    },
    { seeds: 1 },
  );
});

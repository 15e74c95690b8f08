import { deepEqual, equal, ok } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { defineService, defineStream, defineTopic } from "../../../src/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { Counter } from "./cast.ts";
import { joinCounter, startAtHome, startRelay } from "./relay-kit.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

const Blobs = defineStream<Uint8Array>("blobs");
const News = defineTopic<number>("news");
const Echo = defineService<Uint8Array, Uint8Array>("echo");
/** With so many groups, some share a connection, which moves as a whole. */
const GROUPS = LIMITS.ownConnectionsMax + 4;

type InspectedLink = Readonly<{ peer: string; address: string; relay?: string }>;

/** `punched` or `relayed` if all links between the two nodes are, on both sides. */
function pathOf(one: SimulatedNode, other: SimulatedNode): string {
  const pathsFrom = ({ network }: SimulatedNode, { peerId }: SimulatedNode): readonly string[] =>
    (network.inspect().links as readonly InspectedLink[])
      .filter(({ peer }) => peer === peerId)
      .map(({ address, relay }) => (relay === undefined ? address.replace(/ via \w+$/, "") : "relayed"));
  return [...new Set([...pathsFrom(one, other), ...pathsFrom(other, one)])].join();
}

function sumOf(nodes: readonly SimulatedNode[], metric: RegExp): number {
  return nodes.reduce((sum, { network }) => sum + Number(metric.exec(network.metrics())?.[1] ?? 0), 0);
}

function attemptsOf(nodes: readonly SimulatedNode[], result = "\\w+"): number {
  return sumOf(nodes, new RegExp(`^mosaik_hole_punches_total\\{.*result="${result}"\\S* (\\d+)`, "m"));
}

async function startHomes(sim: StorySim, { punch = true } = {}) {
  const relay = await startRelay(sim, "relay", { punch, bootstrap: [] });
  const [ada, bob] = [await startAtHome(sim, "ada"), await startAtHome(sim, "bob")];
  const when = (path: string, withinMs: number) => sim.meets(() => pathOf(ada, bob) === path, { withinMs });
  return { relay, ada, bob, when };
}

/** Every byte depends on the number, so that a gap or a repeat anywhere shows. */
function blobOf(number: number): Uint8Array {
  return new Uint8Array(Buffer.alloc(1 + ((number * 7_919) % 40_000), `${number},`));
}

/** Keeps groups, streams, a topic and calls busy between two nodes. `stop` checks that nothing was lost, and that nothing failed. */
async function startTraffic(sim: StorySim, ada: SimulatedNode, bob: SimulatedNode, name: string) {
  const options = { machine: Counter, expect: 2, tuning: { spreadLeaders: false } };
  const join = (_: unknown, at: number) => [ada, bob].map(({ network }) => network.groups.join(`g${at}`, options));
  const groups = Array.from({ length: GROUPS }, join).flat();
  // After an outage, a group may still have to elect its leader.
  await Promise.all(groups.map((group) => group.execute({ add: 1 }, { timeoutMs: 60_000 })));
  let isStopping = false;
  const repeat = async (step: (number: number) => Promise<unknown>): Promise<number> => {
    let number = 0;
    for (; !isStopping; await sim.sleep(sim.random() * 40)) await step(number++);
    return number;
  };
  const stream = async (from: SimulatedNode, to: SimulatedNode): Promise<() => Promise<void>> => {
    const Own = defineStream<Uint8Array>(`${name} of ${from.name}`);
    const [producer, consumer] = [
      from.network.streams.produce(Own, { lagging: "wait" }),
      to.network.streams.consume(Own),
    ];
    await producer.when.subscribed();
    let received = 0;
    const receiving = (async () => {
      for await (const blob of consumer) {
        ok(Buffer.from(blob).equals(blobOf(received)), `value ${received} is wrong`);
        // A consumer that stalls leaves bytes on the circuit while its link moves.
        if (++received % 50 === 0) await sim.sleep(sim.random() * 1_000);
      }
    })();
    const sending = repeat((number) => producer.send(blobOf(number)));
    return async () => {
      const sent = await sending;
      await Promise.race([receiving, sim.until(() => received === sent, { withinMs: 20_000 })]);
      await Promise.all([consumer.close(), producer.close(), receiving]);
    };
  };
  const streams = [await stream(ada, bob), await stream(bob, ada)];

  const [published, subscription] = [
    ada.network.topics.open(News),
    await bob.network.topics.open(News).subscribe(name),
  ];
  const server = ada.network.services.serve(Echo, (bytes) => bytes);
  const client = bob.network.services.connect(Echo);
  await client.call(blobOf(0));
  const terms = groups.map(({ term }) => term);
  const news: number[] = [];
  const reading = (async () => {
    for await (const { value } of subscription) news.push(value);
  })();
  const publishing = repeat((number) => published.publish(name, number));
  const calls = [
    repeat(async (number) => ok(Buffer.from(await client.call(blobOf(number))).equals(blobOf(number)))),
    repeat(async (number) => groups[number % groups.length]?.execute({ add: 1 }, { timeoutMs: 3_000 })),
  ];
  const stop = async (): Promise<void> => {
    isStopping = true;
    await Promise.all([...calls, ...streams.map((finish) => finish())]);
    const count = await publishing;
    await sim.until(() => news.length >= count, { withinMs: 5_000 });
    deepEqual(news, [...Array(count).keys()]);
    deepEqual(
      groups.map(({ term }) => term),
      terms,
      "there was an election",
    );
    await Promise.all([subscription.close(), reading, client.close(), server.close()]);
  };
  return { stop };
}

story(
  "busy links move to a punched connection without loss, return to the relay, and move again",
  async (sim) => {
    const { relay, ada, bob, when } = await startHomes(sim);
    // The relay is farther away, so the first direct bytes overtake the last relayed ones.
    sim.link(relay, [ada, bob], { delayMs: 5 + sim.random() * 30, mbitPerSecond: 50 });
    for (const round of [0, 1]) {
      sim.cut(ada, bob);
      if (round > 0) sim.simulation.breakConnections(sim.random() < 0.5 ? "reset" : "half-open", ada, bob);
      await when("relayed", 40_000);
      const { stop } = await startTraffic(sim, ada, bob, `round ${round}`);
      await sim.sleep(1_000);
      equal(pathOf(ada, bob), "relayed");
      sim.heal();
      await when("punched", 120_000);
      relay.crash({ silent: sim.random() < 0.5 });
      await sim.sleep(2_000);
      await stop();
      await relay.restart();
      await sim.sleep(12_000);
      equal(pathOf(ada, bob), "punched");
    }
  },
  { faults: { delayMs: [1, 20] } },
);

story("a relay that dies while links move breaks them, and removes nothing from their middle", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim);
  sim.link(relay, [ada, bob], { delayMs: 20, mbitPerSecond: 4 });
  const [producer, consumer] = [
    ada.network.streams.produce(Blobs, { lagging: "wait" }),
    bob.network.streams.consume(Blobs),
  ];
  await producer.when.subscribed();
  const sending = Promise.all(Array.from({ length: 100 }, (_, number) => producer.send(blobOf(number))));
  const received: Uint8Array[] = [];
  void (async () => {
    for await (const blob of consumer) received.push(blob);
  })();
  await sim.meets(() => pathOf(ada, bob).includes("punched"), { withinMs: 20_000 });
  await sim.sleep(sim.random() * 300);
  ok(received.length < 100, "the stream is still on its way");
  relay.crash({ silent: sim.random() < 0.5 });
  await when("punched", 20_000);
  await sending;
  await sim.sleep(15_000);
  for (const [number, blob] of received.entries()) ok(Buffer.from(blob).equals(blobOf(number)), `value ${number}`);
  // The punched connection does not depend on the relay, so the consumer is back.
  await producer.send(blobOf(7));
  await sim.until(() => received.at(-1)?.length === blobOf(7).length, { withinMs: 2_000 });
});

story("failed attempts at punching leave the relayed links alone, and become rare", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim);
  sim.cut(ada, bob);
  const groups = [ada, bob].map((node) => joinCounter(node, 2));
  await groups[0]?.execute({ add: 1 }, { timeoutMs: 30_000 });
  const { term } = groups[0] ?? {};
  await sim.until(() => attemptsOf([ada, bob], "failed") === 2, { withinMs: 20_000 });
  const circuits = sumOf([relay], /^mosaik_relay_opened_total\S* (\d+)/m);
  await sim.sleep(300_000);
  const more = attemptsOf([ada, bob], "failed") - 2;
  ok(more >= 3 && more <= 5, `${more} further attempts`);
  ok(sumOf([relay], /^mosaik_relay_opened_total\S* (\d+)/m) - circuits <= more + 1, "no link was dialed again");
  equal(groups[0]?.term, term);
  await when("relayed", 1);
});

story("nodes punch only once their relay offers it", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim, { punch: false });
  await joinCounter(ada, 1).execute({ add: 1 }, { timeoutMs: 30_000 });
  await joinCounter(bob, 1).execute({ add: 1 }, { timeoutMs: 30_000 });
  await sim.sleep(30_000);
  deepEqual([pathOf(ada, bob), attemptsOf([ada, bob])], ["relayed", 0]);
  await startRelay(sim, "second", { punch: true, bootstrap: relay.address });
  await when("punched", 10_000);
  equal(attemptsOf([ada, bob], "connected"), 1);
});

for (const moved of ["ada", "bob"] as const) {
  story(`punched links return within four seconds after ${moved}'s router gets a new address`, async (sim) => {
    const { relay, when, ...nodes } = await startHomes(sim);
    const { ada, bob } = nodes;
    const groups = [ada, bob].map((node) => joinCounter(node, 2));
    const [producer, consumer] = [ada.network.streams.produce(Blobs), bob.network.streams.consume(Blobs)];
    await Promise.all([producer.when.subscribed(), groups[0]?.execute({ add: 1 })]);
    await when("punched", 10_000);
    await sim.sleep(12_000 + sim.random() * 4_000);
    // The peer's NAT drops the packets from the new address. The relay resets its connection at the next one.
    sim.halfOpen(ada, bob);
    const { networkFaults } = sim.simulation;
    const { onArrival } = networkFaults;
    let hasReachedRelay = false;
    networkFaults.onArrival = (from, to, length) => {
      hasReachedRelay ||= from === nodes[moved].address && to === relay.address;
      onArrival?.(from, to, length);
    };
    const writing = groups.map((group) => group.execute({ add: 1 }, { timeoutMs: 6_000 }));
    // A follower may send nothing for a second, and probes its relay two checks later.
    await sim.until(() => hasReachedRelay, { withinMs: 2_000 });
    sim.simulation.breakConnections("reset", nodes[moved], relay);
    sim.move(nodes[moved], "10.0.7.7:7000");
    // An idle carrier is closed after three checks, and then the consumer dials again.
    await sim.meets(() => producer.consumers.length === 1 && pathOf(ada, bob) === "relayed", { withinMs: 2_000 });
    await producer.send(blobOf(1));
    deepEqual(await consumer.receive(), blobOf(1));
    await Promise.all(writing);
    await when("punched", 12_000);
  });
}

for (const isMoved of [true, false]) {
  story(
    `a call on a ${isMoved ? "moved" : "new"} link of a punched connection outlasts a blocked server`,
    async (sim) => {
      const { ada, bob, when } = await startHomes(sim);
      for (const node of [ada, bob]) joinCounter(node, 2);
      if (!isMoved) await when("punched", 10_000);
      ada.network.services.serve(Echo, (bytes) => bytes);
      const client = bob.network.services.connect(Echo);
      await client.call(blobOf(1));
      await when("punched", 10_000);
      ada.pause();
      const called = client.call(blobOf(2), { timeoutMs: 40_000 });
      await sim.sleep(LIMITS.unprobedSilenceMs - 6_000);
      ada.resume();
      deepEqual(await called, blobOf(2));
    },
  );
}

story("an in-memory member does not count as dead because its punched connection has ended", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim);
  const options = { machine: Counter, expect: 1, maxVoters: 1, storage: "memory" } as const;
  await ada.network.groups.join("counter", options).execute({ add: 1 }, { timeoutMs: 30_000 });
  const group = bob.network.groups.join("counter", options);
  await group.execute({ add: 1 });
  await when("punched", 10_000);
  if (sim.random() < 0.5) relay.crash();
  ada.pause();
  sim.simulation.breakConnections("reset", ada, bob);
  await sim.sleep(60_000);
  ada.resume();
  if (!relay.isUp) await relay.restart();
  equal((await group.execute({ add: 1 }, { timeoutMs: 60_000 })).result, 3);
});

story("the bytes of a moved link are counted once", async (sim) => {
  const { ada, bob, when } = await startHomes(sim);
  const [producer, consumer] = [ada.network.streams.produce(Blobs), bob.network.streams.consume(Blobs)];
  await producer.when.subscribed();
  await when("punched", 10_000);
  const sent = (): number => sumOf([ada], /^mosaik_network_sent_bytes_total\S* (\d+)/m);
  const before = sent();
  await Promise.all([producer.send(new Uint8Array(500_000)), consumer.receive()]);
  ok(sent() - before > 500_000 && sent() - before < 520_000, `${sent() - before} bytes`);
});

story("busy streams on a slow punched path delay neither a group nor calls", async (sim) => {
  const { ada, bob, when } = await startHomes(sim);
  const groups = [ada, bob].map((node) => joinCounter(node, 2));
  const streams = Array.from({ length: 8 }, (_, at) => defineStream<Uint8Array>(`bulk ${at}`));
  const producers = streams.map((stream) => ada.network.streams.produce(stream, { lagging: "wait" }));
  for (const stream of streams) bob.network.streams.consume(stream);
  ada.network.services.serve(Echo, (bytes) => bytes);
  const client = bob.network.services.connect(Echo);
  await Promise.all([
    client.call(blobOf(0)),
    groups[0]?.execute({ add: 1 }),
    ...producers.map((one) => one.when.subscribed()),
  ]);
  await when("punched", 10_000);
  // Each connection has its own queue, as behind a router that shares its uplink fairly.
  sim.slow(ada, bob, 100_000);
  for (const producer of producers) await producer.send(new Uint8Array(200_000));
  for (let round = 0; round < 10; round++, await sim.sleep(500)) {
    const calls = [client.call(blobOf(0)), ...groups.map((group) => group.execute({ add: 1 }))];
    const startMs = ada.network.clock.nowMs();
    await Promise.all(calls);
    ok(ada.network.clock.nowMs() - startMs < 500, `round ${round} took ${ada.network.clock.nowMs() - startMs} ms`);
  }
});

story("a consumer that is behind no longer depends on the relay once its link has moved", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim);
  sim.cut(ada, bob);
  const [producer, consumer] = [
    ada.network.streams.produce(Blobs, { lagging: "wait" }),
    bob.network.streams.consume(Blobs),
  ];
  await producer.when.subscribed();
  const sending = (async () => {
    for (let number = 0; number < 1_000; number++) await producer.send(blobOf(number));
  })();
  await sim.sleep(3_000);
  sim.heal();
  await when("punched", 30_000);
  relay.crash();
  for (let number = 0; number < 1_000; number++)
    ok(Buffer.from((await consumer.receive()) ?? []).equals(blobOf(number)));
  await sending;
});

story("a call outlasts a blocked server, although the relay resets its connections meanwhile", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim);
  ada.network.services.serve(Echo, (bytes) => bytes);
  const client = bob.network.services.connect(Echo);
  await client.call(blobOf(1));
  await when("punched", 10_000);
  ada.pause();
  const called = client.call(blobOf(2), { timeoutMs: 20_000 });
  sim.simulation.breakConnections("reset", bob, relay);
  await sim.sleep(6_000);
  ada.resume();
  deepEqual(await called, blobOf(2));
});

story("a new consumer connects over the group's punched connection once the relay is gone", async (sim) => {
  const { relay, ada, bob, when } = await startHomes(sim);
  for (const node of [ada, bob]) joinCounter(node, 2);
  await when("punched", 10_000);
  relay.crash();
  const producer = ada.network.streams.produce(Blobs);
  bob.network.streams.consume(Blobs);
  await sim.meets(() => producer.consumers.length === 1, { withinMs: 3_000 });
});

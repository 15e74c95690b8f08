import { strict as assert } from "node:assert";
import { createHash } from "node:crypto";
import { suite, test } from "node:test";
import { choppy, type MemoryBench, memoryBench } from "../../../test/features/transport/benches.ts";
import {
  assertCarries,
  circuitAt,
  circuitConformance,
  openCircuit,
  startTrio,
} from "../../../test/features/transport/circuit-conformance.ts";
import { transportConformance } from "../../../test/features/transport/conformance.ts";
import {
  connect,
  never,
  newIdentity,
  PROTOCOL,
  passTime,
  Reader,
  sequence,
  sizesUpTo,
  TransportNode,
  Writer,
} from "../../../test/features/transport/conformance-kit.ts";
import { LIMITS, realEnv, VirtualWorld } from "../../env/index.ts";
import { DialError, type DialFailure } from "../types.ts";
import type { NetworkConditions } from "./network-conditions.ts";

transportConformance("memory, real time", () => memoryBench(realEnv(), (story) => story()));
transportConformance("memory, virtual time", () => {
  const world = new VirtualWorld({ seed: 1 });
  return memoryBench(world.env("all"), (story) => world.run(story));
});
transportConformance("memory, virtual time, slow and choppy", () => {
  const world = new VirtualWorld({ seed: 2 });
  return memoryBench(world.env("all"), (story) => world.run(story), choppy(world.random.fork("wire")));
});
circuitConformance("memory, slow and choppy", () => {
  const world = new VirtualWorld({ seed: 3 });
  return memoryBench(world.env("all"), (story) => world.run(story), choppy(world.random.fork("wire")));
});

/** A world in virtual time. Each node has its own environment, named by its address. The test can block the network. */
function testWithFaults(title: string, story: (world: FaultWorld) => Promise<void>): void {
  test(title, async () => {
    const world = new VirtualWorld({ seed: 7 });
    const wire = { isCut: false, bytesPerSecond: undefined as number | undefined };
    const conditions: NetworkConditions = {
      delayUs: () => 1_000,
      isBlocked: (from, to) => wire.isCut && (from === "node:1" || to === "node:1"),
      bytesPerSecond: () => wire.bytesPerSecond,
    };
    const run = (inner: () => Promise<void>): Promise<void> => world.run(inner);
    const nodes = memoryBench(world.env("sim"), run, conditions, (address) => world.env(address));
    const sleep = (delayMs: number): Promise<void> =>
      new Promise((resolve) => void world.env("sim").after(delayMs, resolve));
    await nodes.run(() => story({ ...nodes, world, wire, sleep }));
  });
}

interface FaultWorld extends MemoryBench {
  readonly world: VirtualWorld;
  readonly wire: { isCut: boolean; bytesPerSecond: number | undefined };
  sleep(delayMs: number): Promise<void>;
}

const isDialError = (failure: DialFailure) => (error: unknown) =>
  error instanceof DialError && error.failure === failure;

suite("memory: faults of a relay", () => {
  testWithFaults(
    "a partition or a pause of the relay holds bytes back, and its crash breaks the circuit",
    async (bench) => {
      const trio = await startTrio(bench);
      const { here, there } = await openCircuit(trio);
      const relay = bench.world.node(trio.relay.address);
      bench.wire.isCut = true;
      here.connection.write(Buffer.from("held"));
      await bench.sleep(1_000);
      relay.pause();
      bench.wire.isCut = false;
      bench.network.wake();
      await bench.sleep(1_000);
      assert.equal(there.text, "");
      relay.resume();
      await there.until(() => there.text === "held");
      bench.network.crash(trio.relay.address);
      await Promise.all([here.over(), there.over()]);
    },
  );

  testWithFaults("a token expires after 5 s, and the side that came in time is closed", async (bench) => {
    const trio = await startTrio(bench);
    const [inTime, late] = [trio.relay.transport.splice(), trio.relay.transport.splice()];
    await bench.sleep(LIMITS.relayTokenMs - 10);
    const open = await openCircuit(trio, inTime);
    const { a, b, relay } = trio;
    const dialing = a.transport.dialCircuit(b.identity.peerId, circuitAt(relay, late.tokens[0]), PROTOCOL, {
      signal: never(),
    });
    await Promise.all([assert.rejects(dialing, /connection closed/), late.closed]);
    await assert.rejects(openCircuit(trio, late), isDialError("handshake-failed"));
    await assertCarries(open);
  });

  testWithFaults(
    "a circuit lasts while bytes flow one way, and is closed when both ends have vanished",
    async (bench) => {
      const trio = await startTrio(bench);
      const { splice, here, there } = await openCircuit(trio);
      there.connection.end();
      for (let i = 1; i <= 6; i++) {
        await bench.sleep(LIMITS.circuitIdleMs / 2);
        here.connection.write(Uint8Array.of(i));
        await there.until(() => there.length === i);
      }
      for (const { address } of [trio.a, trio.b]) bench.network.crash(address, { silent: true });
      const beforeUs = bench.world.nowUs;
      await splice.closed;
      assert(bench.world.nowUs - beforeUs <= 2 * LIMITS.circuitIdleMs * 1000);
    },
  );

  testWithFaults("unfinished handshakes through one relay are limited like those from one address", async (bench) => {
    const { relay, a, b } = await startTrio(bench);
    for (let i = 0; i <= LIMITS.handshakesPerAddressMax; i++) {
      b.transport.acceptCircuit(a.identity.peerId, circuitAt(relay, relay.transport.splice().tokens[0]));
    }
    assert.equal(b.transport.counters.overLimit, 1);
    await passTime(a, b, 1);
    await bench.sleep(LIMITS.handshakeTimeoutMs + 10);
    await assertCarries(await openCircuit({ relay, a, b }));
  });
});

suite("memory: faults", () => {
  testWithFaults("a partition holds bytes back, and they come in order after the heal", async (bench) => {
    const { near, far } = await connect(bench);
    const [here, there] = [new Reader(near), new Reader(far)];
    near.write(Buffer.from("before "));
    await there.until(() => there.length === 7);
    bench.wire.isCut = true;
    near.write(Buffer.from("during "));
    far.write(Buffer.from("and back"));
    await bench.sleep(60_000);
    near.write(Buffer.from("late"));
    assert.deepEqual([there.length, here.length], [7, 0]);
    bench.wire.isCut = false;
    bench.network.wake();
    await there.until(() => there.length === 18);
    await here.until(() => here.length === 8);
    assert.deepEqual([there.text, here.text], ["before during late", "and back"]);
  });

  testWithFaults("what is sent into a partition is bounded by backpressure", async (bench) => {
    const { near, far } = await connect(bench);
    bench.wire.isCut = true;
    const total = 8 * 1024 * 1024;
    const writer = new Writer(near, total, () => 10_000);
    const there = new Reader(far);
    await bench.sleep(1_000);
    assert(!writer.isDone && near.bufferedBytes < 300_000, `${near.bufferedBytes}`);
    bench.wire.isCut = false;
    bench.network.wake();
    await there.ended();
    assert(Buffer.from(there.bytes).equals(sequence(0, total)));
  });

  testWithFaults("a dial into a partition times out, and a later one succeeds", async (bench) => {
    const a = await TransportNode.listening(bench);
    const b = await TransportNode.listening(bench);
    bench.wire.isCut = true;
    const before = bench.world.nowUs;
    await assert.rejects(a.dial(b), isDialError("unreachable"));
    assert.equal(bench.world.nowUs - before, 5_000_000);
    bench.wire.isCut = false;
    bench.network.wake();
    await a.dial(b);
    assert.equal((await b.next()).remoteId, a.identity.peerId);
    assert.equal(b.incomingCount, 1, "the first dial was given up");
  });

  testWithFaults("a partition in the middle of a handshake frees both ends", async (bench) => {
    const a = await TransportNode.listening(bench);
    const b = await TransportNode.listening(bench);
    const dialling = a.dial(b);
    await bench.sleep(1.5); // the hello has arrived, the verdict has not
    bench.wire.isCut = true;
    await assert.rejects(dialling, isDialError("unreachable"));
    await bench.sleep(1);
    assert.equal(b.transport.counters.handshakesTimedOut, 1);
    assert.equal(bench.network.connectionCount, 0);
  });

  testWithFaults("a reset reaches both ends", async (bench) => {
    const { a, b, near, far } = await connect(bench);
    const ends = [new Reader(near), new Reader(far)];
    bench.network.reset(b.address, a.address);
    for (const end of ends) {
      await end.closed();
      assert(end.closes[0] instanceof Error);
    }
  });

  testWithFaults("a reset in the middle of a handshake fails the dial", async (bench) => {
    const a = await TransportNode.listening(bench);
    const b = await TransportNode.listening(bench);
    const failed = assert.rejects(a.dial(b), isDialError("handshake-failed"));
    await bench.sleep(1.5);
    bench.network.reset(a.address, b.address);
    await failed;
    assert.equal(b.incomingCount, 0);
  });

  testWithFaults("a half-open connection carries nothing, while a new one works", async (bench) => {
    const { a, b, near, far } = await connect(bench);
    const [here, there] = [new Reader(near), new Reader(far)];
    bench.network.halfOpen(a.address, b.address);
    near.write(Buffer.from("into the void"));
    near.destroy();
    await bench.sleep(3_600);
    assert.deepEqual([here.closes.length, there.closes.length, there.length], [1, 0, 0]);
    const again = await a.dial(b);
    new Reader(again).connection.write(Buffer.from("hello"));
    const reader = new Reader(await b.next());
    await reader.until(() => reader.length === 5);
  });

  testWithFaults(
    "a killed process resets its connections, and a restarted process reuses the address",
    async (bench) => {
      const { a, b, near, far } = await connect(bench);
      const here = new Reader(near);
      const there = new Reader(far);
      far.write(Buffer.from("last words"));
      const { address } = b;
      bench.world.node(address).crash();
      bench.network.crash(address);
      await here.closed();
      assert(here.closes[0] instanceof Error);
      assert.equal(here.text, "last words", "what had left arrives");
      assert.deepEqual(there.closes, [], "the dead hear nothing");
      await assert.rejects(
        a.transport.dial({ id: undefined, addresses: [address] }, PROTOCOL, { signal: never() }),
        isDialError("unreachable"),
      );
      const next = await TransportNode.listening(bench, address);
      await a.dial(next);
      await next.next();
    },
  );

  testWithFaults("peers notice a power loss only after the host returns", async (bench) => {
    const { a, b, near, far } = await connect(bench);
    const here = new Reader(near);
    new Reader(far);
    const { address } = b;
    bench.world.node(address).crash();
    bench.network.crash(address, { silent: true });
    near.write(Buffer.from("are you there?"));
    const before = bench.world.nowUs;
    const peer = { id: undefined, addresses: [address] };
    await assert.rejects(a.transport.dial(peer, PROTOCOL, { signal: never() }), isDialError("unreachable"));
    assert.equal(bench.world.nowUs - before, 5_000_000, "nobody even refuses");
    assert.equal(here.closes.length, 0);
    await TransportNode.listening(bench, address);
    await here.closed();
    assert(here.closes[0] instanceof Error);
    assert.equal(here.length, 0);
  });

  testWithFaults("a paused node answers once it resumes", async (bench) => {
    const { b, near, far } = await connect(bench);
    const [here, there] = [new Reader(near), new Reader(far)];
    bench.world.node(b.address).pause();
    near.write(Buffer.from("x"));
    await bench.sleep(10_000);
    assert.equal(there.length, 0);
    bench.world.node(b.address).resume();
    await there.until(() => there.length === 1);
    assert.deepEqual([here.closes, there.closes], [[], []]);
  });

  testWithFaults("a slow link delays bytes by its rate", async (bench) => {
    const { near, far } = await connect(bench);
    const there = new Reader(far);
    bench.wire.bytesPerSecond = 100_000;
    const before = bench.world.nowUs;
    near.write(sequence(0, 200_000));
    await there.until(() => there.length === 200_000);
    assert.equal(bench.world.nowUs - before, 2_001_000);
    assert(Buffer.from(there.bytes).equals(sequence(0, 200_000)));
  });
});

suite("memory: determinism", () => {
  /**
   * Two nodes exchange many bytes over a network that delays and cuts them. The digest covers all events and all
   * chunks.
   */
  async function history(seed: number): Promise<string> {
    const digest = createHash("sha256");
    const world = new VirtualWorld({ seed, onEvent: (timeUs, node) => digest.update(`${timeUs} ${node}\n`) });
    const run = (story: () => Promise<void>): Promise<void> => world.run(story);
    const nodes = memoryBench(world.env("sim"), run, choppy(world.random.fork("wire")), (address) =>
      world.env(address),
    );
    const identities = [1, 2].map(() => newIdentity());
    await nodes.run(async () => {
      const [a, b] = identities.map((identity, i) => new TransportNode(nodes, `node:${i + 1}`, identity)) as [
        TransportNode,
        TransportNode,
      ];
      await a.listen();
      await b.listen();
      const near = await a.dial(b);
      const far = await b.next();
      const ends = [new Writer(near, 300_000, sizesUpTo(9_000, 3)), new Writer(far, 200_000, sizesUpTo(500, 5))];
      for (const { reader } of ends) {
        await reader.closed();
        digest.update(reader.chunks.map(({ length }) => length).join());
        digest.update(reader.bytes);
      }
    });
    await nodes.close();
    return digest.digest("hex");
  }

  test("a seed gives the same history, even while other worlds run", async () => {
    const alone = await history(1);
    const [again, other, beside] = await Promise.all([history(1), history(2), history(1)]);
    assert.deepEqual([again, beside], [alone, alone]);
    assert.notEqual(other, alone);
  });
});

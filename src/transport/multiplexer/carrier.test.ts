import { strict as assert } from "node:assert";
import { test } from "node:test";
import { connectionConformance } from "../../../test/features/transport/conformance.ts";
import {
  never,
  newIdentity,
  PROTOCOL,
  Reader,
  sequence,
  type TransportBench,
} from "../../../test/features/transport/conformance-kit.ts";
import { FIRST_SEED, SEEDS } from "../../../test/support/seeds.ts";
import { type Env, LIMITS, type Random, VirtualWorld } from "../../env/index.ts";
import { type Identity, UniqueId } from "../../identity/index.ts";
import {
  acceptLink,
  ByteWriter,
  beginFrame,
  CLOSE,
  finishFrame,
  initiateLink,
  type Link,
  type LinkClose,
  type LinkOptions,
} from "../../wire/index.ts";
import { MemoryNetwork } from "../memory/network.ts";
import type { NetworkConditions } from "../memory/network-conditions.ts";
import type { Address, Connection, PeerAddress, Protocol, Transport } from "../types.ts";
import { Carrier } from "./carrier.ts";
import { CARRIER_PROTOCOL, encodeId, encodeOpen, encodeRoom, FRAME } from "./frames.ts";

const NOTHING = new Uint8Array(0);

function linkOptions(env: Env): LinkOptions {
  return {
    env,
    protocol: CARRIER_PROTOCOL,
    frameBytesMax: LIMITS.carrierFrameBytesMax,
    highWaterBytes: LIMITS.streamHighWaterBytes,
    hello: { versionMin: 1, versionMax: 1, network: UniqueId.from("carriers"), features: 0 },
    proofs: { prove: () => NOTHING, verify: () => true },
    onBug: (cause) => assert.fail(String(cause)),
  };
}

/** A transport whose connections to one address are streams on one carrier. */
class CarriedTransport implements Transport {
  readonly #env: Env;
  readonly #inner: Transport;
  readonly #carriers = new Map<Address, Promise<Carrier>>();
  #onStream: (stream: Connection) => void = () => {};
  #protocols: readonly Protocol[] = [];

  constructor(env: Env, inner: Transport) {
    this.#env = env;
    this.#inner = inner;
  }
  get localAddresses(): readonly Address[] {
    return this.#inner.localAddresses;
  }
  get counters(): Transport["counters"] {
    return this.#inner.counters;
  }
  refresh(): void {
    this.#inner.refresh();
  }
  resolve(address: Address, signal: AbortSignal): Promise<readonly Address[]> {
    return this.#inner.resolve(address, signal);
  }
  async listen(protocols: readonly Protocol[], onStream: (stream: Connection) => void): Promise<void> {
    this.#protocols = protocols;
    this.#onStream = onStream;
    await this.#inner.listen([CARRIER_PROTOCOL], (connection) => {
      void acceptLink(connection, { ...linkOptions(this.#env), accept: () => ({ payload: NOTHING }) }).then((link) =>
        this.#carry(link),
      );
    });
  }
  async dial(peer: PeerAddress, protocol: Protocol): Promise<Connection> {
    const [address = ""] = peer.addresses;
    const known = this.#carriers.get(address);
    const carrier = known ?? this.#dialCarrier(peer);
    this.#carriers.set(address, carrier);
    return (await carrier).open(protocol);
  }
  probe(address: Address): ReturnType<Transport["probe"]> {
    return this.#inner.probe(address);
  }
  splice(): never {
    assert.fail("carriers do not relay");
  }
  dialCircuit = this.splice;
  acceptCircuit = this.splice;
  close(): Promise<void> {
    return this.#inner.close();
  }
  async #dialCarrier(peer: PeerAddress): Promise<Carrier> {
    const connection = await this.#inner.dial(peer, CARRIER_PROTOCOL, { signal: never() });
    return this.#carry(await initiateLink(connection, { ...linkOptions(this.#env), payload: NOTHING }));
  }
  #carry(link: Link): Carrier {
    return new Carrier(link, {
      env: this.#env,
      isCarried: (protocol) => this.#protocols.includes(protocol),
      onStream: (stream) => this.#onStream(stream),
    });
  }
}

function bench(seed: number, conditionsOf: (random: Random) => NetworkConditions): TransportBench {
  const world = new VirtualWorld({ seed });
  const env = world.env("all");
  const network = new MemoryNetwork({ conditions: conditionsOf(world.random.fork("wire")) });
  const transports: Transport[] = [];
  return {
    env,
    make: (identity: Identity, address = `node:${transports.length + 1}`) => {
      const transport = new CarriedTransport(env, network.transport({ env, identity, address }));
      transports.push(transport);
      return transport;
    },
    nobody: async () => "nobody:1",
    mute: async () => "mute:1",
    run: (story) =>
      world.run(async () => {
        await story();
        await Promise.all(transports.map((transport) => transport.close()));
      }),
    close: async () => assert.equal(network.connectionCount, 0, "nothing is left"),
  };
}

connectionConformance("carried", () => bench(1, () => ({})));
connectionConformance("carried, slow and choppy", () =>
  bench(2, (random) => ({
    delayUs: () => random.below(3_000),
    cutAt: (_from, _to, length) => (random.below(4) === 0 ? 1 + random.below(length) : length),
  })),
);

interface Pair {
  readonly env: Env;
  readonly near: Carrier;
  /** The far end of the link. The test either drives it by hand or makes a carrier of it. */
  readonly far: Link;
  carry(): Carrier;
  /** Streams that the peer opened, in order. */
  readonly opened: Connection[];
  sleep(ms: number): Promise<void>;
}

function check(title: string, story: (pair: Pair) => Promise<void>, conditions: NetworkConditions = {}): void {
  test(title, async () => {
    const world = new VirtualWorld({ seed: 3 });
    const network = new MemoryNetwork({ conditions });
    await world.run(async () => {
      const env = world.env("all");
      const [ada, bob] = ["ada:1", "bob:1"].map((address) =>
        network.transport({ env, identity: newIdentity(), address }),
      ) as [Transport, Transport];
      const accepted = new Promise<Link>((resolve) => {
        void bob.listen([CARRIER_PROTOCOL], (connection) =>
          resolve(acceptLink(connection, { ...linkOptions(env), accept: () => ({ payload: NOTHING }) })),
        );
      });
      const connection = await ada.dial({ id: undefined, addresses: ["bob:1"] }, CARRIER_PROTOCOL, { signal: never() });
      const opened: Connection[] = [];
      const options = {
        env,
        isCarried: (protocol: Protocol) => protocol === PROTOCOL,
        onStream: (stream: Connection) => void opened.push(stream),
      };
      const near = new Carrier(await initiateLink(connection, { ...linkOptions(env), payload: NOTHING }), options);
      const far = await accepted;
      const sleep = (ms: number): Promise<void> => new Promise((resolve) => void env.after(ms, resolve));
      await story({ env, near, far, carry: () => new Carrier(far, options), opened, sleep });
      await Promise.all([ada.close(), bob.close()]);
    });
    assert.equal(network.connectionCount, 0, "nothing is left");
  });
}

/** Sends frames to a carrier by hand, and returns the close frame that it answers with. */
async function refusalOf({ far }: Pair, say: (link: Link) => void): Promise<LinkClose> {
  const closed = new Promise<LinkClose>((resolve) => far.start({ onFrame: () => {}, onClose: resolve }));
  say(far);
  return closed;
}

const bytesOf = (id: number, length: number): Uint8Array => {
  const head = new ByteWriter().u32(id).fixed(new Uint8Array(length)).finish();
  return finishFrame(beginFrame(new ByteWriter()).fixed(head), FRAME.bytes);
};

const HOSTILE: Readonly<Record<string, readonly [code: number, say: (link: Link) => void]>> = {
  "bytes for a stream that nobody opened": [CLOSE.protocolViolation, (link) => link.sendEncoded(bytesOf(2, 1))],
  "an end of a stream that we have not opened": [CLOSE.protocolViolation, (link) => link.send(FRAME.end, encodeId(1))],
  "an id of our own": [CLOSE.protocolViolation, (link) => link.send(FRAME.open, encodeOpen(1, PROTOCOL))],
  "an id that is used twice": [
    CLOSE.protocolViolation,
    (link) => {
      link.send(FRAME.open, encodeOpen(4, PROTOCOL));
      link.send(FRAME.destroyed, encodeId(4));
      link.send(FRAME.open, encodeOpen(4, PROTOCOL));
    },
  ],
  "more bytes than there is room for": [
    CLOSE.protocolViolation,
    (link) => {
      link.send(FRAME.open, encodeOpen(2, PROTOCOL));
      for (let i = 0; i < 8; i++) link.sendEncoded(bytesOf(2, LIMITS.carriedWindowBytes / 8));
      link.sendEncoded(bytesOf(2, 1));
    },
  ],
  "more room than a stream may have": [
    CLOSE.protocolViolation,
    (link) => {
      link.send(FRAME.open, encodeOpen(2, PROTOCOL));
      link.send(FRAME.room, encodeRoom(2, 1));
    },
  ],
  "bytes after the end": [
    CLOSE.protocolViolation,
    (link) => {
      link.send(FRAME.open, encodeOpen(2, PROTOCOL));
      link.send(FRAME.end, encodeId(2));
      link.sendEncoded(bytesOf(2, 1));
    },
  ],
  "a frame that is cut off": [CLOSE.protocolViolation, (link) => link.send(FRAME.room, Uint8Array.of(0, 0))],
  "thousands of streams": [
    CLOSE.overloaded,
    (link) => {
      for (let i = 1; i <= LIMITS.carriedStreamsMax + 1; i++) link.send(FRAME.open, encodeOpen(2 * i, PROTOCOL));
    },
  ],
};

for (const [title, [code, say]] of Object.entries(HOSTILE)) {
  check(`${title}: refused with ${code}`, async (pair) => {
    const { code: told, by } = await refusalOf(pair, say);
    assert.deepEqual([told, by], [code, "peer"]);
    for (const stream of pair.opened) await new Reader(stream).closed();
  });
}

check(
  "what fits is taken: a full window, as many streams as there may be, and kinds of a later version",
  async (pair) => {
    const { far, opened, sleep } = pair;
    far.start({ onFrame: () => {}, onClose: () => {} });
    for (let i = 1; i <= LIMITS.carriedStreamsMax; i++) far.send(FRAME.open, encodeOpen(2 * i, PROTOCOL));
    for (let i = 0; i < 8; i++) far.sendEncoded(bytesOf(2, LIMITS.carriedWindowBytes / 8));
    far.send(99, Uint8Array.of(1, 2, 3));
    await sleep(100);
    assert(pair.near.link.isOpen);
    assert.equal(opened.length, LIMITS.carriedStreamsMax);
    const reader = new Reader(opened[0] as Connection);
    await reader.until(() => reader.length === LIMITS.carriedWindowBytes);
    pair.near.link.destroy();
    await reader.closed();
  },
);

check("a stream of a protocol that is not carried breaks, and no other", async ({ near, carry, opened }) => {
  carry();
  const [wrong, right] = [new Reader(near.open("mosaik/unknown/1")), new Reader(near.open(PROTOCOL))];
  await wrong.closed();
  assert(wrong.closes[0] instanceof Error);
  right.connection.write(Buffer.from("hello"));
  const there = new Reader(opened[0] as Connection);
  await there.until(() => there.text === "hello");
  assert.equal(opened.length, 1);
});

check("key material is equal on both ends, and of this stream alone", async ({ near, carry, opened, sleep }) => {
  const far = carry();
  const streams = [near.open(PROTOCOL), near.open(PROTOCOL), far.open(PROTOCOL)];
  await sleep(10);
  const keyOf = (stream: { exportKey: Link["exportKey"] }): string =>
    Buffer.from(stream.exportKey("a hello", Uint8Array.of(1), 32)).toString("hex");
  assert.deepEqual(opened.map(keyOf).sort(), streams.map(keyOf).sort());
  assert.equal(new Set([...streams, near.link].map(keyOf)).size, 4, "what was proved on one is valid on no other");
});

check(
  "one that sends megabytes, and one whose reader pauses, do not hold up the others",
  async ({ near, carry, opened, sleep }) => {
    carry();
    const [large, stuck, small] = [near.open(PROTOCOL), near.open(PROTOCOL), near.open(PROTOCOL)];
    for (const stream of [large, stuck]) stream.write(sequence(0, 8 * 1024 * 1024));
    await sleep(10);
    const [there, paused, beside] = opened.map((stream) => new Reader(stream)) as [Reader, Reader, Reader];
    paused.connection.pause();
    await there.until(() => there.length > 1024 * 1024);
    const before = there.length;
    small.write(Buffer.from("heartbeat"));
    await beside.until(() => beside.text === "heartbeat");
    // Some bytes were waiting at the link, and others were on their way.
    assert(there.length - before <= 4 * LIMITS.streamHighWaterBytes, `${there.length - before} bytes came before it`);
    assert(there.length < 8 * 1024 * 1024);
    await there.until(() => there.length === 8 * 1024 * 1024);
    assert(paused.length <= LIMITS.carriedWindowBytes);
    assert(stuck.bufferedBytes >= 8 * 1024 * 1024 - LIMITS.carriedWindowBytes);
    assert.equal(large.bufferedBytes, 0);
  },
  { bytesPerSecond: () => 10_000_000 },
);

check(
  "on a slow line a stream has half a second of bytes under way, and the others wait no longer",
  async ({ near, carry, opened, sleep }) => {
    carry();
    const [large, small] = [near.open(PROTOCOL), near.open(PROTOCOL)];
    large.write(sequence(0, 1024 * 1024));
    await sleep(1_000);
    const [there, beside] = opened.map((stream) => new Reader(stream)) as [Reader, Reader];
    await there.until(() => there.length > 300_000);
    const before = there.length;
    small.write(Buffer.from("heartbeat"));
    await beside.until(() => beside.text === "heartbeat");
    assert(there.length - before <= 60_000, `${there.length - before} bytes came before it`);
    await there.until(() => there.length === 1024 * 1024);
  },
  { bytesPerSecond: () => 100_000 },
);

check("when the link breaks, so do all streams, and each is told once", async ({ near, carry, opened, sleep }) => {
  const far = carry();
  const ours = [near.open(PROTOCOL), far.open(PROTOCOL)].map((stream) => new Reader(stream));
  await sleep(10);
  const theirs = opened.map((stream) => new Reader(stream));
  near.link.destroy();
  for (const reader of [...ours, ...theirs]) {
    await reader.closed();
    assert(reader.closes[0] instanceof Error);
  }
  assert.equal(near.hasRoom, false);
});

check("who dialled closes it some seconds after its last stream", async ({ near, carry, opened, sleep }) => {
  const far = carry();
  const reader = new Reader(near.open(PROTOCOL));
  await sleep(2 * LIMITS.carrierIdleMs);
  assert(near.link.isOpen);
  reader.connection.end();
  const there = new Reader(opened[0] as Connection);
  there.connection.end();
  await Promise.all([reader.closed(), there.closed()]);
  await sleep(LIMITS.carrierIdleMs / 2);
  const again = new Reader(far.open(PROTOCOL));
  await sleep(LIMITS.carrierIdleMs);
  assert(near.link.isOpen, "it was needed again");
  again.connection.destroy();
  assert.equal((await near.link.closed).code, CLOSE.success);
});

check("a peer that left a stream without an answer is doubted until it is heard", async ({ near, carry, sleep }) => {
  const far = carry();
  near.suspect();
  assert.equal(near.hasRoom, false);
  far.open(PROTOCOL);
  await sleep(10);
  assert.equal(near.hasRoom, true);
});

/**
 * Both sides open, write, pause, end and destroy streams at random. The received bytes must be a beginning of the sent
 * ones, or all of them.
 */
for (let seed = FIRST_SEED; seed < FIRST_SEED + 3 * SEEDS.length; seed++) {
  check(`random use (seed ${seed})`, async ({ near, carry, opened, sleep }) => {
    const random = new VirtualWorld({ seed }).random;
    const far = carry();
    const sent = new Map<Reader, { length: number; isOver: boolean }>();
    for (let step = 0; step < 400; step++) {
      const live = [...sent].filter(([, { isOver }]) => !isOver);
      const [reader, state] = live[random.below(Math.max(1, live.length))] ?? [];
      const dice = random.below(20);
      if (reader === undefined || state === undefined || dice === 0) {
        sent.set(new Reader((random.below(2) === 0 ? near : far).open(PROTOCOL)), { length: 0, isOver: false });
      } else if (dice < 14) {
        const length = 1 + random.below(100_000);
        reader.connection.write(sequence(state.length, length));
        state.length += length;
      } else if (dice === 14) {
        reader.connection.end();
        state.isOver = true;
      }
      if (random.below(10) === 0) await sleep(random.below(5));
    }
    for (const [reader, state] of sent) if (!state.isOver) reader.connection.end();
    await sleep(10);
    const there = opened.map((stream) => new Reader(stream));
    for (const reader of there) {
      if (random.below(2) === 0) reader.connection.pause();
      await sleep(random.below(3));
      reader.connection.resume();
      await reader.ended();
      reader.connection.end();
    }
    await Promise.all([...sent.keys(), ...there].map((reader) => reader.closed()));
    const lengths = (readers: readonly number[]): number[] => [...readers].sort((a, b) => a - b);
    assert.deepEqual(
      lengths(there.map(({ length }) => length)),
      lengths([...sent.values()].map(({ length }) => length)),
    );
    for (const reader of there) assert(Buffer.from(reader.bytes).equals(sequence(0, reader.length)));
  });
}

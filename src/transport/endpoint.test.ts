import { strict as assert } from "node:assert";
import { test } from "node:test";
import { never, newIdentity } from "../../test/features/transport/conformance-kit.ts";
import { type Env, LIMITS, type Logger, realEnv, silentLogger, VirtualWorld } from "../env/index.ts";
import { type Identity, type PeerId, Secret, UniqueId } from "../identity/index.ts";
import { CLOSE, DecodeError, encodeFrame, type Link, type LinkClose, KIND as WIRE_KIND } from "../wire/index.ts";
import { type CountingEndpoint, createEndpoint } from "./endpoint.ts";
import { LinkRefused, type ProtocolHandler } from "./endpoint-types.ts";
import { MemoryNetwork } from "./memory/network.ts";
import { FRAME as CARRIER_FRAME, CARRIER_PROTOCOL, encodeOpen } from "./multiplexer/frames.ts";
import { tlsTransport } from "./tls/transport.ts";
import { type Address, DialError, type Transport } from "./types.ts";

const CHAT = "mosaik/chat/1";
const OTHER = "mosaik/other/1";
const KIND = 16;
const NETWORK = UniqueId.from("prices");
const LONG = "a secret that is long enough";
const ROTATED = "the secret that comes after it";

/** The secret of a 0.1.0 node, which uses the text exactly as it was typed, including a line end. */
class ReleasedSecret extends Secret {
  override get formCount(): number {
    return 1;
  }
  override formOf(prover: PeerId, exported: Uint8Array, proof: Uint8Array): number | undefined {
    return super.formOf(prover, exported, proof) === 0 ? 0 : undefined;
  }
}

/** A node that echoes each frame and records how links ended. */
class Chat {
  readonly identity: Identity;
  readonly transport: Transport;
  readonly endpoint: CountingEndpoint;
  readonly links: Link[] = [];
  readonly closes: LinkClose[] = [];
  readonly bugs: unknown[] = [];
  readonly warnings: object[] = [];
  #onClose: () => void = () => {};

  constructor(bench: Bench, options: ChatOptions = {}) {
    this.identity = options.identity ?? newIdentity();
    const logger: Logger = { ...silentLogger, warn: (fields) => this.warnings.push(fields) };
    this.transport = bench.makeTransport(this.identity);
    this.endpoint = createEndpoint({
      env: bench.env,
      selfId: this.identity.peerId,
      transport: this.transport,
      network: options.network ?? NETWORK,
      secrets: (options.secrets ?? []).map((text) => new (options.isReleased ? ReleasedSecret : Secret)(text)),
      ...(options.advertise === undefined ? {} : { advertise: options.advertise }),
      logger,
      onBug: (cause) => this.bugs.push(cause),
    });
    this.endpoint.handle(CHAT, {
      frameBytesMax: 1024,
      versionMin: 1,
      versionMax: 1,
      features: 0,
      accept: () => ({ payload: Buffer.from("hello") }),
      onLink: (link) => this.serve(link),
      ...options.handler,
    });
    bench.chats.push(this);
  }

  serve(link: Link): void {
    this.links.push(link);
    link.start({
      onFrame: (kind, payload) => link.send(kind, Uint8Array.from(payload)),
      onClose: (close) => {
        this.closes.push(close);
        this.#onClose();
      },
    });
  }

  peer(): { id: Identity["peerId"]; addresses: readonly string[] } {
    return { id: this.identity.peerId, addresses: this.endpoint.addresses };
  }

  dial(to: Chat, payload = "knock", isCarried = false, signal = never()): Promise<Link> {
    return this.endpoint.dial(to.peer(), CHAT, { signal, isCarried, payload: () => Buffer.from(payload) });
  }

  async closed(count: number): Promise<void> {
    while (this.closes.length < count) {
      await new Promise<void>((resolve) => {
        this.#onClose = resolve;
      });
    }
  }
}

interface ChatOptions {
  readonly identity?: Identity;
  readonly network?: UniqueId;
  readonly secrets?: readonly string[];
  /** The node treats its secret as version 0.1.0 does. */
  readonly isReleased?: boolean;
  readonly advertise?: readonly string[];
  readonly handler?: Partial<ProtocolHandler>;
}

interface Bench {
  readonly env: Env;
  /** Addresses whose bytes do not arrive. Call `network.wake` once the set is empty, and the bytes arrive. */
  readonly held: Set<Address>;
  readonly network: MemoryNetwork;
  readonly chats: Chat[];
  makeTransport(identity: Identity): Transport;
}

/** Two listening nodes in one memory network. Nothing is blocked unless the test says so. */
async function pair(
  bench: Bench,
  ours: ChatOptions = {},
  theirs: ChatOptions = ours,
): Promise<readonly [a: Chat, b: Chat]> {
  const chats = [new Chat(bench, ours), new Chat(bench, theirs)] as const;
  for (const chat of chats) await chat.endpoint.listen();
  return chats;
}

function check(title: string, story: (bench: Bench) => Promise<void>): void {
  test(title, async () => {
    const world = new VirtualWorld({ seed: 1 });
    await world.run(async () => {
      const env = world.env("all");
      const held = new Set<Address>();
      const network = new MemoryNetwork({
        conditions: { isBlocked: (from, to) => to === "mute:1" || held.has(from) },
      });
      let count = 0;
      const makeTransport = (identity: Identity): Transport =>
        network.transport({ env, identity, address: `node:${++count}` });
      const bench: Bench = { env, held, network, chats: [], makeTransport };
      await story(bench);
      await Promise.all(bench.chats.map(({ endpoint }) => endpoint.close()));
      for (const chat of bench.chats) assert.deepEqual(chat.bugs, [], "no bug was reported");
      assert.equal(network.connectionCount, 0, "nothing is left");
    });
  });
}

/** Sends one frame and waits for its echo. */
function echo(link: Link, text: string): Promise<string> {
  return new Promise((resolve, reject) => {
    link.start({
      onFrame: (_kind, payload) => resolve(Buffer.from(payload).toString()),
      onClose: ({ code, reason }) => reject(new Error(`${code} ${reason}`)),
    });
    link.send(KIND, Buffer.from(text));
  });
}

async function assertRefused(dialling: Promise<Link>, code: number, by: LinkClose["by"]): Promise<void> {
  await assert.rejects(dialling, (error) => {
    assert(error instanceof LinkRefused, String(error));
    assert.deepEqual([error.close.code, error.close.by], [code, by], error.message);
    return true;
  });
}

check("a link carries frames, and both ends know of each other", async (bench) => {
  const [a, b] = await pair(bench);
  const link = await a.dial(b);
  assert.equal(await echo(link, "one"), "one");
  assert.deepEqual([link.remoteId, link.isInitiator], [b.identity.peerId, true]);
  assert.equal(Buffer.from(link.remotePayload).toString(), "hello");
  const far = b.links[0];
  assert(far !== undefined);
  assert.deepEqual([far.remoteId, far.isInitiator], [a.identity.peerId, false]);
  assert.equal(Buffer.from(far.remotePayload).toString(), "knock");
  assert.deepEqual([a.endpoint.links.size, b.endpoint.links.size], [1, 1]);
  await link.close(CLOSE.success, "done");
  await b.closed(1);
  assert.deepEqual([a.endpoint.links.size, a.endpoint.counters.linksClosed], [0, 1]);
  assert.equal(a.endpoint.counters.closed.get(CLOSE.success), 1);
});

check("a dial and the answer of `accept` may carry sections", async (bench) => {
  const answer = new Map([[17, Uint8Array.of(1, 2)]]);
  const accept: ProtocolHandler["accept"] = ({ sections }) =>
    sections.has(16) ? { payload: Uint8Array.of(), sections: answer } : { refuse: CLOSE.protocolViolation, reason: "" };
  const [a, b] = await pair(bench, { handler: { accept } });
  const link = await a.endpoint.dial(b.peer(), CHAT, {
    signal: never(),
    sections: ({ remoteId }) => new Map([[16, UniqueId.toBytes(remoteId)]]),
  });
  assert.deepEqual(link.remoteSections.get(17), answer.get(17));
  assert.deepEqual(b.links[0]?.remoteSections.get(16), UniqueId.toBytes(b.identity.peerId));
  a.serve(link);
});

check("addresses are what is advertised, or what is bound", async (bench) => {
  const [a, b] = await pair(bench, {}, { advertise: ["example.org:7"] });
  assert.deepEqual([a.endpoint.addresses, b.endpoint.addresses], [["node:1"], ["example.org:7"]]);
});

check("networks do not mix", async (bench) => {
  const [a, b] = await pair(bench, {}, { network: UniqueId.from("orders") });
  await assertRefused(a.dial(b), CLOSE.differentNetwork, "peer");
  assert.equal(a.endpoint.counters.refused.get(CLOSE.differentNetwork), 1);
  assert.equal(b.links.length, 0);
});

for (const [title, ours, theirs] of [
  ["another secret", [LONG], [ROTATED]],
  ["no secret, where one is needed", [], [LONG]],
  ["a secret, where none is needed", [LONG], []],
] as const) {
  check(`${title}: refused, and the operator hears of it once`, async (bench) => {
    const [a, b] = await pair(bench, { secrets: ours }, { secrets: theirs });
    await assertRefused(a.dial(b), CLOSE.invalidProof, "peer");
    await assertRefused(a.dial(b), CLOSE.invalidProof, "peer");
    assert.equal(a.warnings.length, 1);
    assert.equal(b.endpoint.links.size, 0);
    assert(!JSON.stringify([...a.warnings, ...b.warnings]).includes(LONG));
  });
}

check("secrets rotate one node at a time", async (bench) => {
  // The steps of a rotation: only the old secret; both accepted and the old one proved; both accepted and the new one
  // proved; only the new secret.
  const steps = [[LONG], [LONG, ROTATED], [ROTATED, LONG], [ROTATED]];
  for (const [i, secrets] of steps.entries()) {
    for (const others of steps.slice(Math.max(0, i - 1), i + 2)) {
      const [a, b] = await pair(bench, { secrets }, { secrets: others });
      const link = await a.dial(b);
      assert.equal(await echo(link, "still one network"), "still one network");
    }
  }
  const [first, last] = await pair(bench, { secrets: [LONG] }, { secrets: [ROTATED] });
  await assertRefused(first.dial(last), CLOSE.invalidProof, "peer");
});

for (const isReleased of [true, false]) {
  const peer = isReleased ? "a 0.1.0 peer" : "another peer";
  check(`a secret with any line end is the same one to ${peer}, whoever dials`, async (bench) => {
    const typed = [LONG, `${LONG}\n`, `${LONG}\r\n`];
    for (const [ours, theirs] of typed.flatMap((one) => typed.map((other) => [one, other] as const))) {
      const [a, b] = await pair(bench, { secrets: [ours] }, { secrets: [theirs], isReleased });
      for (const [from, to] of [
        [a, b],
        [b, a],
        [a, b],
      ] as const) {
        assert.equal(await echo(await from.dial(to), "one network"), "one network");
      }
      assert.deepEqual(a.warnings, []);
    }
  });
}

check("a peer is shown each form of a secret once a dial, also by several dials at a time", async (bench) => {
  const [a, b] = await pair(bench, { secrets: [LONG] }, { secrets: [`${LONG}\r\n`], isReleased: true });
  const links = await Promise.all([a.dial(b), a.dial(b), a.dial(b)]);
  for (const link of links) assert.equal(await echo(link, "in"), "in");
  const [c, d] = await pair(bench, { secrets: [LONG] }, { secrets: [ROTATED] });
  await assertRefused(c.dial(d), CLOSE.invalidProof, "peer");
  assert.equal(c.endpoint.counters.refused.get(CLOSE.invalidProof), 3);
});

check("a handler refuses with its own code, by what the hello says", async (bench) => {
  const refuse: Partial<ProtocolHandler> = {
    accept: ({ payload }, stream) => {
      assert.equal(stream.exportKey("x", payload, 8).length, 8);
      if (payload.length === 0) throw new DecodeError("an empty knock");
      return { refuse: CLOSE.groupNotFound, reason: `no ${Buffer.from(payload)}` };
    },
  };
  const [a, b] = await pair(bench, {}, { handler: refuse });
  await assertRefused(a.dial(b), CLOSE.groupNotFound, "peer");
  await assertRefused(a.dial(b, ""), CLOSE.protocolViolation, "peer");
  assert.equal(a.endpoint.counters.refused.get(CLOSE.groupNotFound), 1);
});

check("no common version is refused with the range", async (bench) => {
  const [a, b] = await pair(bench, {}, { handler: { versionMin: 2, versionMax: 3 } });
  await assertRefused(a.dial(b), CLOSE.versionMismatch, "peer");
  await assertRefused(b.dial(a), CLOSE.versionMismatch, "peer");
});

check("the highest common version and the common features are used", async (bench) => {
  const [a, b] = await pair(
    bench,
    { handler: { versionMax: 4, features: 0b0110 } },
    { handler: { versionMin: 2, versionMax: 7, features: 0b1100 } },
  );
  const link = await a.dial(b);
  assert.deepEqual([link.version, link.features], [4, 0b0100]);
  link.destroy();
});

check("oneself, nobody and an unspoken protocol are dial errors", async (bench) => {
  const [a, b] = await pair(bench);
  const failure = (name: string) => (error: unknown) => error instanceof DialError && error.failure === name;
  await assert.rejects(a.dial(a), failure("self"));
  const nobody = { id: undefined, addresses: ["nobody:1"] };
  await assert.rejects(a.endpoint.dial(nobody, CHAT, { signal: never() }), failure("unreachable"));
  const c = new Chat(bench);
  c.endpoint.handle(OTHER, { ...ACCEPT_ALL, onLink: (link) => c.serve(link) });
  await c.endpoint.listen();
  const unspoken = c.endpoint.dial(b.peer(), OTHER, { signal: never() });
  await assert.rejects(unspoken, failure("alpn-refused"));
  const [{ id }, address] = [b.peer(), b.endpoint.addresses[0] ?? ""];
  const proves = (protocol: string): Promise<boolean | undefined> =>
    a.endpoint.provesIdAt(id as PeerId, address, protocol, { signal: never() });
  assert.deepEqual(
    [await proves(CHAT), await proves(OTHER)],
    [true, false],
    "who does not speak it is another program",
  );
});

check("a peer that we are linked with at an address has proved its id there", async (bench) => {
  const [a, b] = await pair(bench);
  const { id, addresses } = b.peer();
  a.serve(await a.dial(b));
  assert.equal(await a.endpoint.provesIdAt(id, addresses[0] ?? "", CHAT, { signal: never() }), true);
  assert.equal(b.transport.counters.accepted, 1, "no other connection was made");
});

const ACCEPT_ALL = {
  frameBytesMax: 64,
  versionMin: 1,
  versionMax: 1,
  features: 0,
  accept: () => ({ payload: new Uint8Array(0) }),
} as const;

check("protocols go to their handlers", async (bench) => {
  const seen: string[] = [];
  const b = new Chat(bench);
  const a = new Chat(bench);
  for (const chat of [a, b]) {
    chat.endpoint.handle(OTHER, {
      ...ACCEPT_ALL,
      onLink: (link) => {
        seen.push(link.protocol);
        chat.serve(link);
      },
    });
    await chat.endpoint.listen();
  }
  const link = await a.endpoint.dial(b.peer(), OTHER, { signal: never() });
  assert.equal(await echo(link, "x"), "x");
  assert.deepEqual(seen, [OTHER]);
  assert.throws(() => a.endpoint.handle("late", { ...ACCEPT_ALL, onLink: () => {} }), /before the endpoint listens/);
});

check("garbage closes that link alone", async (bench) => {
  const [a, b] = await pair(bench);
  const good = await a.dial(b);
  const signal = never();
  const stranger = bench.makeTransport(newIdentity());
  const garbage = [
    Buffer.from("GET / HTTP/1.1\r\n\r\n"),
    encodeFrame(KIND, Buffer.from("no hello came before")),
    encodeFrame(WIRE_KIND.hello, Buffer.alloc(64, 0xff)),
  ];
  for (const bytes of garbage) {
    const connection = await stranger.dial(b.peer(), CHAT, { signal });
    const gone = new Promise<void>((resolve) => {
      const end = (): void => resolve();
      connection.start({ onData: () => {}, onEnd: () => connection.end(), onDrain: () => {}, onClose: end });
    });
    connection.write(bytes);
    await gone;
  }
  const { refused } = b.endpoint.counters;
  // Bytes of a foreign protocol look like a frame of another version.
  assert.deepEqual([refused.get(CLOSE.versionMismatch), refused.get(CLOSE.protocolViolation)], [1, 2]);
  assert.equal(await echo(good, "unharmed"), "unharmed");
  await stranger.close();
});

check("a peer that never says hello has another address tried beside it", async (bench) => {
  const mute = bench.makeTransport(newIdentity());
  await mute.listen([CHAT], () => {});
  const [a, b] = await pair(bench);
  const before = bench.env.clock.monotonicUs();
  const addresses = [...mute.localAddresses, ...b.endpoint.addresses];
  const link = await a.endpoint.dial({ id: undefined, addresses }, CHAT, { signal: never() });
  assert.equal(link.remoteId, b.identity.peerId);
  assert.equal(bench.env.clock.monotonicUs() - before, 1_500_000, "virtual time: the head start of who has answered");
  await mute.close();
});

check("an abort ends the dial with its reason, at any step", async (bench) => {
  const mute = bench.makeTransport(newIdentity());
  await mute.listen([CHAT], () => {});
  const [a] = await pair(bench);
  for (const addresses of [["mute:1"], mute.localAddresses]) {
    const controller = new AbortController();
    const reason = new Error("no longer wanted");
    const dialling = a.endpoint.dial({ id: undefined, addresses }, CHAT, { signal: controller.signal });
    bench.env.after(100, () => controller.abort(reason));
    await assert.rejects(dialling, (error) => error === reason);
  }
  await mute.close();
});

check("close says goodbye on all links, and ends handshakes", async (bench) => {
  const mute = bench.makeTransport(newIdentity());
  await mute.listen([CHAT], () => {});
  const [a, b] = await pair(bench);
  const ours = await a.dial(b);
  const answers: string[] = [];
  ours.start({ onFrame: (_kind, payload) => answers.push(Buffer.from(payload).toString()), onClose: () => {} });
  b.serve(await b.dial(a));
  const dialling = a.endpoint.dial({ id: undefined, addresses: mute.localAddresses }, CHAT, { signal: never() });
  const failed = assert.rejects(dialling, (error) => error instanceof DialError && error.failure === "unreachable");
  // A client that connects and stays silent keeps a handshake running on our side.
  await mute.dial(a.peer(), CHAT, { signal: never() });
  ours.send(KIND, Buffer.from("last words"));
  await new Promise<void>((resolve) => void bench.env.after(50, resolve));
  const closing = a.endpoint.close();
  assert.equal(a.endpoint.close(), closing, "idempotent");
  await closing;
  await failed;
  await b.closed(2);
  const expected = { code: CLOSE.gracefulShutdown, reason: "the node is shutting down", by: "peer" };
  assert.deepEqual(b.closes, [expected, expected]);
  assert.deepEqual(answers, ["last words"]);
  assert.equal(a.endpoint.links.size, 0);
  await assert.rejects(a.dial(b), (error) => error instanceof DialError && error.failure === "unreachable");
  await assert.rejects(b.dial(a), (error) => error instanceof DialError && error.failure === "unreachable");
  await mute.close();
});

check("close ends in time though a peer does not answer", async (bench) => {
  const [a, b] = await pair(bench);
  a.serve(await a.dial(b));
  bench.network.halfOpen("node:1", "node:2");
  const before = bench.env.clock.monotonicUs();
  await a.endpoint.close();
  assert.equal(bench.env.clock.monotonicUs() - before, 2_000_000, "virtual time: the deadline of a close");
});

check("a handler that throws is a bug of ours: it is reported, and only that link ends", async (bench) => {
  const bug = new Error("a bug");
  const broken = (): never => {
    throw bug;
  };
  const [a, b] = await pair(bench, {}, { handler: { onLink: broken } });
  a.serve(await a.dial(b));
  await a.closed(1);
  assert.deepEqual(b.bugs.splice(0), [bug]);
  const [c, d] = await pair(bench, {}, { handler: { accept: broken } });
  await assert.rejects(c.dial(d), (error) => error instanceof DialError && error.failure === "handshake-failed");
  assert.deepEqual(d.bugs.splice(0), [bug]);
});

check("a node has all the links to another one that its consumers of streams need", async (bench) => {
  const [a, b] = await pair(bench);
  for (let count = 1; count <= LIMITS.consumersPerNetworkMax + 1; count++) a.serve(await a.dial(b));
  assert.equal(b.links.length, LIMITS.consumersPerNetworkMax + 1);
  assert.equal(b.transport.counters.overLimit, 0);
});

const CARRIED = { handler: { features: 0b10, carriedFeature: 0b10 } };

/** Number of links that have a dedicated connection. The others use a carrier. */
const OWN = 2;

/** Opens links and checks that each echoes. The carried ones are dialled at the same time. */
async function dialMany(from: Chat, to: Chat, count: number): Promise<readonly Link[]> {
  const dial = async (isCarried: boolean): Promise<Link> => {
    const link = await from.dial(to, "knock", isCarried);
    from.serve(link);
    return link;
  };
  const dialAll = (length: number, isCarried: boolean): Promise<Link[]> =>
    Promise.all(Array.from({ length }, () => dial(isCarried)));
  const links = [...(await dialAll(OWN, false)), ...(await dialAll(count - OWN, true))];
  assert.equal(links.filter(({ isOpen }) => isOpen).length, count);
  return links;
}

check(
  "beyond the first links of a pair, all share one more connection, also if they are dialled at once",
  async (bench) => {
    const [a, b] = await pair(bench, { ...CARRIED, secrets: [LONG] });
    await dialMany(a, b, 100);
    assert.equal(b.transport.counters.accepted, OWN + 1);
    assert.equal(b.links.length, 100);
    assert.equal(a.endpoint.links.size, 101);
    // The peer opens its streams on the same carrier.
    await dialMany(b, a, 100);
    assert.equal(a.transport.counters.accepted, OWN);
    assert.equal(await echo(await b.dial(a, "knock", true), "over a carrier"), "over a carrier");
  },
);

check("both sides may dial at once", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  await Promise.all([dialMany(a, b, 50), dialMany(b, a, 50)]);
  const connections = a.transport.counters.accepted + b.transport.counters.accepted;
  assert(connections <= 2 * (OWN + 1), `${connections} connections`);
});

check("a peer that does not say that it knows carriers has a connection for each link", async (bench) => {
  const [a, b] = await pair(bench, CARRIED, {});
  await Promise.all([dialMany(a, b, 20), dialMany(b, a, 20)]);
  assert.deepEqual([a.transport.counters.accepted, b.transport.counters.accepted], [20, 20]);
});

check("when a carrier breaks, its links end, others stay, and the next dial makes a new one", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  const links = await dialMany(a, b, 20);
  for (const link of a.endpoint.links) if (link.protocol !== CHAT) link.destroy();
  await a.closed(20 - OWN);
  await b.closed(20 - OWN);
  assert.equal(links.filter(({ isOpen }) => isOpen).length, OWN);
  for (const { code } of [...a.closes, ...b.closes]) assert.equal(code, CLOSE.unexpectedClose);
  await dialMany(a, b, 5);
  assert.equal(b.transport.counters.accepted, 2 * (OWN + 1));
});

check("a carrier that became silent fails one dial, and not the next", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  await dialMany(a, b, 10);
  bench.network.halfOpen("node:1", "node:2");
  await assert.rejects(
    a.dial(b, "knock", true),
    (error) => error instanceof DialError && error.failure === "handshake-failed",
  );
  assert.equal(await echo(await a.dial(b, "knock", true), "anew"), "anew");
});

check("an idle carrier has one keep-alive for all of its links, and its silence ends them all", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  const links = await dialMany(a, b, 20);
  const before = links.map(({ sentBytes }) => sentBytes);
  await new Promise<void>((resolve) => void bench.env.after(30_000, resolve));
  const isCarried = links.map(({ sentBytes }, index) => sentBytes === before[index]);
  assert.equal(isCarried.filter(Boolean).length, 20 - OWN);
  assert.deepEqual([a.closes, b.closes], [[], []]);
  bench.network.halfOpen("node:1", "node:2");
  await Promise.all([a.closed(20), b.closed(20)]);
});

check("a dial that is given up ends at once, though it was to make a carrier", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  await dialMany(a, b, OWN);
  bench.network.crash("node:2", { silent: true });
  const controller = new AbortController();
  void bench.env.after(100, () => controller.abort(new Error("given up")));
  const beganUs = bench.env.clock.monotonicUs();
  await assert.rejects(a.dial(b, "knock", true, controller.signal), /given up/);
  assert(bench.env.clock.monotonicUs() - beganUs < 200_000, "by the simulated clock");
});

check("who waits for a carrier that closes right after its hello gets another one at once", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  await dialMany(a, b, OWN);
  const controller = new AbortController();
  const dials = [a.dial(b, "knock", true), a.dial(b, "knock", true, controller.signal)];
  const ended = Promise.allSettled(dials);
  while (b.transport.counters.accepted === OWN) await new Promise<void>((resolve) => void bench.env.after(0, resolve));
  bench.held.add("node:2");
  const carriers = (): Link[] => [...b.endpoint.links].filter(({ protocol }) => protocol !== CHAT);
  while (carriers().length === 0) await new Promise<void>((resolve) => void bench.env.after(0, resolve));
  for (const carrier of carriers()) void carrier.close(CLOSE.overloaded, "busy");
  controller.abort(new Error("given up"));
  bench.held.clear();
  bench.network.wake();
  const beganUs = bench.env.clock.monotonicUs();
  assert.deepEqual(
    (await ended).map(({ status }) => status),
    ["fulfilled", "rejected"],
  );
  assert(bench.env.clock.monotonicUs() - beganUs < 1_000_000, "by the simulated clock");
});

check("a peer has a few carriers, and no more", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  const dial = (): Promise<Link> => a.endpoint.dial(b.peer(), CARRIER_PROTOCOL, { signal: never() });
  for (let i = 0; i < LIMITS.carriersPerPeerMax; i++) (await dial()).start({ onFrame: () => {}, onClose: () => {} });
  await assert.rejects(dial(), (error) => error instanceof LinkRefused && error.close.code === CLOSE.overloaded);
});

check("a peer that opens streams and says nothing on them takes no places of others", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  const c = new Chat(bench, CARRIED);
  await c.endpoint.listen();
  await dialMany(c, b, OWN + 1);
  for (let carrier = 0; carrier < LIMITS.carriersPerPeerMax; carrier++) {
    const link = await a.endpoint.dial(b.peer(), CARRIER_PROTOCOL, { signal: never() });
    link.start({ onFrame: () => {}, onClose: () => {} });
    for (let i = 0; i < LIMITS.carriedStreamsMax; i++) link.send(CARRIER_FRAME.open, encodeOpen(2 * i + 1, CHAT));
  }
  await new Promise<void>((resolve) => void bench.env.after(100, resolve));
  assert.equal(await echo(await c.dial(b, "knock", true), "hello"), "hello");
});

check("the last words of carried links arrive before their carrier closes", async (bench) => {
  const [a, b] = await pair(bench, CARRIED);
  await dialMany(a, b, 20);
  await a.endpoint.close();
  await b.closed(20);
  for (const { code } of [...a.closes, ...b.closes]) assert.equal(code, CLOSE.gracefulShutdown);
});

test("over TLS: an authenticated peer frees its handshake slot for the next one", async () => {
  const env = realEnv();
  const limits = { handshakesPerAddressMax: 1 };
  const makeTransport = (identity: Identity): Transport => tlsTransport({ env, identity, listen: undefined, limits });
  const bench: Bench = { env, held: new Set(), network: new MemoryNetwork(), chats: [], makeTransport };
  const [a, b] = await pair(bench);
  for (let count = 1; count <= 3; count++) assert.equal(await echo(await a.dial(b), "x"), "x");
  await Promise.all(bench.chats.map(({ endpoint }) => endpoint.close()));
});

test("over TLS: frames, a wrong secret, and a close that says goodbye", async () => {
  const env = realEnv();
  const makeTransport = (identity: Identity): Transport => tlsTransport({ env, identity, listen: undefined });
  const bench: Bench = { env, held: new Set(), network: new MemoryNetwork(), chats: [], makeTransport };
  const [a, b] = await pair(bench, { secrets: [LONG] });
  const c = new Chat(bench, { secrets: [ROTATED] });
  // The side that refuses keeps the stream open until the reason has arrived.
  for (let i = 0; i < 20; i++) await assertRefused(c.dial(b), CLOSE.invalidProof, "peer");
  const link = await a.dial(b);
  a.serve(link);
  assert.equal(await echo(await a.dial(b), "x"), "x");
  await Promise.all(bench.chats.map(({ endpoint }) => endpoint.close()));
  await a.closed(1);
  for (const { code } of [...a.closes, ...b.closes]) assert.equal(code, CLOSE.gracefulShutdown);
});

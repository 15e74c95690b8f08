import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { never, newIdentity } from "../../test/features/transport/conformance-kit.ts";
import type { DirectoryChange, PeerDirectory, PeerEntry } from "../discovery/index.ts";
import { type Env, LIMITS, Problems, silentLogger, VirtualWorld } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { type CountingEndpoint, createEndpoint, isProofOfEnd, MemoryNetwork, RelayFull } from "../transport/index.ts";
import { CLOSE, type Link } from "../wire/index.ts";
import { CircuitProvider } from "./circuit-provider.ts";
import { decodeMessage, encodeMessage, RELAY_PROTOCOL, type RelayMessage } from "./messages.ts";
import { RelayServer } from "./relay-server.ts";

const CHAT = "mosaik/chat/1";
const VOTE = "mosaik/vote/1";
const IGNORE = { onFrame: () => {}, onClose: () => {} };

interface TestNode {
  readonly id: PeerId;
  readonly address: string;
  readonly endpoint: CountingEndpoint;
  readonly relays: CircuitProvider;
  /** The peers whose hellos arrived. */
  readonly hellos: PeerId[];
}

/** Endpoints with relays, which share one catalog instead of running discovery. */
class Bench {
  /** The addresses that do not respond to dials. */
  readonly hidden = new Set<string>();
  readonly network = new MemoryNetwork({ conditions: { dropsDial: (_, to) => this.hidden.has(to) } });
  readonly nodes: TestNode[] = [];
  readonly bugs: unknown[] = [];
  readonly #env: Env;
  readonly #entries = new Map<PeerId, PeerEntry>();

  constructor(env: Env) {
    this.#env = env;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#env.after(ms, resolve));
  }

  async start(
    kind: "relay" | "hidden" | "public",
    address = `10.0.0.${this.nodes.length + 1}:7000`,
  ): Promise<TestNode> {
    const [env, entries, identity, logger] = [this.#env, this.#entries, newIdentity(), silentLogger];
    const id = identity.peerId;
    if (kind === "hidden") this.hidden.add(address);
    const onBug = (cause: unknown): number => this.bugs.push(cause);
    const transport = this.network.transport({ env, identity, address });
    const network = UniqueId.from("test");
    const endpoint = createEndpoint({ env, selfId: id, transport, network, secrets: [], logger, onBug });
    const self = { id, addresses: [address], isRelay: kind === "relay", version: { startMs: 0 } };
    entries.set(id, self as unknown as PeerEntry);
    let tell = (_: DirectoryChange): void => {};
    const directory = {
      ...{ selfId: id, self, hasRelays: true, get: (peer: PeerId) => entries.get(peer) },
      onChange: (listener: typeof tell) => {
        tell = listener;
      },
      advertiseRelays: (relays: readonly PeerId[]) => Object.assign(self, { relays }),
    } as unknown as PeerDirectory;
    const problems = new Problems(env.clock, logger);
    const relays = new CircuitProvider({ env, problems, logger, endpoint, transport, directory, onBug });
    const hellos: PeerId[] = [];
    for (const protocol of [CHAT, VOTE])
      endpoint.handle(protocol, {
        isEssential: protocol === VOTE,
        ...{ frameBytesMax: 64, versionMin: 1, versionMax: 1, features: 0 },
        accept: (_, { remoteId }) => {
          hellos.push(remoteId);
          return { payload: new Uint8Array(0) };
        },
        onLink: (link) => link.start(IGNORE),
      });
    await endpoint.listen();
    for (const entry of entries.values()) if (entry.id !== id) tell({ type: "joined", entry });
    await this.sleep(1_500);
    const node = { id, address, endpoint, relays, hellos };
    this.nodes.push(node);
    return node;
  }

  /** Returns a link and how long its dial took. */
  async dial(
    from: TestNode,
    to: TestNode,
    address = to.address,
    protocol = CHAT,
  ): Promise<{ link: Link; tookMs: number }> {
    const startUs = this.#env.clock.monotonicUs();
    const link = await from.endpoint.dial({ id: to.id, addresses: [address] }, protocol, { signal: never() });
    link.start(IGNORE);
    return { link, tookMs: (this.#env.clock.monotonicUs() - startUs) / 1_000 };
  }
}

function check(title: string, scenario: (bench: Bench, relay: TestNode) => Promise<void>): void {
  test(title, () => {
    const world = new VirtualWorld({ seed: 1 });
    return world.run(async () => {
      const bench = new Bench(world.env("all"));
      await scenario(bench, await bench.start("relay"));
      await Promise.all(bench.nodes.map(({ relays, endpoint }) => relays.close().then(() => endpoint.close())));
      deepEqual(bench.bugs, []);
      equal(bench.network.connectionCount, 0);
    });
  });
}

check("a relay comes last: after a second of silence, or immediately after a failure", async (bench, relay) => {
  const [ada, bob, cyd] = [await bench.start("hidden"), await bench.start("hidden"), await bench.start("public")];
  equal((await bench.dial(ada, cyd)).link.relay, undefined);
  equal(relay.relays.server?.counters.opened, 0);
  const isQuick = async (...dial: Parameters<Bench["dial"]>): Promise<boolean> => {
    const { link, tookMs } = await bench.dial(...dial);
    equal(link.relay, relay.id);
    ok(tookMs < 100 || (tookMs >= 1_000 && tookMs < 1_100), `${tookMs} ms`);
    return tookMs < 100;
  };
  deepEqual([await isQuick(ada, bob), await isQuick(ada, bob)], [false, true]);
  await bench.sleep(61_000);
  equal(await isQuick(ada, bob), false);
  // The address leads to the dialer itself, or to a different peer.
  deepEqual([await isQuick(bob, ada, bob.address), await isQuick(cyd, ada, relay.address)], [true, true]);
  equal(await ada.endpoint.provesIdAt(bob.id, bob.address, CHAT, { signal: never() }), false, "dial-back is direct");
});

check("a failed dial proves an exit only at a host where the peer has been", async (bench) => {
  const [ada, bob, cyd] = [await bench.start("public"), await bench.start("public"), await bench.start("hidden")];
  for (const peer of [bob, cyd]) {
    await bench.dial(peer, ada);
    await peer.relays.close();
    await peer.endpoint.close();
  }
  await bench.start("public", bob.address);
  await rejects(bench.dial(ada, bob), isProofOfEnd);
  // At cyd's private address, ada finds nothing, or a different node.
  for (const address of ["192.168.1.2:7000", bench.nodes[0]?.address]) {
    await rejects(bench.dial(ada, cyd, address), (error: Error) => {
      ok(error.message.endsWith("the peer is not connected to the relay"), error.message);
      return !isProofOfEnd(error);
    });
  }
});

check("a relay that splices the wrong peer fails the dial before any hello", async (bench, relay) => {
  const [ada, bob, eve] = [await bench.start("hidden"), await bench.start("hidden"), await bench.start("hidden")];
  const server = relay.relays.server as RelayServer;
  const open = server.openCircuit.bind(server);
  server.openCircuit = (from) => open(from, eve.id);
  await rejects(bench.dial(ada, bob), { name: "DialError", message: /; relay \w+: / });
  equal(server.counters.opened, 1);
  deepEqual([eve.hellos, bob.hellos], [[], []]);
});

check(
  "a relay reserves places for essential links, and all are free again after 1,000 circuits",
  async (bench, relay) => {
    const [ada, bob] = [await bench.start("hidden"), await bench.start("hidden")];
    for (let round = 0; round < 4; round++) {
      const fill = (length: number, protocol: string) =>
        Promise.all(Array.from({ length }, () => bench.dial(ada, bob, bob.address, protocol)));
      const dials = await fill(192, CHAT);
      await rejects(bench.dial(bob, ada), /its limit of 192 stream and service circuits for one peer/);
      dials.push(...(await fill(64, VOTE)));
      await rejects(
        bench.dial(bob, ada, ada.address, VOTE),
        (error) => error instanceof RelayFull && /its limit of 256 circuits for one peer/.test(error.message),
      );
      for (const { link } of dials) {
        if (round % 2 === 0) link.destroy();
        else void link.close(CLOSE.success, "done");
      }
      await bench.sleep(100);
      equal(relay.relays.server?.circuitCount, 0);
    }
    deepEqual(relay.relays.server?.counters, { opened: 1_024, overLimit: 8 });
  },
);

check("a dial names the limit of a relay that accepts no more nodes", async (bench, relay) => {
  const bob = await bench.start("hidden");
  (relay.relays.server as RelayServer).hasRoomFor = () => false;
  const ada = await bench.start("hidden");
  await rejects(
    bench.dial(ada, bob),
    (error) => error instanceof RelayFull && /limit of 4096 nodes/.test(error.message),
  );
});

check("a node that is not a relay rejects relay links", async (bench) => {
  const [ada, bob] = [await bench.start("public"), await bench.start("public")];
  const dial = ada.endpoint.dial({ id: bob.id, addresses: [bob.address] }, RELAY_PROTOCOL, { signal: never() });
  await rejects(dial, /this node is not a relay/);
});

check("a relay that does not respond delays the next one by a second", async (bench, relay) => {
  for (let count = 0; count < 5; count++) bench.hidden.add((await bench.start("relay")).address);
  const ada = await bench.start("hidden");
  await bench.sleep(1_000);
  ok(relay.relays.server?.isLinked(ada.id));
});

test("a relay limits its links and circuits", () => {
  const pending = new Promise<never>(() => {});
  const token = new Uint8Array(1);
  const splice = () => ({ tokens: [token, token] as const, closed: pending, destroy: () => {} });
  const server = new RelayServer("relay" as PeerId, { splice });
  const peer = (number: number): PeerId => number.toString(16).padStart(64, "0") as PeerId;
  const closed: PeerId[] = [];
  const links = Array.from({ length: LIMITS.relayLinksMax + 1 }, (_, number) => {
    const remoteId = peer(number);
    const close = (): number => closed.push(remoteId);
    return { remoteId, isOpen: true, closed: pending, start: () => {}, send: () => true, close } as unknown as Link;
  });
  for (const link of links) server.onLink(link);
  deepEqual(closed, [peer(LIMITS.relayLinksMax)]);
  for (let number = 0; number < LIMITS.circuitsMax; number++) server.openCircuit(links[number], peer(number + 1));
  throws(() => server.openCircuit(links[3_000], peer(3_001)), /its limit of 2048 circuits$/);
});

test("the frames of 0.3.0 and 0.10.0 keep their bytes, and unknown kinds and further fields are skipped", () => {
  const [peer, token] = ["ab".repeat(32) as PeerId, Uint8Array.of(1, 2)];
  const frames: readonly (readonly [RelayMessage, number, string])[] = [
    [{ type: "request", number: 5, target: peer, isEssential: true }, 16, `05${peer}01`],
    [{ type: "grant", number: 5, token }, 17, "05020102"],
    [{ type: "deny", number: 5, reason: "no", isFull: true }, 18, "05026e6f01"],
    [{ type: "incoming", from: peer, token }, 19, `${peer}020102`],
    [{ type: "release" }, 20, ""],
    [{ type: "punch", number: 5, target: peer }, 21, `05${peer}`],
    [{ type: "incomingPunch", from: peer, token }, 22, `${peer}020102`],
    [{ type: "doubt", peer }, 23, peer],
  ];
  const bytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex, "hex"));
  for (const [message, kind, hex] of frames) {
    deepEqual(encodeMessage(message), [kind, bytes(hex)]);
    for (const more of ["", "ff"]) deepEqual(decodeMessage(kind, bytes(hex + more)), message);
  }
  equal(decodeMessage(24, token), undefined);
});

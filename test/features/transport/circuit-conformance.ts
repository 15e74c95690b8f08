import { strict as assert } from "node:assert";
import { suite } from "node:test";
import type { PeerId } from "../../../src/identity/index.ts";
import { parseAddress } from "../../../src/transport/address.ts";
import { type Circuit, DialError, type Splice, type Transport } from "../../../src/transport/types.ts";
import { type Check, checkOn, isDialError } from "./conformance.ts";
import {
  never,
  newIdentity,
  OTHER_PROTOCOL,
  PROTOCOL,
  passTime,
  Reader,
  type TransportBench,
  TransportNode,
} from "./conformance-kit.ts";

/** Tests that the circuits of every transport must pass. */
export function circuitConformance(name: string, makeBench: () => TransportBench): void {
  const check = checkOn(makeBench);
  suite(`${name}: circuits`, () => {
    handshakeTests(check);
    rejectionTests(check);
    tokenTests(check);
    endTests(check);
  });
}

/** Returns a bench in which every dial goes through one relay. */
export function throughRelay(bench: TransportBench): TransportBench {
  const transports = new Map<PeerId, Transport>();
  let starting: Promise<TransportNode> | undefined;
  return {
    ...bench,
    make(identity, listen) {
      const transport = bench.make(identity, listen);
      transports.set(identity.peerId, transport);
      transport.dial = async ({ id }, protocol, options) => {
        assert(id !== undefined);
        starting ??= TransportNode.listening(bench);
        const relay = await starting;
        const [ours, theirs] = relay.transport.splice().tokens;
        transports.get(id)?.acceptCircuit(identity.peerId, circuitAt(relay, theirs));
        return transport.dialCircuit(id, circuitAt(relay, ours), protocol, options);
      };
      return transport;
    },
  };
}

/** @param user - the node that uses the token, if that may be the relay itself */
export function circuitAt(relay: TransportNode, token: Uint8Array, user?: TransportNode): Circuit {
  return { relay: relay.identity.peerId, address: user === relay ? undefined : relay.address, token };
}

type Trio = Readonly<Record<"relay" | "a" | "b", TransportNode>>;

export async function startTrio(bench: TransportBench): Promise<Trio> {
  const start = (): Promise<TransportNode> => TransportNode.listening(bench);
  return { relay: await start(), a: await start(), b: await start() };
}

function dialWith({ relay, a, b }: Trio, token: Uint8Array, signal = never()) {
  return a.transport.dialCircuit(b.identity.peerId, circuitAt(relay, token, a), PROTOCOL, { signal });
}

function acceptWith({ relay, a, b }: Trio, token: Uint8Array): void {
  b.transport.acceptCircuit(a.identity.peerId, circuitAt(relay, token, b));
}

/** Connects `a` to `b` through the relay, which may be one of them. */
export async function openCircuit(trio: Trio, splice: Splice = trio.relay.transport.splice()) {
  acceptWith(trio, splice.tokens[1]);
  const here = new Reader(await dialWith(trio, splice.tokens[0]));
  return { splice, here, there: new Reader(await trio.b.next()) };
}

export async function assertCarries({ here, there }: Readonly<Record<"here" | "there", Reader>>): Promise<void> {
  for (const [from, to] of [
    [here, there],
    [there, here],
  ] as const) {
    const { length } = to;
    from.connection.write(Buffer.from("ping"));
    await to.until(() => to.length === length + 4 || to.closes.length > 0);
    assert(to.text.endsWith("ping") && to.closes.length === 0);
  }
}

function handshakeTests(check: Check): void {
  check("both ends know each other and the relay, and neither has an address", async (bench) => {
    const trio = await startTrio(bench);
    const { here, there } = await openCircuit(trio);
    const ends = [here.connection, there.connection];
    assert.deepEqual(
      ends.map(({ remoteId, relay, protocol, remoteAddress }) => [
        remoteId,
        relay,
        protocol,
        parseAddress(remoteAddress),
      ]),
      [trio.b, trio.a].map(({ identity }) => [identity.peerId, trio.relay.identity.peerId, PROTOCOL, undefined]),
    );
    const [ours, theirs] = ends.map((end) => end.exportKey("label", Uint8Array.of(1), 32));
    assert.deepEqual(ours, theirs);
    assert.equal(trio.relay.incomingCount, 0);
    assert(here.connection.areBytesLent, "the dialer reads without allocating, as on a direct connection");
  });

  for (const role of ["a", "b"] as const) {
    check(`a relay takes the socket itself to ${role === "a" ? "dial" : "accept"}`, async (bench) => {
      const nodes = await startTrio(bench);
      const trio = { ...nodes, [role]: nodes.relay };
      const circuit = await openCircuit(trio);
      const { here, there, splice } = circuit;
      await assertCarries(circuit);
      assert.deepEqual([here.connection.relay, there.connection.relay], [undefined, undefined]);
      assert.equal(parseAddress((role === "a" ? here : there).connection.remoteAddress), undefined);
      here.connection.destroy();
      await Promise.all([there.over(), splice.closed]);
      const second = await openCircuit(trio);
      second.splice.destroy();
      await (role === "a" ? second.there : second.here).over();
    });
  }
}

function rejectionTests(check: Check): void {
  check("a dial fails with wrong-peer if the relay splices a different peer", async (bench) => {
    const trio = await startTrio(bench);
    const impostor = await TransportNode.listening(bench);
    const { tokens, closed } = trio.relay.transport.splice();
    acceptWith({ ...trio, b: impostor }, tokens[1]);
    await assert.rejects(dialWith(trio, tokens[0]), isDialError("wrong-peer"));
    if (impostor.incomingCount > 0) await new Reader(await impostor.next()).over();
    else void impostor.next().then((connection) => connection.destroy());
    await closed;
  });

  check("the accepting end rejects a different peer", async (bench) => {
    const trio = await startTrio(bench);
    const { tokens, closed } = trio.relay.transport.splice();
    trio.b.transport.acceptCircuit(newIdentity().peerId, circuitAt(trio.relay, tokens[1]));
    await dialWith(trio, tokens[0]).then(
      (connection) => new Reader(connection).over(),
      isDialError("handshake-failed"),
    );
    await closed;
    assert.deepEqual([trio.b.incomingCount, trio.b.transport.counters.handshakesFailed], [0, 1]);
  });

  check("an unsupported protocol is alpn-refused", async (bench) => {
    const trio = { ...(await startTrio(bench)), b: new TransportNode(bench) };
    await trio.b.listen([OTHER_PROTOCOL]);
    await assert.rejects(openCircuit(trio), isDialError("alpn-refused"));
  });

  check("a relay that does not listen is unreachable", async (bench) => {
    const { relay, a, b } = await startTrio(bench);
    const circuit = { ...circuitAt(relay, relay.transport.splice().tokens[0]), address: await bench.nobody() };
    b.transport.acceptCircuit(a.identity.peerId, circuit);
    const dialing = a.transport.dialCircuit(b.identity.peerId, circuit, PROTOCOL, { signal: never() });
    await assert.rejects(dialing, isDialError("unreachable"));
    await passTime(a, b, 2);
    assert.equal(b.transport.counters.handshakesFailed, 1);
  });
}

function tokenTests(check: Check): void {
  check("a used, revoked or invented token closes only its own socket", async (bench) => {
    const trio = await startTrio(bench);
    const open = await openCircuit(trio);
    const [pending, revoked] = [trio.relay.transport.splice(), trio.relay.transport.splice()];
    revoked.destroy();
    const invented = pending.tokens[0].map((byte, i) => (i === 9 ? byte ^ 1 : byte));
    for (const token of [...open.splice.tokens, revoked.tokens[0], invented]) {
      await assert.rejects(dialWith(trio, token), isDialError("handshake-failed"));
    }
    await assert.rejects(dialWith({ ...trio, a: trio.relay }, invented), isDialError("unreachable"));
    await assertCarries(open);
    await assertCarries(await openCircuit(trio, pending));
  });

  check("the dialer may arrive long before the other side", async (bench) => {
    const trio = await startTrio(bench);
    for (const b of [trio.b, trio.relay]) {
      const { tokens } = trio.relay.transport.splice();
      const dialing = dialWith({ ...trio, b }, tokens[1]);
      await passTime(trio.a, trio.relay, 3);
      acceptWith({ ...trio, b }, tokens[0]);
      await assertCarries({ here: new Reader(await dialing), there: new Reader(await b.next()) });
    }
  });

  check("an abort ends the dial with its reason", async (bench) => {
    const trio = await startTrio(bench);
    for (const a of [trio.a, trio.relay]) {
      const controller = new AbortController();
      const dialing = dialWith({ ...trio, a }, trio.relay.transport.splice().tokens[0], controller.signal);
      await passTime(trio.a, trio.relay, 3);
      controller.abort(new Error("changed my mind"));
      await assert.rejects(dialing, /changed my mind/);
    }
  });
}

function endTests(check: Check): void {
  check("a splice closes when both ends have ended, and not before", async (bench) => {
    const trio = await startTrio(bench);
    const { splice, here, there } = await openCircuit(trio);
    let isClosed = false;
    void splice.closed.then(() => {
      isClosed = true;
    });
    here.connection.end();
    await there.ended();
    await passTime(trio.a, trio.relay, 3);
    assert(!isClosed);
    there.connection.end();
    await splice.closed;
  });

  check("destroying a splice closes both ends", async (bench) => {
    const { splice, here, there } = await openCircuit(await startTrio(bench));
    splice.destroy();
    await Promise.all([splice.closed, here.over(), there.over()]);
  });

  check("closing the relay ends open, waiting and later splices", async (bench) => {
    const trio = await startTrio(bench);
    const { splice, here, there } = await openCircuit(trio);
    const waiting = trio.relay.transport.splice();
    const failed = assert.rejects(dialWith(trio, waiting.tokens[0]), DialError);
    await passTime(trio.a, trio.relay, 3);
    await trio.relay.transport.close();
    await Promise.all([splice.closed, waiting.closed, trio.relay.transport.splice().closed]);
    await Promise.all([failed, here.over(), there.over()]);
  });
}

import { strict as assert } from "node:assert";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as tick } from "node:timers/promises";
import { newIdentity, PROTOCOL } from "../../../test/features/transport/conformance-kit.ts";
import { realEnv } from "../../env/index.ts";
import { parseAddress } from "../address.ts";
import type { TransportLimits } from "../connection-limits.ts";
import { TOKEN_BYTES, TOKEN_MARK } from "../relay-splices.ts";
import { tlsTransport } from "./transport.ts";

/** Starts a relay. Its clients are plain TCP sockets, because a relay does not look at what follows the token. */
async function startRelay(t: TestContext, limits: Partial<TransportLimits> = {}) {
  const relay = tlsTransport({ env: realEnv(), identity: newIdentity(), listen: undefined, limits });
  t.after(() => relay.close());
  await relay.listen([PROTOCOL], () => assert.fail("a relay gets no connection from a circuit"));
  const { host = "", port = 0 } = parseAddress(relay.localAddresses[0] ?? "") ?? {};
  const client = (...parts: readonly Uint8Array[]): Socket => {
    const socket = connect({ host, port, noDelay: true }).on("error", () => {});
    t.after(() => socket.destroy());
    socket.write(Buffer.concat(parts));
    return socket;
  };
  return { relay, client };
}

const closed = (socket: Socket): Promise<unknown> => new Promise((resolve) => socket.resume().once("close", resolve));
const read = async (socket: Socket): Promise<string> => String((await once(socket, "data"))[0]);

test("a token may arrive byte by byte, or together with what follows it", async (t) => {
  const { relay, client } = await startRelay(t);
  const [first, second] = relay.splice().tokens;
  assert.notEqual(first[0], 0x16);
  const [eager, slow] = [client(first, Buffer.from("hello")), client()];
  await once(slow, "connect");
  for (const byte of second) {
    slow.write(Uint8Array.of(byte));
    await tick();
    await tick();
  }
  slow.write("back");
  assert.deepEqual(await Promise.all([read(slow), read(eager)]), ["hello", "back"]);
});

test("an incomplete token closes its socket when it ends or times out, and stays valid", async (t) => {
  const { relay, client } = await startRelay(t, { handshakeTimeoutMs: 150 });
  const [first, second] = relay.splice().tokens;
  const part = first.subarray(0, TOKEN_BYTES - 1);
  await Promise.all([closed(client(part).end()), closed(client(part))]);
  assert.equal(relay.counters.handshakesTimedOut, 1);
  client(first, Buffer.from("hello"));
  assert.equal(await read(client(second)), "hello");
});

test("a node without a splice closes a socket that sends a token, without waiting for a handshake", async (t) => {
  const { relay, client } = await startRelay(t);
  await closed(client(new Uint8Array(TOKEN_BYTES).fill(TOKEN_MARK)));
  assert.equal(relay.counters.handshakesTimedOut, 0);
});

test("a side that leaves before the other arrives closes the splice", async (t) => {
  const { relay, client } = await startRelay(t);
  const splice = relay.splice();
  const start = performance.now();
  await Promise.all([closed(client(splice.tokens[0]).end()), splice.closed]);
  assert(performance.now() - start < 4_000, "it closed before its tokens expired");
});

test("1,000 circuits from one address use up no slot for incoming connections, and all of them close", async (t) => {
  const { relay, client } = await startRelay(t, { connectionsPerAddressMax: 20 });
  const open = async () => {
    const splice = relay.splice();
    const [near, far] = [client(splice.tokens[0], Buffer.from("x")), client(splice.tokens[1])];
    await read(far);
    return { splice, near, far };
  };
  for (let round = 0; round < 20; round++) {
    const circuits = [];
    while (circuits.length < 50) circuits.push(...(await Promise.all(Array.from({ length: 10 }, open))));
    for (const [i, { near }] of circuits.entries()) {
      if (i % 2 === 0) near.resume().end();
      else near.resetAndDestroy();
    }
    await Promise.all(circuits.flatMap(({ splice, far }) => [splice.closed, closed(far)]));
  }
  assert.equal(relay.counters.overLimit, 0);
});

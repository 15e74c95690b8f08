// biome-ignore-all lint/suspicious/noExplicitAny: replies are JSON
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { Agent, createServer, type IncomingMessage, request, type Server } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import fastify from "fastify";
import { Hono } from "hono";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import { LIMITS } from "../../../src/env/index.ts";
import { gateway } from "../../../src/gateway/index.ts";
import { handler } from "../../../src/http/index.ts";
import { type CollectionGroup, Network } from "../../../src/index.ts";
import { until } from "../../support/until.ts";
import { COLLECTIONS, Doors, Orders, SESSION, TOKEN } from "./kit.ts";

const headers = { authorization: `Bearer ${TOKEN}` };
const SIZE = { calls: [["orders", "size"]] };
const WATCH = { watch: ["orders", { initial: true }] };
const TAKE = { calls: [["mails", "take", { worker: SESSION, leaseMs: 300_000, waitMs: 60_000 }]] };

let network: Network;
let group: CollectionGroup;
before(async () => {
  network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
  group = network.collections.join("shop", { expect: 1 });
  await group.when.online();
});
after(() => network.close());

const POLLING = { withinMs: 10_000 };

async function start() {
  await group.collection(Orders).clear();
  const calls = gateway({ group, collections: COLLECTIONS, token: TOKEN });
  const app = new Hono().all("/mosaik", (c) => calls.fetch(c.req.raw, c.env));
  const post = async (body: object, init?: RequestInit) =>
    app.request("/mosaik", { method: "POST", headers, body: JSON.stringify(body), ...init });
  const openRequests = () => internalsOf(group)?.member.remoteStats?.openRequests;
  const untilOpen = (count: number) => until(() => openRequests() === count, POLLING);
  return { calls, app, post, openRequests, untilOpen, [Symbol.asyncDispose]: () => calls.close() };
}

describe("a gateway's `fetch`, in Hono", () => {
  it("answers calls, and explains a wrong method or a body that was already read", async () => {
    await using shop = await start();
    const value = "é".repeat(200_000);
    await shop.post({ calls: [["orders", "set", "a", value]] });
    const reply: any = await (await shop.post({ calls: [["orders", "get", "a"]] })).json();
    equal(reply.answers[0].result, value);
    equal((await shop.post(SIZE, { headers: {} })).status, 401);
    equal((await shop.post(SIZE, { body: null })).status, 400);
    equal((await shop.app.request("/mosaik")).status, 405);
    const used = new Request("http://127.0.0.1/", { method: "POST", headers, body: "{}" });
    await used.text();
    match(await (await shop.calls.fetch(used)).text(), /already read the body/);
    await shop.untilOpen(0);
  });

  it("names the right handler when it gets the other kind of request", async () => {
    await using shop = await start();
    const web = new Request("http://127.0.0.1/", { method: "POST" });
    throws(() => shop.calls(web as never, {} as never), { code: "bad-option", message: /call its `fetch`/ });
    throws(() => handler(network)(web as never, {} as never), { code: "bad-option", message: /`fetchHandler`/ });
    await rejects(shop.calls.fetch({ headers } as never), { code: "bad-option", message: /`c.req.raw`/ });
  });

  it("stops reading a body without end", async () => {
    await using shop = await start();
    let bytes = 0;
    const body = new ReadableStream({
      pull(stream) {
        bytes += 65_536;
        stream.enqueue(new Uint8Array(65_536));
      },
    });
    equal((await shop.post({}, { body, duplex: "half" })).status, 413);
    await setImmediate();
    ok(bytes < 2 * LIMITS.remoteRequestBytesMax, `${bytes}`);
  });

  it("sends a watch only as fast as it is read, and drops a stalled reader when it closes", async () => {
    await using shop = await start();
    const orders = group.collection(Orders);
    await Promise.all(Array.from({ length: 50 }, (_, at) => orders.set(`${at}`, "x".repeat(10_000))));
    const [reading, stalled] = [await shop.post(WATCH), await shop.post(WATCH)];
    let lines = "";
    for await (const chunk of reading.body ?? []) {
      lines += Buffer.from(chunk);
      if (lines.split("\n").filter(Boolean).length >= 50) break;
    }
    await shop.untilOpen(1);
    await shop.calls.close();
    await rejects(stalled.text(), /did not read in time/);
  });

  it("frees the request of a client that leaves while it sends, waits or watches", async () => {
    await using shop = await start();
    const leaving = new AbortController();
    const { signal } = leaving;
    const broken = new ReadableStream({ pull: (stream) => stream.error(new Error("reset")) });
    equal((await shop.post({}, { body: broken, duplex: "half" })).status, 502);
    const waits = [shop.post(TAKE, { signal }), shop.post({}, { signal, body: new ReadableStream(), duplex: "half" })];
    const watch = await shop.post(WATCH, { signal });
    await shop.untilOpen(3);
    leaving.abort();
    for (const wait of [...waits, shop.post(TAKE, { signal })]) equal((await wait).status, 502);
    equal((await watch.text()).trim(), "");
    await shop.untilOpen(0);
  });

  it("ends waits and watches on `close`, and rejects later requests", async () => {
    await using shop = await start();
    const [wait, watch] = [shop.post(TAKE), await shop.post(WATCH)];
    await shop.post({ calls: [["orders", "set", "a", 1]] });
    // On a busy host, the watch may not have sent the event by the time that the write is answered.
    const reader = (watch.body as ReadableStream<Uint8Array>).getReader();
    let [text, isOver] = ["", false];
    const read = async (): Promise<void> => {
      const { done, value = [] } = await reader.read();
      [text, isOver] = [text + Buffer.from(value).toString(), done];
    };
    while (!isOver && !text.includes('"key":"a"')) await read();
    equal(isOver, false);
    await shop.calls.close();
    match(await (await wait).text(), /"result"/);
    while (!isOver) await read();
    equal((await shop.post(SIZE)).status, 503);
  });

  it("lifts Bun's idle timeout until it has answered", async () => {
    await using shop = await start();
    const seconds: number[] = [];
    const server = { requestIP() {}, timeout: (_request: Request, value: number) => seconds.push(value) };
    await shop.app.request("/mosaik", { method: "POST", headers, body: JSON.stringify(SIZE) }, server);
    deepEqual(seconds, [255, 10]);
  });

  it("ignores quotes around a token, on either side", async () => {
    const authorize = (known: string) => (given: string) =>
      given === known ? { id: "a", read: true as const } : undefined;
    const quoted = `"${TOKEN}"`;
    for (const [access, accepted] of [
      [{ token: TOKEN }, [TOKEN, quoted, `'${TOKEN}'`]],
      [{ token: quoted }, [TOKEN, quoted]],
      [{ authorize: authorize(TOKEN) }, [TOKEN, quoted]],
      [{ authorize: authorize(quoted) }, [quoted]],
    ] as const) {
      const { fetch } = gateway({ group, collections: [Orders], ...access });
      const statusOf = async (token: string) => {
        const init = { method: "POST", headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(SIZE) };
        return (await fetch(new Request("http://127.0.0.1/", init))).status;
      };
      for (const token of accepted) equal(await statusOf(token), 200);
      for (const token of ['""', `"${TOKEN}`, `"${TOKEN}x"`]) equal(await statusOf(token), 401);
    }
  });
});

describe("a mounted gateway", () => {
  /** This client never closes a connection. */
  async function send(server: Pick<Server, "address">, body: object): Promise<IncomingMessage> {
    const { port } = server.address() as AddressInfo;
    const options = { host: "127.0.0.1", port, method: "POST", headers, agent: new Agent({ keepAlive: true }) };
    return (await once(request(options).end(JSON.stringify(body)), "response"))[0];
  }

  it("lets `node:http` and Fastify close while clients watch and wait, and keeps serving its other servers", async (t) => {
    await using shop = await start();
    const app = fastify().post("/", { onRequest: shop.calls }, () => {});
    await app.listen({ host: "127.0.0.1", port: 0 });
    const plain = createServer({ keepAliveTimeout: 600_000 }, shop.calls).listen(0, "127.0.0.1");
    // Behind a sticky balancer, a server is handed its sockets and never listens.
    const handed = createServer(shop.calls);
    const balancer = createTcpServer((socket) => handed.emit("connection", socket)).listen(0, "127.0.0.1");
    t.after(() => {
      for (const server of [plain, app.server]) server.close().closeAllConnections();
      balancer.close();
    });
    await once(balancer, "listening");
    const staying = await send(balancer, WATCH);
    t.after(() => staying.destroy());

    await using _lease = await group.collection(Doors).acquire("front");
    await shop.post({ session: SESSION, seq: 1, calls: [["doors", "acquire", "front", { claim: 1, wait: true }]] });
    const renew = { session: SESSION, calls: [["doors", "renew", "front", { claim: 1, waitMs: 60_000 }]] };
    const waits = [send(app.server, TAKE), send(plain, renew)];
    const watches = [text(await send(app.server, WATCH)), text(await send(plain, WATCH))];
    await shop.untilOpen(5);
    const signal = AbortSignal.timeout(10_000);
    const closed = [app.server, plain.close()].map((server) => once(server, "close", { signal }));
    await Promise.all([app.close(), ...closed, ...watches]);
    for (const response of await Promise.all(waits)) {
      equal(response.headers.connection, "close");
      match(await text(response), /"result"/);
    }
    await shop.untilOpen(1);
    equal(staying.complete, false);
  });

  it("works under Fastify's `inject`, and leaves no timer behind", async () => {
    await using shop = await start();
    const app = fastify().post("/", { onRequest: shop.calls }, () => {});
    const inject = (payload: object, more = {}) => app.inject({ method: "POST", url: "/", headers, payload, ...more });
    const replies = [await inject(SIZE), await inject(SIZE, { headers: {} })];
    deepEqual(
      replies.map(({ statusCode }) => statusCode),
      [200, 401],
    );
    // A timer that waits for the rest of a body listens for the socket's end.
    for (const { raw } of replies) equal(raw.req.socket.listenerCount("close"), 0);
    await group.collection(Orders).set("a", "x".repeat(200_000));
    const stalled = (await inject(WATCH, { payloadAsStream: true })).stream();
    await until(() => stalled.readableLength >= 200_000, POLLING);
    await shop.calls.close();
    equal(shop.openRequests(), 0);
  });
});

import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import express from "express";
import { Certificate } from "../../test/support/access/authority.ts";
import { closeServer } from "./close-server.ts";

const GET = "GET / HTTP/1.1\r\nHost: shop\r\n\r\n";
const LAST_ANSWER = /^HTTP\/1.1 200 .*\r\nConnection: close\r\n.*\r\n\r\nlast$/s;
/** With this, a test hangs unless its connections close for a better reason. */
const NO_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY };

/** A server that leaves each response to the test. */
async function start(t: TestContext, scheme = "http") {
  const root = scheme === "https" ? await Certificate.root("root") : undefined;
  const options = { keepAliveTimeout: 0 };
  const server: Server = root
    ? createTlsServer({ ...options, key: root.keyPem, cert: root.pem })
    : createServer(options);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const track = (socket: Socket): Socket => {
    t.after(() => socket.destroy());
    return socket;
  };
  const openTcp = (): Socket => track(connect(address));
  const open = (): Socket => (root ? track(connectTls({ ...address, rejectUnauthorized: false })) : openTcp());
  const request = async (socket: Socket): Promise<ServerResponse> => {
    socket.write(GET);
    return (await once(server, "request"))[1];
  };
  const stoppedListening = async (): Promise<void> => {
    while (server.listening) await new Promise(setImmediate);
  };
  return { server, open, openTcp, request, stoppedListening };
}

for (const scheme of ["http", "https"])
  describe(`\`closeServer\` with ${scheme}`, { concurrency: true, timeout: 60_000 }, () => {
    it("refuses new connections, and answers a request in flight with `Connection: close`", async (t) => {
      const { server, open, request, stoppedListening } = await start(t, scheme);
      const socket = open();
      const response = await request(socket);
      const closed = closeServer(server, NO_TIMEOUT);
      await stoppedListening();
      await rejects(once(open(), "connect"), { code: "ECONNREFUSED" });
      response.end("last");
      match(await text(socket), LAST_ANSWER);
      await closed;
    });

    it("overrides a `Connection` header that the application sets, as a proxy middleware does", async (t) => {
      const { server, open, request, stoppedListening } = await start(t, scheme);
      const [first, second] = [open(), open()];
      const [set, passed] = [await request(first), await request(second)];
      const closed = closeServer(server, NO_TIMEOUT);
      await stoppedListening();
      set.setHeader("connection", "keep-alive").end("last");
      passed.writeHead(200, { connection: "keep-alive", "content-length": 4 }).end("last");
      for (const socket of [first, second]) match(await text(socket), /\r\nConnection: close\r\n.*last$/s);
      await closed;
    });

    it("answers one last request on an idle connection, and closes the connections that stay idle", async (t) => {
      const { server, open, openTcp, request, stoppedListening } = await start(t, scheme);
      const [racing, idle] = [open(), open()];
      for (const socket of [racing, idle]) {
        (await request(socket)).end();
        await once(socket, "data");
      }
      const unused = openTcp();
      await once(server, "connection");
      const closed = closeServer(server, NO_TIMEOUT);
      await stoppedListening();
      server.on("request", (_request, response) => response.end("last"));
      racing.write(GET);
      match(await text(racing), LAST_ANSWER);
      deepEqual(await Promise.all([text(idle), text(unused), closed]), ["", "", undefined]);
    });

    it("lets a response whose headers are sent finish, and keeps its promise of keep-alive", async (t) => {
      const { server, open, request } = await start(t, scheme);
      const [socket, idle] = [open(), open()];
      (await request(idle)).end();
      const response = await request(socket);
      response.writeHead(200, { "content-length": 4 }).flushHeaders();
      match(`${await once(socket, "data")}`, /Connection: keep-alive/);
      const closed = closeServer(server, NO_TIMEOUT);
      await text(idle);
      response.end("body");
      equal(`${await once(socket, "data")}`, "body");
      (await request(socket)).end("last");
      match(await text(socket), LAST_ANSWER);
      await closed;
    });

    it("sends all of a large response that has ended to a slow client", async (t) => {
      const { server, open, request } = await start(t, scheme);
      const [socket, idle] = [open(), open()];
      (await request(idle)).end();
      const body = "x".repeat(16 * 2 ** 20);
      (await request(socket)).end(body);
      const closed = closeServer(server, NO_TIMEOUT);
      await text(idle);
      equal((await text(socket)).split("\r\n\r\n")[1]?.length, body.length);
      await closed;
    });

    it("loses nothing of a response that is still in the kernel when its connection closes", async (t) => {
      const { server, open, request } = await start(t, scheme);
      const socket = open();
      const body = "x".repeat(2 ** 19);
      (await request(socket)).end(body);
      const closed = closeServer(server, NO_TIMEOUT);
      // A kernel with small buffers does not take the whole response before the client reads.
      await Promise.race([closed, sleep(2_000, undefined, { ref: false })]);
      equal((await text(socket)).split("\r\n\r\n")[1]?.length, body.length);
      await closed;
    });

    it("keeps an event stream and a WebSocket open until the timeout, which a second call can shorten", async (t) => {
      const { server, open, request } = await start(t, scheme);
      const [events, upgraded, idle] = [open(), open(), open()];
      (await request(idle)).end();
      const response = await request(events);
      response.flushHeaders();
      upgraded.write("GET / HTTP/1.1\r\nHost: shop\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
      const [, socket] = await once(server, "upgrade");
      const closed = closeServer(server, NO_TIMEOUT);
      await text(idle);
      response.write("event");
      socket.write("frame");
      equal(`${await once(upgraded, "data")}`, "frame");
      await Promise.all([closeServer(server, { timeoutMs: 50 }), closed, text(upgraded)]);
      match(await text(events), /\r\nevent\r\n$/);
    });
  });

describe("`closeServer`", { timeout: 60_000 }, () => {
  it("answers the connections that wait to be accepted", async (t) => {
    const { server, open } = await start(t);
    server.on("request", (_request, response) => response.end("last"));
    const sockets = Array.from({ length: 8 }, open);
    for (const socket of sockets) socket.write(GET);
    const closed = closeServer(server, NO_TIMEOUT);
    for (const answer of await Promise.all(sockets.map(text))) match(answer, /^HTTP\/1.1 200 .*\r\n\r\nlast$/s);
    await closed;
  });

  it("waits for a connection that was handed to a server that does not listen", async (t) => {
    const server = createServer();
    const balancer = createTcpServer((socket) => server.emit("connection", socket)).listen(0, "127.0.0.1");
    t.after(() => balancer.close());
    await once(balancer, "listening");
    const socket = connect((balancer.address() as AddressInfo).port, "127.0.0.1");
    socket.write(GET);
    const [, response] = await once(server, "request");
    const closed = closeServer(server, NO_TIMEOUT).then(() => response.writableEnded);
    await once(server, "close");
    await new Promise(setImmediate);
    response.end("last");
    match(await text(socket), LAST_ANSWER);
    equal(await closed, true);
  });

  it("falls back on the server's methods on a runtime that lists no connections", async (t) => {
    const { server, open, request } = await start(t);
    const { getOwnPropertySymbols } = Object;
    t.mock.method(Object, "getOwnPropertySymbols", (one: object) => (one === server ? [] : getOwnPropertySymbols(one)));
    t.mock.method(process as unknown as { _getActiveHandles(): [] }, "_getActiveHandles", () => []);
    const [idle, stuck] = [open(), open()];
    (await request(idle)).end();
    await request(stuck);
    const closed = closeServer(server, NO_TIMEOUT);
    await text(idle);
    await Promise.all([closeServer(server, { timeoutMs: 0 }), closed]);
    equal(await text(stuck), "");
  });

  it("resolves for a server that has closed or never listened, and leaves it as it was", async (t) => {
    const { server } = await start(t);
    for (const one of [server, server, createServer()]) await closeServer(one, NO_TIMEOUT);
    equal(server.listenerCount("request"), 0);
    equal(server.closeIdleConnections, createServer().closeIdleConnections);
  });

  it("rejects an application in place of its server, and invalid options", async (t) => {
    const { server } = await start(t);
    await rejects(closeServer(express() as never), { code: "bad-option", message: /result of `app.listen\(\)`/ });
    for (const options of [{ timeoutMs: "soon" }, { timeout: 5 }, 5_000, () => {}])
      await rejects(closeServer(server, options as never), { code: "bad-option" });
    equal(server.listening, true);
  });
});

import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Session, connect, createSecureServer, createServer, type Http2Server } from "node:http2";
import { type AddressInfo, connect as connectTcp, createServer as createTcpServer, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, it, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { build } from "esbuild";
import { Certificate } from "../../test/support/access/authority.ts";
import { closeServer } from "./close-server.ts";

/** With this, a test hangs unless its connections close for a better reason. */
const NO_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY };
/** The connection preface, with an empty SETTINGS frame. */
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/** A HEADERS frame that requests `http://a/` on stream 1. */
const GET = "\0\0\x06\x01\x05\0\0\0\x01\x82\x86\x84\x01\x01a";

/** A server that leaves each response to the test. */
async function start(t: TestContext, kind: string) {
  const root = kind === "plain" ? undefined : await Certificate.root("root");
  const server = root
    ? (createSecureServer({ key: root.keyPem, cert: root.pem, allowHTTP1: kind === "allowHTTP1" }) as Http2Server)
    : createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const openSocket = (options: object = {}, protocol = "h2"): Socket => {
    const all = { ...address, ...options, rejectUnauthorized: false, ALPNProtocols: [protocol] };
    const socket = root ? connectTls(all) : connectTcp(all);
    t.after(() => socket.destroy());
    return socket;
  };
  const open = async (options?: object): Promise<ClientHttp2Session> => {
    const session = connect("http://shop", { createConnection: () => openSocket(options) });
    await once(session, "remoteSettings");
    return session;
  };
  const request = async (session: ClientHttp2Session) => {
    const answer = text(session.request());
    const [stream] = await once(server, "stream");
    stream.respond();
    return { stream, answer };
  };
  return { server, address, open, openSocket, request };
}

for (const kind of ["plain", "TLS", "allowHTTP1"])
  describe(`\`closeServer\` with HTTP/2 (${kind})`, { concurrency: true, timeout: 60_000 }, () => {
    it("sends GOAWAY to idle and busy sessions, and answers a request in flight", async (t) => {
      const { server, open, request } = await start(t, kind);
      const [idle, busy] = [await open(), await open()];
      const { stream, answer } = await request(busy);
      const closed = closeServer(server, NO_TIMEOUT);
      await Promise.all([once(idle, "goaway"), once(busy, "goaway"), once(idle, "close")]);
      stream.end("last");
      equal(await answer, "last");
      await closed;
    });

    it("closes an idle session whose client does not read, but not a session with a slow request", async (t) => {
      const { server, open, openSocket, request } = await start(t, kind);
      const { stream, answer } = await request(await open());
      openSocket({ allowHalfOpen: true }).write(PREFACE);
      const [session] = await once(server, "session");
      await once(session, "remoteSettings");
      const closed = closeServer(server, NO_TIMEOUT);
      while ((await new Promise((resolve) => server.getConnections((_, count) => resolve(count)))) !== 1)
        await new Promise((resolve) => setTimeout(resolve, 20));
      stream.end("last");
      equal(await answer, "last");
      await closed;
    });

    it("closes an idle session that has served a request", async (t) => {
      const { server, open, request } = await start(t, kind);
      const session = await open();
      const { stream, answer } = await request(session);
      stream.end("last");
      equal(await answer, "last");
      await Promise.all([once(session, "goaway"), closeServer(server, NO_TIMEOUT)]);
    });

    for (const when of ["before", "after"])
      it(`waits for a stalled client to receive a response that ended ${when} the call`, async (t) => {
        const { server, address, openSocket } = await start(t, kind);
        const stalled = openSocket({ allowHalfOpen: true });
        stalled.write(PREFACE + GET, "latin1");
        const [[serverSide], [stream]] = await Promise.all([once(server, "connection"), once(server, "stream")]);
        stream.respond();
        const end = () => once(stream.end("last"), "close");
        if (when === "before") await end();
        // This connection stands in for a clock: it becomes idle last, so no other is closed as idle after it.
        const unused = connectTcp({ ...address, allowHalfOpen: true }).on("error", () => {});
        t.after(() => unused.destroy());
        const unusedClosed = once((await once(server, "connection"))[0], "close");
        const closed = closeServer(server, NO_TIMEOUT);
        while (server.listening) await new Promise(setImmediate);
        if (when === "after") await end();
        const client = kind === "plain" ? unused : openSocket({ socket: unused, allowHalfOpen: true });
        client.on("error", () => {}).write(PREFACE);
        await unusedClosed;
        await new Promise(setImmediate);
        equal(serverSide.destroyed, false);
        match(await text(stalled.end()), /last/);
        await closed;
      });

    it("answers every request that it has handled, while a proxy sends one on each tick", async (t) => {
      const { server, open } = await start(t, kind);
      let [handled, answered] = [0, 0];
      server.on("request", (_request, response) => {
        handled++;
        setImmediate(() => response.end("paid"));
      });
      const session = await open();
      const requests: Promise<unknown>[] = [];
      let closed: Promise<void> | undefined;
      for (; !session.closed && !session.destroyed; await new Promise(setImmediate)) {
        const request = session.request().on("data", () => answered++);
        requests.push(new Promise((resolve) => request.on("error", () => {}).on("close", resolve)));
        if (answered > 10) closed ??= closeServer(server, NO_TIMEOUT);
      }
      await Promise.all([closed, ...requests]);
      equal(answered, handled);
    });

    it("destroys an event stream at the timeout", async (t) => {
      const { server, open, request } = await start(t, kind);
      const { stream, answer } = await request((await open()).on("error", () => {}));
      await Promise.all([closeServer(server, { timeoutMs: 50 }), once(stream, "close"), answer.catch(() => {})]);
      equal(stream.destroyed, true);
    });
  });

describe("`closeServer` with HTTP/2", { concurrency: true, timeout: 60_000 }, () => {
  it("closes the HTTP/1 connections of the same server", async (t) => {
    const { server, openSocket } = await start(t, "allowHTTP1");
    const request = async (socket: Socket) => {
      socket.write("GET / HTTP/1.1\r\nHost: shop\r\n\r\n");
      return (await once(server, "request"))[1];
    };
    const [idle, busy] = [openSocket({}, "http/1.1"), openSocket({}, "http/1.1")];
    (await request(idle)).end();
    const response = await request(busy);
    const closed = closeServer(server, NO_TIMEOUT);
    await text(idle);
    response.end("last");
    match(await text(busy), /\r\nConnection: close\r\n.*last$/s);
    await closed;
  });

  it("closes a session that connected before this copy of the package was loaded, and records it only once", async (t) => {
    const { server, open } = await start(t, "TLS");
    const session = await open();
    const listeners = server.listenerCount("secureConnection");
    const { outputFiles } = await build({
      entryPoints: [join(import.meta.dirname, "close-server.ts")],
      ...{ bundle: true, write: false, platform: "node", format: "esm" },
    });
    const source = Buffer.from(outputFiles?.[0]?.contents ?? []).toString("base64");
    const copy: { closeServer: typeof closeServer } = await import(`data:text/javascript;base64,${source}`);
    const later = await open();
    equal(server.listenerCount("secureConnection"), listeners);
    await Promise.all([once(session, "goaway"), once(later, "goaway"), copy.closeServer(server, NO_TIMEOUT)]);
  });

  it("closes a session whose TLS handshake ends after the call", async (t) => {
    const { server, address, openSocket } = await start(t, "TLS");
    const socket = connectTcp(address);
    await once(server, "connection");
    const closed = closeServer(server, NO_TIMEOUT);
    while (server.listening) await new Promise(setImmediate);
    const secure = openSocket({ socket });
    await once(secure, "secureConnect");
    await Promise.all([once(connect("http://shop", { createConnection: () => secure }), "goaway"), closed]);
  });

  it("sends GOAWAY after the next request of a session that it cannot list", async (t) => {
    const { server, open, request } = await start(t, "TLS");
    const balancer = createTcpServer((socket) => server.emit("connection", socket)).listen(0, "127.0.0.1");
    t.after(() => balancer.close());
    await once(balancer, "listening");
    // TLS sockets are recorded only once the server itself has accepted a connection.
    const handedOver = await open({ port: (balancer.address() as AddressInfo).port });
    const { stream, answer } = await request(await open());
    const closed = closeServer(server, NO_TIMEOUT);
    while (server.listening) await new Promise(setImmediate);
    server.on("stream", (last) => {
      last.respond();
      last.end("last");
    });
    const goaway = once(handedOver, "goaway");
    // Node 24 has sent it already.
    if (process.versions.node < "24") equal(await text(handedOver.request()), "last");
    await goaway;
    stream.end("first");
    deepEqual(await Promise.all([answer, closed]), ["first", undefined]);
  });
});

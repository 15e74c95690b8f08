// The connections of the client for Node.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { httpFetch } from "../../../src/client/node/http-fetch.ts";
import { Certificate } from "../../support/access/authority.ts";
import { endOf, spawnProgram } from "../../support/children.ts";

async function listen(context: TestContext, server: Server, scheme = "http") {
  const sockets: Socket[] = [];
  await once(server.on("connection", (socket) => sockets.push(socket)).listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  return { url: `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}/a?b`, sockets };
}

function post(url: string, body = "", { signal } = new AbortController()) {
  return httpFetch(url, { method: "POST", headers: {}, body, redirect: "manual", signal });
}

test("a connection is used again until the server ends it, and a late abort leaves it alone", async (context) => {
  const server = createServer((request, response) => request.pipe(response.setHeader("path", `${request.url}`)));
  const { url, sockets } = await listen(context, server);
  const first = new AbortController();
  equal(await (await post(url, "€", first)).text(), "€");
  const second = post(url, "2");
  first.abort();
  deepEqual([await (await second).text(), (await second).headers.get("path"), sockets.length], ["2", "/a?b", 1]);
  await once((sockets[0] as Socket).end(), "close");
  deepEqual([await (await post(url, "3")).text(), sockets.length], ["3", 2]);
});

test("a connection is not kept if the server will close it within a second", async (context) => {
  const server = createServer({ keepAliveTimeout: 1_000 }, (_request, response) => response.end());
  const { url, sockets } = await listen(context, server);
  for (const _ of [1, 2]) await (await post(url)).text();
  equal(sockets.length, 2);
});

test("only a response without a length may end with its connection", async (context) => {
  const replies = ["HTTP/1.1 200 OK\r\n\r\nall", "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nsome", ""];
  const server = createServer(({ socket }) => socket.end(replies.shift() as string));
  const { url } = await listen(context, server);
  equal(await (await post(url)).text(), "all");
  await rejects((await post(url)).text(), { code: "ECONNRESET" });
  await rejects(post(url), { code: "ECONNRESET" });
});

test("a stream that was held back is complete, and an abort closes it", async (context) => {
  const server = createServer();
  const { url } = await listen(context, server);
  const controller = new AbortController();
  const opening = post(url, "", controller);
  const response: ServerResponse = (await once(server, "request"))[1];
  response.write(Buffer.alloc(1_000_000));
  const reader = (await opening).body?.getReader();
  let bytes = 0;
  while (bytes < 1_000_000) {
    await new Promise(setImmediate);
    bytes += (await reader?.read())?.value?.length ?? Number.NaN;
  }
  equal(bytes, 1_000_000);
  controller.abort();
  await rejects(async () => reader?.read(), { code: "ECONNRESET" });
  await once(response, "close");
});

test("HTTPS sends a request only to a trusted server with the right name", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const root = await Certificate.root("root");
  writeFileSync(join(folder, "root.pem"), root.pem);
  const served: string[] = [];
  const urls: string[] = [];
  for (const name of ["127.0.0.1", "other.test"]) {
    const { certificate, key } = (await root.leaf("server", { names: [name] })).writeTo(folder);
    const server = createSecureServer(
      { cert: readFileSync(certificate), key: readFileSync(key) },
      (_request, response) => {
        served.push(name);
        response.end("hello");
      },
    );
    urls.push((await listen(context, server, "https")).url);
  }
  await rejects(post(urls[0] as string), { code: /CERT|UNABLE_TO_VERIFY/ });
  const child = spawnProgram("test/features/client/post-process.ts", urls, {
    NODE_EXTRA_CA_CERTS: join(folder, "root.pem"),
  });
  equal((await endOf(child)).stdout, "hello\nERR_TLS_CERT_ALTNAME_INVALID\n");
  deepEqual(served, ["127.0.0.1"]);
});

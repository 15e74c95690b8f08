import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import express from "express";
import fastify from "fastify";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import { gateway } from "../../../src/gateway/index.ts";
import { Network } from "../../../src/index.ts";
import { Orders, TOKEN } from "./kit.ts";

test("a gateway works in node:http, Express and Fastify, before or after their body parsers", async (t) => {
  await using network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
  const group = network.collections.join("shop", { expect: 1 });
  await group.when.online();
  const handler = gateway({ group, collections: [Orders], token: TOKEN });
  const apps = [
    fastify().post("/", { onRequest: handler }, () => {}),
    fastify().post("/", (request, reply) => handler(request, reply)),
  ];
  for (const app of apps) await app.ready();
  const listeners = [
    handler,
    express().use(handler),
    express().use(express.json(), handler),
    ...apps.map((app) => app.routing),
  ];
  const headers = { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" };
  for (const [at, listener] of listeners.entries()) {
    const server = createServer(listener as RequestListener).listen(0, "127.0.0.1");
    t.after(() => server.close().closeAllConnections());
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const post = (body: string) => fetch(url, { method: "POST", headers, body });
    const { answers } = JSON.parse(await (await post('{"calls":[["orders","increment","count"]]}')).text());
    deepEqual(answers[0].result, at + 1);
    equal((await fetch(url)).status, at === 0 ? 405 : 404);
    if (at === 0) equal((await post(" ".repeat(3_000_000))).status, 413);
  }
  await group.close();
  equal(await handler.closed, undefined);
});

test("pipelined requests stop counting as soon as their connection closes", async (t) => {
  await using network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
  const group = network.collections.join("shop", { expect: 1 });
  const server = createServer(gateway({ group, collections: [], authorize: () => new Promise(() => {}) })).listen(
    0,
    "127.0.0.1",
  );
  t.after(() => server.close());
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [socket] = await once(server, "connection");
  client.write("POST / HTTP/1.1\r\nhost: a\r\nauthorization: Bearer a\r\ncontent-length: 0\r\n\r\n".repeat(20));
  const stats = internalsOf(group)?.member.remoteStats;
  while (stats?.openRequests !== 20) await setImmediate();
  client.destroy();
  await once(socket, "close");
  await setImmediate();
  equal(stats.openRequests, 0);
});

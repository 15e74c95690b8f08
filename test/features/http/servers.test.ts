import { deepEqual, equal, match, throws } from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, describe, it } from "node:test";
import express from "express";
import fastify from "fastify";
import { handler } from "../../../src/http/index.ts";
import { Network } from "../../../src/index.ts";

const DEADLINE_MS = 60_000;
const within = (): { signal: AbortSignal } => ({ signal: AbortSignal.timeout(DEADLINE_MS) });

const METRICS = /^200 # HELP mosaik_clock_offset_seconds .*\n/;

const ends: (() => Promise<unknown>)[] = [];
after(async () => {
  for (const end of ends.reverse()) await end();
});

async function open(name = "shop"): Promise<Network> {
  const network = await Network.create(name, { listen: "127.0.0.1:0", logger: false });
  ends.push(() => network.close());
  return network;
}

/** Serves requests, and returns a function that asks for a path. */
async function serve(listener: RequestListener): Promise<(path: string, method?: string) => Promise<string>> {
  return asking(createServer(listener).listen(0, "127.0.0.1"));
}

async function asking(server: Server): Promise<(path: string, method?: string) => Promise<string>> {
  if (!server.listening) await once(server, "listening");
  ends.push(async () => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  return async (path, method = "GET") => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, ...within() });
    return `${response.status} ${(await response.text()).trimEnd()}`;
  };
}

describe("one handler for all web servers", () => {
  const answers = async (ask: (path: string, method?: string) => Promise<string>): Promise<void> => {
    equal(await ask("/livez"), "200 ok");
    equal(await ask("/readyz?group="), "503 group  is not open on this node");
    equal(await ask("/metrics"), "200 the program's own");
    equal(await ask("/livez", "HEAD"), "200 ");
    equal(await ask("/orders"), "200 the program's own");
    equal(await ask("/livez", "POST"), "200 the program's own");
  };

  it("node:http", async () => {
    const health = handler(await open());
    await answers(
      await serve((request, response) => health(request, response, () => response.end("the program's own"))),
    );
    const ask = await serve(health);
    equal(await ask("/livez"), "200 ok");
    match(await ask("/metrics"), METRICS);
    for (const path of ["/", "/orders", "/api/livez", "//", "/?x=%", "/livez/"])
      equal(await ask(path), "404 not found");
  });

  it("Express, also below a path", async () => {
    const app = express();
    const network = await open();
    const health = handler(network);
    app.use(health);
    app.use("/internal", handler(network, { metrics: true }));
    app.use((_, response) => void response.send("the program's own"));
    const ask = await asking(app.listen(0, "127.0.0.1"));
    await answers(ask);
    equal(await ask("/internal/livez"), "200 ok");
    match(await ask("/internal/metrics"), METRICS);
  });

  it("Fastify, as a hook and as a route", async () => {
    const health = handler(await open());
    const app = fastify();
    app.addHook("onRequest", health);
    app.all("*", async () => "the program's own");
    await app.listen({ port: 0, host: "127.0.0.1" });
    ends.push(() => app.close());
    await answers(await asking(app.server));
    const routed = fastify();
    routed.get("/livez", health);
    await routed.listen({ port: 0, host: "127.0.0.1" });
    ends.push(() => routed.close());
    equal(await (await asking(routed.server))("/livez"), "200 ok");
  });

  it("hides the metrics if it gets the requests that the application leaves over, or is told to", async () => {
    const network = await open();
    const health = handler(network);
    const app = fastify();
    app.get("/*", health);
    await app.listen({ port: 0, host: "127.0.0.1" });
    ends.push(() => app.close());
    // Socket.IO replaces a server's listener with one that calls it like this.
    const wrapped: Server = createServer((request, response) => health.call(wrapped, request, response));
    for (const ask of [
      await serve((request, response) => (request.url === "/" ? response.end() : health(request, response))),
      await asking(app.server),
      await asking(wrapped.listen(0, "127.0.0.1")),
      await serve(handler(network, { metrics: false })),
    ])
      equal(await ask("/metrics"), "404 not found: to serve /metrics here, pass `{ metrics: true }`");
    for (const options of [{ metrics: "false" }, { metric: true }])
      throws(() => handler(network, options as never), { code: "bad-option", message: /`metrics`/ });
  });

  it("says what is wrong with its argument", async () => {
    const expected = { code: "bad-option", message: /handler\(network\)/ };
    for (const wrong of [undefined, [], {}, "shop"]) throws(() => handler(wrong as never), expected);
    const promised = Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    throws(() => handler(promised as never), { message: /await Network\.create/ });
    await (await promised).close();
  });
});

it("the metrics of several networks are one text, in which each metric begins once", async () => {
  const networks = [await open("shop"), await open("stock"), await open("shop")];
  const ask = await serve(handler(networks));
  const lines = (await ask("/metrics")).split("\n");
  const begins = lines.filter((line) => line.startsWith("# TYPE "));
  deepEqual(begins, [...new Set(begins)]);
  deepEqual(begins.length, networks[0]?.metrics().match(/^# TYPE /gm)?.length);
  const series = lines.map((line) => line.replace(/ \S+$/, ""));
  deepEqual(series, [...new Set(series)], "two nodes of one network differ by their peers");
  equal(lines.filter((line) => line.startsWith("mosaik_peers{")).length, 3);
  equal(lines.filter((line) => line.startsWith('mosaik_peers{network="stock"}')).length, 1);
});

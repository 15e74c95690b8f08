import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { createServer, get, type IncomingMessage, type RequestListener } from "node:http";
import { connect, createServer as createHttp2Server } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { it, type TestContext } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";
import Fastify from "fastify";
import { deferred, mosaikError, SubscriptionQueue } from "../env/index.ts";
import { closeServer } from "./close-server.ts";
import { eventStream } from "./event-stream.ts";

const COMMENT = ":\n\n";
/** With this, a test hangs unless its streams end for a better reason. */
const NO_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY };

function makeSource() {
  const ended = deferred();
  const source = new SubscriptionQueue<unknown>({ itemsMax: 10, reset: (last) => last, onEnd: () => ended.resolve() });
  return { source, ended: ended.promise };
}

function readerOf(response: Response): () => Promise<string | undefined> {
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  return async () => {
    const { value } = await reader.read();
    return value && Buffer.from(value).toString();
  };
}

async function listen(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function open(url: string, method = "GET"): Promise<IncomingMessage> {
  return (await once(get(url, { method, agent: false }), "response"))[0];
}

it("sends each item as one event of JSON, whatever it contains", async () => {
  async function* items() {
    yield* ["one\n\ndata: forged\r\n", { seats: [1] }, undefined].map((result) => ({ result }));
  }
  const response = eventStream(items(), ({ result }) => result);
  equal(response.headers.get("content-type"), "text/event-stream");
  equal(response.headers.get("x-accel-buffering"), "no");
  equal(await response.text(), ':\n\ndata: "one\\n\\ndata: forged\\r\\n"\n\ndata: {"seats":[1]}\n\ndata: null\n\n');
});

it("takes an item only for a read", async () => {
  let taken = 0;
  async function* items() {
    for (;;) yield ++taken;
  }
  const read = readerOf(eventStream(items()));
  deepEqual([await read(), await read()], [COMMENT, "data: 1\n\n"]);
  await nextTick();
  equal(taken, 1);
});

it("sends keep-alives while it is idle, and loses no item to them", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { source } = makeSource();
  const read = readerOf(eventStream(source));
  await read();
  for (let count = 0; count < 10; count++) {
    const next = read();
    await nextTick();
    t.mock.timers.tick(15_000);
    equal(await next, COMMENT);
  }
  for (const item of [1, 2]) source.push(item);
  source.end();
  deepEqual([await read(), await read(), await read()], ["data: 1\n\n", "data: 2\n\n", undefined]);
});

it("closes its source if the body is not read for a minute", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [dropped, stalled] = [makeSource().source, makeSource().source];
  eventStream(dropped);
  await readerOf(eventStream(stalled))();
  t.mock.timers.tick(59_000);
  deepEqual([dropped.isEnded, stalled.isEnded], [false, false]);
  t.mock.timers.tick(1_000);
  deepEqual([dropped.isEnded, stalled.isEnded], [true, true]);
});

it("opens only once a topic's subscription is confirmed", async () => {
  const [{ source }, confirmed] = [makeSource(), deferred()];
  const subscribing = Object.assign(confirmed.promise, {
    [Symbol.asyncIterator]: () => source[Symbol.asyncIterator](),
  });
  const first = readerOf(eventStream(subscribing))();
  equal(await Promise.race([first, nextTick("waiting")]), "waiting");
  confirmed.resolve();
  equal(await first, COMMENT);
});

const ENDS = [
  mosaikError("closed", "an end"),
  mosaikError("group-offline", "an end"),
  mosaikError("query-rejected", "an end"),
  new DOMException("an end", "AbortError"),
  new DOMException("an end", "TimeoutError"),
];

it("ends normally if its source is closed, offline, rejected or aborted, and fails for any other error", async () => {
  const textAfter = (reason: unknown): Promise<string> => {
    const { source } = makeSource();
    source.end({ reason });
    return eventStream(source).text();
  };
  for (const reason of ENDS) equal(await textAfter(reason), COMMENT);
  await rejects(textAfter(new Error("a bug")), /a bug/);
});

it("fails for every error of `toData`, even one that would end a source", async () => {
  for (const reason of ENDS) {
    const { source } = makeSource();
    source.push(1);
    await rejects(eventStream(source, () => Promise.reject(reason)).text(), /an end/);
  }
});

it("rejects what is no source, and data that JSON would lose", async () => {
  throws(() => eventStream(Promise.resolve() as never), /`source` must be an async iterable/);
  const { source } = makeSource();
  throws(() => eventStream(source, {} as never), /`toData` must be a function/);
  source.push({ seats: new Map([[1, "ada"]]) });
  await rejects(eventStream(source).text(), /JSON, which has no `Map` or `Set`/);
  ok(source.isEnded);
});

it("`sendTo` closes the source when the browser leaves, even before the call, and after a HEAD request", async (t) => {
  const server = createServer();
  const url = await listen(t, server);
  for (const when of ["later", "before", "HEAD"]) {
    const { source, ended } = makeSource();
    const request = get(url, { method: when === "HEAD" ? when : "GET", agent: false }).on("error", () => {});
    const [, response] = await once(server, "request");
    if (when === "before") await Promise.all([once(response, "close"), request.destroy()]);
    const sent = eventStream(source).sendTo(response);
    if (when !== "before") (await once(request, "response"))[0].destroy();
    await Promise.all([sent, ended]);
  }
});

it("`sendTo` takes no items while the response is full, and rejects with the source's error", async () => {
  let taken = 0;
  async function* items() {
    while (++taken < 50) yield "x".repeat(20_000);
    throw new Error("a bug");
  }
  const response = Object.assign(new PassThrough(), { writeHead: () => {}, req: {} });
  const failed = rejects(eventStream(items()).sendTo(response as never), /a bug/);
  for (let tick = 0; tick < 100; tick++) await nextTick();
  ok(taken < 25, `took ${taken} items`);
  response.resume();
  await failed;
  ok(response.destroyed);
});

it("`closeServer` ends the streams of its server, even one that opens meanwhile, and no others", async (t) => {
  const listener: RequestListener = (request, response) => {
    if (request.url !== "/late") void eventStream(makeSource().source).sendTo(response);
  };
  const [closing, staying] = [createServer(listener), createServer(listener)];
  const [url, otherUrl] = [await listen(t, closing), await listen(t, staying)];
  const [early, other] = [await open(url), await open(otherUrl)];
  const late = open(`${url}/late`);
  const [, response] = await once(closing, "request");
  const closed = closeServer(closing, NO_TIMEOUT);
  equal(await text(early), COMMENT);
  void eventStream(makeSource().source).sendTo(response);
  equal(await text(await late), COMMENT);
  await closed;
  equal(other.complete, false);
  other.destroy();
});

it("`closeServer` ends a stream over HTTP/2", async (t) => {
  const server = createHttp2Server((_, response) => void eventStream(makeSource().source).sendTo(response as never));
  const stream = connect(await listen(t, server)).request();
  await once(stream, "response");
  deepEqual(await Promise.all([text(stream), closeServer(server, NO_TIMEOUT)]), [COMMENT, undefined]);
});

it("works as the result of a Fastify route", async () => {
  const [left, ending] = [makeSource(), makeSource()];
  const app = Fastify().get("/:name", ({ url }) => eventStream((url === "/left" ? left : ending).source));
  const url = await app.listen({ host: "127.0.0.1", port: 0 });
  (await open(`${url}/left`)).destroy();
  await left.ended;
  ending.source.push(7);
  const response = await open(`${url}/ending`);
  match(response.headers["cache-control"] ?? "", /no-transform/);
  deepEqual(await Promise.all([text(response), closeServer(app.server, NO_TIMEOUT)]), [":\n\ndata: 7\n\n", undefined]);
});

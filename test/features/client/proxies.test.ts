// A client behind proxies and runtimes that resend, delay, rewrite and misdirect its requests.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../../src/client/index.ts";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import type { Counter } from "../../support/groups/nodes.ts";
import {
  Doors,
  delivered,
  fromProxy,
  frozen,
  Jobs,
  Log,
  type Route,
  refused,
  replyLost,
  resultOf,
  type Shop,
  Stock,
  token,
  withClient,
} from "./setup.ts";

const unavailable = fromProxy(503, {}, '{"error":{"code":"group-offline","message":"no leader"}}');

/** Delivers a copy, and shows the client only what the second one meets. */
function resent(second: Route): Route {
  return async (deliver, request) => {
    await (await deliver()).text();
    return second(deliver, request);
  };
}

function answering(code: string): Route {
  return (deliver, request) =>
    deliver().then(async (response) => {
      const answers = [{ error: { code, message: code, outcome: "not-applied" } }];
      const reply = { ...JSON.parse(await response.text()), answers };
      return fromProxy(200, {}, JSON.stringify(reply))(deliver, request);
    });
}

/** A gateway whose clock is ahead, behind a proxy that sets its own `Date`. */
function withClockAhead(aheadMs: number, shop: Shop): Route {
  return async (_deliver, request) => {
    const { sentAt, ...fields } = JSON.parse(request.body);
    const response = await shop.deliver(JSON.stringify({ ...fields, sentAt: sentAt && sentAt - aheadMs }));
    const reply = JSON.parse(await response.text());
    const body = JSON.stringify({ ...reply, nowMs: reply.nowMs + aheadMs });
    return fromProxy(200, { date: `${response.headers.get("date")}` }, body)(_deliver, request);
  };
}

withClient("what a second copy meets does not prove that a write was not applied", async (_client, shop) => {
  shop.sendsOnce = false;
  const seconds = [unavailable, refused, ...[401, 404, 429].map((status) => fromProxy(status))];
  for (const second of [...seconds, ...["overloaded", "command-unsupported"].map(answering)]) {
    // The previous client may still be backing off, and would then time out without sending.
    const log = shop.connect({ timeoutMs: 300 }).collection(Log);
    shop.route = delivered;
    await log.length();
    shop.next.push(resent(second));
    shop.route = second;
    await rejects(log.push("once"), { outcome: "unknown" });
  }
  equal(shop.group.collection(Log).length, 7);
});

withClient("a 404 or a redirect proves nothing, even to a new client", async (_client, shop) => {
  for (const status of [404, 308]) {
    shop.next.push(resent(fromProxy(status)));
    await rejects(shop.connect({}, "http://127.0.0.1/").collection(Log).push("once"), { outcome: "unknown" });
  }
  equal(shop.group.collection(Log).length, 2);
});

withClient("a proxy's rejection proves nothing, even to a new client", async (_client, shop) => {
  const lookalike = (code: string): string => JSON.stringify({ error: { code, message: "no" } });
  for (const [code, route] of [
    ["not-allowed", fromProxy(401)],
    ["not-allowed", fromProxy(403)],
    ["access-denied", fromProxy(403, {}, lookalike("access-denied"))],
    ["bad-request", fromProxy(400, {}, lookalike("bad-request"))],
  ] as const) {
    shop.next.push(resent(route));
    await rejects(shop.connect().collection(Log).push("once"), { code, outcome: "unknown" });
  }
  equal(shop.group.collection(Log).length, 4);
});

withClient("an error that depends only on the request is a proof", async (client, shop) => {
  await rejects(shop.connect({ token: "a wrong token" }).collection(Log).push("a"), { outcome: "not-applied" });
  await rejects(client.collection<typeof Log>("hidden").push("a"), { code: "not-allowed", outcome: "not-applied" });
  shop.next.push(fromProxy(413));
  await rejects(client.collection(Log).push("a"), { code: "too-large", outcome: "not-applied" });
});

withClient("a write outlasts an outage in which its session was never opened", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.next.push(frozen, unavailable);
  await rejects(stock.increment("n", 1, { timeoutMs: 100 }), { code: "outcome-unknown" });
  equal(await resultOf(stock.increment("n")), 1);
});

withClient("a write that may have arrived does not start again in a new history", async (client, shop) => {
  const stock = client.collection(Stock);
  await stock.increment("n");
  shop.next.push(resent((deliver, request) => shop.start().then(() => unavailable(deliver, request))));
  await rejects(stock.increment("n", 1, { timeoutMs: 50_000 }), { code: "session-expired", outcome: "unknown" });
});

withClient("a command runs once, however many copies arrive", async (client, shop) => {
  const counter = client.machine<typeof Counter>("counter");
  await counter.query("value");
  for (const second of [delivered, unavailable]) {
    shop.next.push(resent(second));
    await rejects(counter.execute({ add: 1 }), { code: "outcome-unknown", outcome: "unknown" });
  }
  shop.next.push(unavailable);
  equal(await resultOf(counter.execute({ add: 1 })), 3);
});

withClient("a slow answer is still an answer, and the other attempts are closed", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.route = (deliver) => shop.nodes.sleep(8_000).then(deliver);
  deepEqual([await resultOf(stock.increment("n")), await stock.get("n")], [1, 1]);
  await shop.nodes.sleep(1);
  deepEqual([shop.requests.length, shop.requests.filter(({ signal }) => signal?.aborted).length], [6, 4]);
  equal(shop.timers.size, 0);
});

withClient("few attempts stay open at frozen gateways", async (client, shop) => {
  shop.route = frozen;
  const writing = client.collection(Stock).increment("n", 1, { timeoutMs: 50_000 });
  await shop.nodes.sleep(40_000);
  deepEqual([shop.requests.filter(({ signal }) => !signal?.aborted).length, shop.warnings.length], [4, 1]);
  shop.route = delivered;
  equal(await resultOf(writing), 1);
});

withClient("closing frees the answers that the group keeps for a client", async (client, shop) => {
  const sessions = () => internalsOf(shop.group)?.member.requireState().clients.sessions;
  await shop.group.collection(Log).push("x".repeat(100_000));
  await client.collection(Log).shift();
  ok(Number(sessions()?.bytes) > 100_000);
  await client.close();
  deepEqual([sessions()?.count, Number(sessions()?.bytes) < 1_000], [1, true]);
  const reader = shop.connect();
  await reader.collection(Log).length();
  await reader.close();
  equal(shop.requests.length, 3);
});

for (const aheadMs of [3_600_000, -3_600_000]) {
  withClient(`a gateway whose clock is off by ${aheadMs} ms fails no write`, async (_client, shop) => {
    const wrong = withClockAhead(aheadMs, shop);
    const incrementVia = (route: Route, ...first: Route[]) => {
      shop.route = route;
      shop.next.push(...first);
      return resultOf(shop.connect().collection(Stock).increment("n"));
    };
    equal(await incrementVia(wrong), 1);
    equal(await incrementVia(delivered, replyLost, wrong), 2);
    equal(await incrementVia(delivered, wrong, resent(refused)), 3);

    // A balancer alternates between two gateways.
    shop.skewMs = 600_000;
    shop.route = (deliver, request) => (shop.requests.length % 2 ? wrong : delivered)(deliver, request);
    for (const count of [4, 5])
      equal(await resultOf(shop.connect({}, "http://127.0.0.1/").collection(Stock).increment("n")), count);
  });
}

withClient("a URL gets no request until its `Retry-After` has passed", async (_client, shop) => {
  const stock = shop.connect({}, "http://127.0.0.1/").collection(Stock);
  const dates = { date: "Thu, 01 Jan 2015 00:00:00 GMT", "retry-after": "Thu, 01 Jan 2015 00:00:05 GMT" };
  for (const response of [fromProxy(429, { "retry-after": "5" }), fromProxy(503, dates)]) {
    shop.next.push(response);
    const [before, reading] = [shop.requests.length, stock.size()];
    await shop.nodes.sleep(4_000);
    await rejects(stock.set("a", 1, { timeoutMs: 900 }), { outcome: "not-applied", message: /status (429|503)/ });
    equal(shop.requests.length, before + 1);
    equal(await shop.nodes.within(1_000, reading), 0);
  }
  shop.next.push(fromProxy(503, { "retry-after": "20" }));
  equal(await shop.nodes.within(100, shop.connect().collection(Stock).size()), 0);
});

withClient("a long `Retry-After` costs neither a lock nor a job", async (_client, shop) => {
  const client = shop.connect({}, "http://127.0.0.1/");
  const lease = await client.collection(Doors).acquire("front", { leaseMs: 5_000 });
  let runs = 0;
  const handle = () => shop.nodes.sleep(35_000).then(() => ++runs);
  client.collection(Jobs).work(handle, { leaseMs: 5_000 });
  const running = shop.group.collection(Jobs).run("a");
  await shop.nodes.sleep(1_000);
  shop.next.push(fromProxy(429, { "retry-after": "30" }));
  deepEqual([await running, lease.isHeld], [1, true]);
});

withClient("calls fail quickly once every URL is wrong, but a lock keeps trying", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.next.push(fromProxy(404));
  equal(await shop.connect().collection(Stock).size(), 0);
  shop.route = (deliver, request) => fromProxy(request.url.endsWith("a") ? 404 : 308)(deliver, request);
  const message = /127.0.0.1\/[ab] returned HTTP status/;
  await shop.nodes.within(100, rejects(stock.set("a", 1), { code: "outcome-unknown", outcome: "unknown", message }));
  await shop.nodes.within(100, rejects(stock.get("a"), { code: "group-offline", outcome: "not-applied", message }));
  const acquiring = client.collection(Doors).acquire("front");
  await shop.nodes.sleep(20_000);
  shop.route = delivered;
  ok((await acquiring).isHeld);
  equal(shop.warnings.length, 1);
});

withClient(
  "the error with which Next.js ends a prerender reaches the caller, without a retry",
  async (client, shop) => {
    const bailOut = Object.assign(new Error("dynamic"), { digest: "DYNAMIC_SERVER_USAGE" });
    const stock = client.collection(Stock);
    const watch = () => stock.watch()[Symbol.asyncIterator]().next();
    for (const call of [() => stock.increment("n"), () => stock.get("n"), watch]) {
      shop.next.push(() => Promise.reject(bailOut));
      await rejects(call(), (error) => error === bailOut);
    }
    deepEqual([shop.requests.length, await resultOf(stock.increment("n")), shop.warnings], [3, 1, []]);
  },
);

withClient("no two reads have the same body, so a cache cannot answer one", async (client, shop) => {
  for (const reader of [client, client, client, shop.connect()]) await reader.collection(Stock).get("tea");
  equal(new Set(shop.requests.map(({ body }) => body)).size, 4);
});

withClient("a failed connection names the URL, without its query", async (_client, shop) => {
  shop.route = refused;
  const stock = shop.connect({ timeoutMs: 100 }, "http://127.0.0.1/a?key=secret").collection(Stock);
  await rejects(stock.size(), { message: /127.0.0.1\/a ECONNREFUSED/ });
});

test("a string may list several URLs, and each request opts out of the cache of Next.js", async () => {
  const urlsOf = async (list: string, count: number) => {
    const urls = new Set<unknown>();
    const controller = new AbortController();
    const fetch = async (url: unknown, init: unknown) => {
      deepEqual([Object(init).next, Object(init).cache], [{ revalidate: 0 }, undefined]);
      if (urls.add(url).size === count) controller.abort();
      throw new TypeError("fetch failed");
    };
    await rejects(connect(list, { token, fetch }).collection(Log).push("a", { signal: controller.signal }));
    return [...urls].sort();
  };
  const [a, b] = ["http://127.0.0.1:1/", "http://127.0.0.1:2"];
  for (const list of [`${a},${b}`, `${b}, ${a},`, ` ${a} ${b}`, `${a}\r\n${b}\r\n`])
    deepEqual(await urlsOf(list, 2), [a, b]);
  deepEqual(await urlsOf(`${a}x,y`, 1), [`${a}x,y`]);
  for (const list of [`"${a},${b}"`, `${a},"${b}"`, `${a},127.0.0.1:2`, `${b},127.0.0.1:1`, ", "])
    throws(() => connect(list, { token }), /`url` must be .* without quotes/);
});

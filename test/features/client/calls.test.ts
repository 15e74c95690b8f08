import { deepEqual, equal, notEqual, ok, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { connect } from "../../../src/client/index.ts";
import { openClient } from "../../../src/client/internal/index.ts";
import type { Director } from "../../../src/sim/simulate.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import type { Counter } from "../../support/groups/nodes.ts";
import { simulate } from "../../support/simulate.ts";
import { codeOf, outcomeOf, times } from "../queues/setup.ts";
import {
  delivered,
  fromProxy,
  frozen,
  Log,
  Mode,
  refused,
  replyLost,
  resultOf,
  Stock,
  Things,
  token,
  withClient,
} from "./setup.ts";

withClient("calls of one tick share requests, keep their order, and leave no timer", async (client, shop) => {
  const stock = client.collection(Stock);
  deepEqual(
    await Promise.all(times(1_100, () => resultOf(stock.increment("n")))),
    times(1_100, (at) => at + 1),
  );
  await Promise.all(times(5, () => stock.get("n")));
  deepEqual(
    shop.requests.map(({ body }) => JSON.parse(body).calls.length),
    [1_024, 76, 5],
  );
  equal(shop.timers.size, 0);
});

withClient("batching makes no request or reply too large", async (client) => {
  const [things, value] = [client.collection(Things), "€".repeat(280_000)];
  await Promise.all(times(3, () => things.set("large", value)));
  ok((await Promise.all(times(6, () => things.get("large")))).every((one) => one === value));
});

withClient("behind a proxy with a small limit, only a call that exceeds it alone fails", async (client, shop) => {
  const log = client.collection(Log);
  shop.route = (deliver, request) => (request.body.length > 100_000 ? fromProxy(413) : delivered)(deliver, request);
  const items = times(50, (at) => `${at}`.padEnd(at === 20 ? 100_000 : 10_000));
  const codes = await Promise.all(items.map((item) => log.push(item).then(() => "ok", codeOf)));
  deepEqual(
    codes,
    times(50, (at) => (at === 20 ? "too-large" : "ok")),
  );
  deepEqual(await log.values(), items.toSpliced(20, 1));
  shop.next.push(replyLost, fromProxy(413));
  const inDoubt = await Promise.all(times(2, () => log.push("once").catch(({ outcome }) => outcome)));
  deepEqual([inDoubt, await log.length()], [["unknown", "unknown"], 51]);
});

withClient("a large request or reply gets through a slow link", async (client, shop) => {
  const [things, value] = [client.collection(Things), "x".repeat(550_000)];
  shop.route = async (deliver, { body }) => {
    await shop.nodes.sleep(body.length / 125);
    const response = await deliver();
    const text = await response.text();
    const { status, headers } = response;
    return { status, headers, text: () => shop.nodes.sleep(text.length / 125).then(() => text) } as Response;
  };
  await things.set("large", value);
  ok((await things.get("large")) === value);
  equal(shop.requests.length, 2);
});

withClient("a write that never got a connection is reported as not applied, with the reason", async (_client, shop) => {
  for (const [cause, outcome] of [
    [{ code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" }, "not-applied"],
    [{ code: "UND_ERR_CONNECT_TIMEOUT" }, "not-applied"],
    [{ code: "EPROTO", syscall: "write", message: "ssl3_get_record:wrong version number:" }, "not-applied"],
    [{ code: "EHOSTUNREACH", syscall: "connect" }, "not-applied"],
    [{ code: "EHOSTUNREACH", syscall: "read" }, "unknown"],
  ] as const) {
    shop.route = () => Promise.reject(new TypeError("fetch failed", { cause }));
    const message = outcome === "unknown" ? /was sent/ : new RegExp(cause.code);
    await rejects(shop.connect().collection(Stock).set("n", 1, { timeoutMs: 100 }), { outcome, message });
  }
});

withClient("a write is resent unchanged and applies once, and a strong read waits for it", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.next.push(refused, replyLost, fromProxy(502), frozen);
  const writing = resultOf(stock.increment("n"));
  await shop.nodes.sleep(1_000);
  equal(await Promise.race([stock.get("n").then(() => "read"), writing]), 1);
  equal(await stock.get("n"), 1);
  equal(new Set(shop.requests.map(({ body }) => body).filter((body) => body.includes("increment"))).size, 1);
  notEqual(shop.requests[0]?.url, shop.requests[1]?.url);
});

withClient("a write that was reported as not applied is never sent again", async (client, shop) => {
  const log = client.collection(Log);
  shop.route = refused;
  const [hasty, patient] = [log.push("hasty", { timeoutMs: 100 }), log.push("patient")];
  await rejects(hasty, { code: "group-offline", outcome: "not-applied" });
  shop.route = delivered;
  shop.next.push(replyLost);
  await patient;
  deepEqual(await log.values(), ["patient"]);
});

withClient("after a lost reply, no error claims that the write was not applied", async (client, shop) => {
  const log = client.collection(Log);
  shop.next.push(replyLost, fromProxy(401), replyLost);
  shop.route = refused;
  await rejects(log.push("a"), { code: "not-allowed", outcome: "unknown" });
  await rejects(log.push("b"), { code: "outcome-unknown", outcome: "unknown" });
  equal(shop.timers.size, 0);
});

withClient("an abandoned write does not overtake a later one", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.next.push(frozen);
  await rejects(stock.set("n", 1, { timeoutMs: 100 }), { code: "outcome-unknown" });
  const abandoned = shop.requests.at(-1);
  await stock.set("n", 2);
  const late = simulatedGateway({ group: shop.group, collections: [Stock], token });
  await late.fetch("", { body: `${abandoned?.body}`, headers: { authorization: `Bearer ${token}` } });
  await rejects(stock.set("n", 3, { signal: AbortSignal.abort(new Error("stop")) }), /stop/);
  equal(await stock.get("n"), 2);
});

withClient("short timeouts still leave a frozen gateway", async (_client, shop) => {
  const stock = shop.connect({ timeoutMs: 200 }).collection(Stock);
  await stock.set("n", 1);
  shop.freezeCurrent();
  deepEqual([await outcomeOf(stock.get("n")), await stock.get("n")], ["group-offline", 1]);
});

withClient("writes succeed with a wrong clock, after a long pause, and in a new history", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.skewMs = 3_600_000;
  await stock.increment("n");
  await shop.nodes.sleep(150_000);
  shop.next.push(replyLost);
  equal(await resultOf(stock.increment("n")), 2);
  await shop.start();
  equal(await resultOf(stock.increment("n")), 1);
});

withClient("a process that thaws does not resend an old write", async (client, shop) => {
  shop.next.push((deliver, request) => {
    shop.skewMs = 600_000;
    return replyLost(deliver, request);
  });
  await rejects(client.collection(Stock).increment("n"), { code: "outcome-unknown" });
  equal(shop.requests.length, 1);
});

withClient("a weak read asks for what the client has seen", async (_client, shop) => {
  const stock = shop.connect({ consistency: "weak" }).collection(Stock);
  const { position } = await stock.set("n", 1);
  await stock.get("n");
  equal(JSON.parse(`${shop.requests[1]?.body}`).atLeast, position);
  await shop.start();
  equal(await stock.get("n"), undefined);
});

withClient("a transaction runs again after a conflict, even if it threw, and after a restart", async (client, shop) => {
  const [stock, seen] = [client.collection(Stock), [] as unknown[]];
  await client.transaction(async (on) => {
    const runs = seen.push(await on(stock).get("n"));
    if (runs === 1) await shop.start();
    else if (runs < 4) await stock.increment("n");
    if (runs === 2) throw new Error("a stale read");
    on(stock).set("runs", runs);
    throws(() => on(stock).get("runs"), { code: "bad-option" });
  });
  deepEqual([seen, await stock.get("runs")], [[undefined, undefined, 1, 2], 4]);
  const contended = client.transaction(async (on) => stock.increment("n", await on(stock).get("n")), {
    timeoutMs: 200,
  });
  await rejects(contended, { code: "overloaded", outcome: "not-applied" });
});

withClient("a state machine's command is resent only if it has not arrived", async (client, shop) => {
  const counter = client.machine<typeof Counter>("counter");
  await counter.query("value");
  shop.next.push(refused, delivered, replyLost);
  equal(await resultOf(counter.execute({ add: 1 }, {})), 1);
  await rejects(counter.execute({ add: 1 }), { code: "outcome-unknown" });
  equal(await resultOf(counter.query("value", { consistency: "strong", timeoutMs: 500 })), 2);
});

test("open calls are limited", async () => {
  const stock = connect("http://127.0.0.1/", { token, fetch: () => new Promise(() => {}) }).collection(Stock);
  const controller = new AbortController();
  const calls = times(16_385, () => outcomeOf(stock.set("a", 1, { signal: controller.signal })));
  controller.abort("aborted");
  deepEqual((await Promise.all(calls)).slice(-2), ["aborted", "overloaded"]);
  equal(await outcomeOf(stock.set("a", 1, { signal: controller.signal })), "aborted");
});

withClient("`close` finishes the open calls", async (client, shop) => {
  const stock = client.collection(Stock);
  const calls = [stock.set("a", 1), stock.update("b", () => 2)];
  await client.close();
  deepEqual(Object.fromEntries(shop.group.collection(Stock)), { a: 1, b: 2 });
  await Promise.all(calls);
  await rejects(stock.get("a"), { code: "closed" });
});

withClient("no error contains the token", async (client, shop) => {
  const isClean = (error: unknown): boolean => !inspect(error, { depth: 9 }).includes(token);
  await rejects(
    shop
      .connect({ token: async () => `${token}x` })
      .collection(Stock)
      .size(),
    { code: "not-allowed" },
  );
  await rejects(
    shop
      .connect({ token: () => `${token}\nx` })
      .collection(Stock)
      .size(),
    isClean,
  );
  shop.route = () => Promise.reject(new Error(`cannot send Bearer ${token}`));
  await rejects(client.collection(Stock).size(), isClean);
  throws(() => connect(`http://user:${token}@127.0.0.1/`, { token }), isClean);
});

withClient("a token may end with the line break of its file", async (_client, shop) => {
  for (const given of [`${token}\r\n`, () => `${token}\n`])
    equal(await shop.connect({ token: given }).collection(Stock).size(), 0);
});

test("the error for a wrong argument names the fix", async () => {
  const url = "http://127.0.0.1/";
  for (const options of [undefined, token])
    throws(() => connect(url, options as never), {
      details: { option: "options" },
      message: /write `connect\(url, \{ token \}\)`/,
    });
  const client = connect(url, { token, fetch: () => Promise.reject(new Error("unused")) });
  await rejects(client.collection(Stock).set("a", new (class User {})() as never), /User: use a plain copy/);
  await rejects(client.close(5_000 as never), /any of `\{ signal, timeoutMs \}`, got number/);
});

test("`connect` rejects bad options", () => {
  for (const url of [[], "127.0.0.1:8080", undefined]) throws(() => connect(url as never, { token }), /`url`/);
  for (const options of [{ token: "" }, { timeoutMs: 60_001 }, { timeout: 1 }, { consistency: "eventual" }]) {
    throws(() => connect("http://127.0.0.1/", { token, ...options } as never), {
      details: { option: Object.keys(options)[0] },
    });
  }
});

test("the client runs under `simulate`", () =>
  simulate(
    async (sim) => {
      const group = (await sim.node("ada")).network.collections.join("shop", { expect: 1 });
      const gateway = simulatedGateway({ group, collections: [Stock], token });
      const env = (sim as Director).simulation.world.env("client");
      const stock = openClient(env, "http://127.0.0.1/", { token, fetch: gateway.fetch }).collection(Stock);
      equal(await resultOf(stock.update("n", () => 1)), 1);
    },
    { seeds: 1 },
  ));

withClient(
  "a write applies once behind a proxy that resends it and shows only the second gateway's 503",
  async (client, shop) => {
    shop.route = fromProxy(503, {}, '{"error":{"code":"group-offline","message":"no leader"}}');
    shop.next.push((deliver, request) => deliver().then(() => shop.route(deliver, request)));
    const stock = client.collection(Stock);
    const [hasty, patient] = [stock.increment("milk", 1, { timeoutMs: 500 }), stock.increment("tea")];
    await rejects(hasty, { code: "outcome-unknown", outcome: "unknown", message: /no leader/ });
    shop.route = delivered;
    deepEqual([(await patient).result, await stock.get("tea")], [1, 1]);
  },
);

withClient(
  "later writes to a key wait for its `update`, so a client never conflicts with itself",
  async (client, shop) => {
    const [stock, mode] = [client.collection(Stock), client.collection(Mode)];
    let runs = 0;
    const updates = times(50, () => stock.update("count", (now = 0) => now + Math.sign(++runs)));
    const pairs = [stock.update("a", () => 1), stock.set("a", 2), stock.update("b", () => 1), stock.delete("b")];
    await Promise.all([...updates, ...pairs, mode.update(() => "old"), mode.set("new"), client.close()]);
    deepEqual([Object.fromEntries(shop.group.collection(Stock)), runs], [{ count: 50, a: 2 }, 50]);
    deepEqual([shop.group.collection(Mode).get(), shop.timers.size], ["new", 0]);
  },
);

withClient(
  "updates of different keys stay concurrent behind a `clear`, and a held write reports an outage",
  async (client, shop) => {
    const stock = client.collection(Stock);
    await Promise.all([
      stock.update("old", () => 1),
      stock.clear(),
      ...times(20, (at) => stock.update(`${at}`, () => 1)),
    ]);
    ok(shop.requests.length < 10, `${shop.requests.length} requests`);
    equal(await stock.size(), 20);
    shop.route = refused;
    const calls = [stock.update("a", () => 1), stock.set("a", 2, { timeoutMs: 1_000 })];
    await Promise.all(calls.map((call) => rejects(call, { code: "group-offline" })));
  },
);

withClient("a transaction that waits behind an `update` keeps its place in cells and lists too", async (client) => {
  const [stock, mode, log] = [client.collection(Stock), client.collection(Mode), client.collection(Log)];
  await Promise.all([
    stock.update("a", () => 1),
    client.transaction((on) => [on(stock).set("a", 2), on(mode).set("old", { ttlMs: 60_000 }), on(log).push("a")]),
    mode.set("new"),
    ...["b", "b", "c"].map((item) => log.push(item)),
  ]);
  deepEqual([await mode.get(), await log.values()], ["new", ["a", "b", "b", "c"]]);
});

withClient("the calls of one tick share a timer, but each has its own deadline", async (client, shop) => {
  const stock = client.collection(Stock);
  shop.next.push(frozen);
  const calls = times(100, () => stock.increment("n"));
  shop.blockedMs += 9_000;
  const late = stock.increment("n");
  const failures = Promise.all(calls.map((call) => call.catch(codeOf)));
  await shop.nodes.sleep(100);
  // The other one is that of the request.
  equal(shop.timers.size, 2);
  deepEqual(new Set(await failures), new Set(["outcome-unknown"]));
  equal(await resultOf(late), 101);
});

withClient(
  "a request that was rejected for its clock is applied once, even if a copy passes later",
  async (client, shop) => {
    const log = client.collection(Log);
    shop.skewMs = 15_000;
    let copy: Promise<unknown> | undefined;
    shop.next.push((deliver) => {
      copy = shop.nodes.sleep(10_000).then(async () => (await deliver()).text());
      return deliver();
    });
    await log.push("once");
    equal(shop.requests.length, 2);
    await copy;
    deepEqual(await log.values(), ["once"]);
  },
);

withClient("a request with a wrong clock succeeds if that is corrected before the reply", async (client, shop) => {
  shop.skewMs = 3_600_000;
  shop.next.push((deliver) => {
    shop.skewMs = 0;
    return deliver();
  });
  equal(await resultOf(client.collection(Stock).increment("n")), 1);
  equal(shop.requests.length, 2);
});

withClient("a request from a clock that is ahead succeeds if its first rejection is lost", async (client, shop) => {
  shop.skewMs = 3_600_000;
  shop.next.push(replyLost);
  equal(await resultOf(client.collection(Stock).increment("n")), 1);
});

for (const trouble of ["a suspension", "an outage"]) {
  withClient(
    `a request that was rejected for its clock has an unknown outcome after ${trouble}`,
    async (client, shop) => {
      const log = client.collection(Log);
      shop.skewMs = 11_000;
      shop.next.push(async (deliver) => {
        const rejection = await deliver();
        await shop.nodes.sleep(2_000);
        await (await deliver()).text();
        if (trouble === "a suspension") shop.skewMs += 61_000;
        else shop.route = refused;
        return rejection;
      });
      await rejects(log.push("once"), { code: "outcome-unknown" });
      shop.route = (deliver) => deliver();
      deepEqual(await log.values(), ["once"]);
    },
  );
}

withClient(
  "a first write is not applied again after a pause that stopped the client's clocks",
  async (client, shop) => {
    const log = client.collection(Log);
    const host = shop.nodes.world.node("client");
    shop.next.push(async (deliver) => {
      await (await deliver()).text();
      host.pause();
      await shop.nodes.sleep(180_000);
      shop.blockedMs -= 180_000;
      host.resume();
      throw new TypeError("the connection was reset");
    });
    await rejects(log.push("once"), { outcome: "unknown" });
    ok(shop.requests.length > 1, "the client has sent the request again");
    deepEqual(await log.values(), ["once"]);
  },
);

withClient(
  "removals that find their reply full are sent again, unless a later write has applied",
  async (client, shop) => {
    const log = client.collection(Log);
    const fill = () => Promise.all(times(12, (at) => shop.group.collection(Log).push(String(at).padEnd(500_000))));
    const shift = () =>
      log.shift().then(
        ({ result }) => Number(result),
        ({ code }) => code,
      );
    await fill();
    shop.next.push(replyLost);
    deepEqual(
      await Promise.all(times(12, shift)),
      times(12, (at) => at),
    );
    await fill();
    const [items] = await Promise.all([Promise.all(times(12, shift)), log.push("later")]);
    deepEqual(
      items,
      times(12, (at) => (at < 8 ? at : "too-large")),
    );
  },
);

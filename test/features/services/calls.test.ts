import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import { defineService, Rejection } from "../../../src/index.ts";
import { errorLog, failure, hold, nodes, Repeatable, serveName, statsOf, underSeeds, Work } from "./kit.ts";

describe("a call", () => {
  it("applies both schemas, names its caller, and works within one node too", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const request = z.object({ count: z.string().transform(Number).default(1) });
      const Quote = defineService("quote", { request, reply: z.object({ cents: z.number(), from: z.string() }) });
      ada.network.services.serve(Quote, ({ count }, { from }) => ({ cents: 400 * count, from: from.id }));
      for (const { network } of [ada, bob]) {
        const quotes = network.services.connect(Quote);
        const value = { count: "2" };
        const first = quotes.call(value);
        value.count = "3";
        deepEqual(await first, { cents: 800, from: network.peerId });
        equal((await quotes.call({})).cents, 400);
        await failure(quotes.call({ count: 2 as never }), "schema-rejected", "not-applied");
      }
    }));

  it("fails if the schemas of the two ends differ", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      ada.network.services.serve(
        defineService<{ n: number }, unknown>("work", { request: z.object({ n: z.number() }) }),
        () => 1,
      );
      const client = bob.network.services.connect(defineService<unknown, string>("work", { reply: z.string() }));
      const { details } = await failure(client.call({ n: "1" }), "schema-rejected", "not-applied");
      deepEqual(details.issues[0]?.path, ["n"]);
      await failure(client.call({ n: 1 }), "schema-rejected", "applied");
    }));

  it("never fails over after an application error, and keeps the cause on the server", () =>
    underSeeds(async (sim) => {
      const { errors, logger } = errorLog();
      const [ada, bob] = [await sim.addNode("ada", { logger }), await sim.addNode("bob", { logger })];
      let runs = 0;
      for (const { network } of [ada, bob]) {
        const missing = network.services.connect(defineService<void>("missing"), { timeoutMs: 10 });
        network.services.serve(Repeatable, (request) => {
          runs++;
          if (request === "reject") throw new Rejection("sold-out", { left: 0 });
          if (request === "throw") throw new Error("the password is 1234");
          return request === "inner" ? missing.call() : () => {};
        });
      }
      const client = bob.network.services.connect(Repeatable);
      await client.when.online({ minimumOf: 2 });
      const { details } = await failure(client.call("reject"), "call-rejected", undefined);
      deepEqual([details.reason, details.data], ["sold-out", { left: 0 }]);
      ok(!(await failure(client.call("throw"), "call-failed", "unknown")).message.includes("1234"));
      await failure(client.call("inner"), "call-failed", "unknown");
      match((await failure(client.call("function"), "call-failed", "unknown")).message, /cannot be encoded/);
      equal(runs, 4);
      equal(errors.length, 3);
      match(String(Reflect.get(errors[0] ?? {}, "cause")?.message), /1234/);
    }));

  it("aborts its handler at the deadline, even if the caller is unreachable", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada);
      const client = bob.network.services.connect(Work);
      await client.when.online();
      for (let left = 5; left > 0; left--) {
        await failure(client.call(0, { timeoutMs: 20 }), "no-reply", "unknown");
        await sim.sleep(10);
        equal(held.pop()?.call.signal.reason.name, "TimeoutError");
      }
      const failed = failure(client.call(1, { timeoutMs: 500 }), "no-reply", "unknown");
      await sim.sleep(100);
      sim.breakConnections("half-open", ada, bob);
      await sim.sleep(390);
      equal(held[0]?.call.signal.aborted, false);
      await sim.sleep(20);
      equal(held[0]?.call.signal.reason.name, "TimeoutError");
      equal((await failed).details.peer, ada.peerId);
    }));

  it("logs a handler's error after an abort, unless the abort caused it", () =>
    underSeeds(async (sim) => {
      const { errors, logger } = errorLog();
      const { network } = await sim.addNode("ada", { logger });
      const own = new Error("the database is down");
      network.services.serve(Work, async (kind, { signal }) => {
        await network.clock.sleep(100);
        throw [signal.reason, new Error("wrapped", { cause: signal.reason }), own][Number(kind)];
      });
      const client = network.services.connect(Work, { timeoutMs: 50 });
      await Promise.all([0, 1, 2].map((kind) => failure(client.call(kind), "no-reply", "unknown")));
      await sim.sleep(100);
      equal(errors.length, 1);
      match(String(Reflect.get(errors[0] ?? {}, "cause")?.message), /database is down/);
      equal(statsOf(sim.node("ada")).handledFailed, 1);
    }));

  it("aborts its handler when the caller aborts, closes its client, or dies", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada);
      const [one, two] = [bob.network.services.connect(Work), bob.network.services.connect(Work)];
      await Promise.all([one.when.online(), two.when.online()]);
      const controller = new AbortController();
      const calls = [one.call(0, { signal: controller.signal }), one.call(1)];
      await sim.sleep(10);
      void two.call(2, { timeoutMs: Number.POSITIVE_INFINITY });
      const ends = [() => controller.abort(), () => one.close(), () => bob.crash()];
      for (const [index, end] of ends.entries()) {
        await sim.sleep(10);
        equal(held[index]?.call.signal.aborted, false);
        end();
        await sim.sleep(10);
        equal(held[index]?.call.signal.aborted, true);
      }
      for (const call of calls) await failure(call, "no-reply", "unknown");
    }));

  it("waits for a server, and has no effect if it ends before one takes it", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const [client, closing] = [bob.network.services.connect(Work), bob.network.services.connect(Work)];
      await bob.network.when.ready();
      equal((await failure(client.call(1, { timeoutMs: 50 }), "no-server", "not-applied")).details.reason, "none");
      const controller = new AbortController();
      const [aborted, closed, late] = [client.call(2, { signal: controller.signal }), closing.call(3), client.call(4)];
      controller.abort(new Error("enough"));
      await closing.close();
      await rejects(aborted, /enough/);
      await failure(closed, "closed", "not-applied");
      await failure(closing.call(5), "closed", "not-applied");
      const { requests } = serveName(ada, 0);
      equal(await late, "ada");
      deepEqual(requests, [4]);
    }));

  it("fails immediately when its server dies, unless it is idempotent", () =>
    underSeeds(async (sim) => {
      const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
      hold(ada);
      const [once, again] = [cyd.network.services.connect(Work), cyd.network.services.connect(Repeatable)];
      const calls = [failure(once.call("once"), "no-reply", "unknown"), again.call("again")] as const;
      await sim.sleep(1_000);
      const { requests } = serveName(bob, 0);
      await once.when.online({ minimumOf: 2 });
      const startMs = cyd.network.clock.nowMs();
      ada.crash();
      await calls[0];
      equal(await calls[1], "bob");
      ok(cyd.network.clock.nowMs() - startMs < 100);
      deepEqual(requests, ["again"]);
    }));

  it("is repeated at most twice, and its outcome stays unknown once a server may have run it", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada);
      const client = bob.network.services.connect(Repeatable, { timeoutMs: 60_000 });
      const failed = failure(client.call(1), "no-reply", "unknown");
      for (const count of [1, 2, 3]) {
        while (held.length < count) await sim.sleep(100);
        sim.breakConnections("reset", ada, bob);
      }
      await failed;
      await client.when.online();
      const orphan = failure(client.call(2, { timeoutMs: 500 }), "no-reply", "unknown");
      await sim.sleep(10);
      ada.crash();
      await orphan;
      deepEqual(
        held.map(({ request }) => request),
        [1, 1, 1, 2],
      );
      equal(statsOf(bob).callsRepeated, 3);
    }));

  it("explains mistakes", () =>
    underSeeds(async (sim) => {
      const [{ network }] = await nodes(sim, "ada");
      const { serve, connect } = network.services;
      throws(() => defineService("a", z.string() as never), /pass schemas as/);
      throws(() => defineService("a", { reply: {} as never }), /`reply` must be a Standard Schema/);
      throws(() => connect("work" as never), /must come from `defineService`/);
      throws(() => serve(Work, {} as never), /`handler` must be a function/);
      throws(() => serve(Work, () => {}, { concurrency: 0 }), /`concurrency` must be an integer/);
      serve(Work, () => {});
      throws(() => serve(Work, () => {}), { code: "definition-conflict" });
      const { call, when } = connect(Work);
      await rejects(call(1, { to: "ada" as never }), /`to` must be a peer id/);
      await rejects(call(1, 500 as never), /timeoutMs: 500/);
      await rejects(when.online({ servers: 2 } as never), { code: "bad-option" });
      await failure(call(Symbol()), "not-encodable", "not-applied");
      await network.close();
      throws(() => connect(Work), { code: "closed" });
    }));
});

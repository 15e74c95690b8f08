import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { mock } from "node:test";
import { codeOf, Held, LEASE, soon, summary, times } from "../queues/setup.ts";
import { Doors, delivered, fromProxy, frozen, Jobs, refused, replyLost, Stock, withClient } from "./setup.ts";

withClient("the shortest leases survive a frozen gateway, and `close` waits for the job", async (client, shop) => {
  const [jobs, held] = [client.collection(Jobs), new Held<string, unknown>()];
  const lease = await client.collection(Doors).acquire("front", LEASE);
  jobs.work(held.handler, LEASE);
  await jobs.add("a", { id: "a" });
  await soon(shop.nodes, () => held.all.length === 1);
  shop.freezeCurrent();
  await shop.nodes.sleep(10_000);
  const closing = client.close();
  await shop.nodes.sleep(20_000);
  ok(lease.isHeld && held.at(0).job.isHeld);
  held.at(0).resolve(await client.collection(Stock).set("n", 1));
  await shop.nodes.within(500, closing);
  deepEqual([summary(shop.group.collection(Jobs), "a"), shop.group.collection(Doors).holders("front")], ["done 1", []]);
  deepEqual([codeOf(lease.signal.reason), shop.timers.size], ["closed", 0]);
});

withClient("a disconnected client gives up its lock before another gets it", async (client, shop) => {
  const running = client.collection(Doors).run("front", async ({ signal }) => {
    shop.route = refused;
    await shop.group.collection(Doors).acquire("front");
    ok(signal.aborted);
  });
  await rejects(running, (error: Error) => codeOf(error) === "lease-lost" && error.cause === undefined);
  equal(shop.timers.size, 0);
});

withClient("a suspended client loses its lease, even if its monotonic clock stood still", async (client, shop) => {
  const lease = await client.collection(Doors).acquire("front");
  shop.skewMs = 14_000;
  await rejects(client.collection(Stock).set("n", 1, { lease }), { code: "lease-lost" });
  equal(codeOf(lease.signal.reason), "lease-lost");
  await rejects(shop.connect().collection(Stock).set("n", 1, { lease }), { code: "bad-option" });
});

withClient("a lock is renewed three times per lease, and again after a rejection", async (client, shop) => {
  const lease = await client.collection(Doors).acquire("front");
  await shop.nodes.sleep(16_000);
  equal(shop.requests.length, 1 + 3);
  shop.next.push(...times(3, () => fromProxy(401)));
  await shop.nodes.sleep(30_000);
  deepEqual([shop.next.length, lease.isHeld], [0, true]);
});

for (const [name, route] of Object.entries({ frozen, rejecting: fromProxy(401) })) {
  withClient(`with ${name} gateways, a lock and a job are aborted at 90% of the lease`, async (client, shop) => {
    const [jobs, held] = [client.collection(Jobs), new Held<string, unknown>()];
    jobs.work(held.handler);
    await jobs.add("a");
    const lease = await client.collection(Doors).acquire("front");
    await soon(shop.nodes, () => held.all.length === 1);
    shop.route = (deliver, request) => (request.body.includes('"renew"') ? route : frozen)(deliver, request);
    const aborted = (): boolean[] => [lease, held.at(0).job].map(({ signal }) => signal.aborted);
    await shop.nodes.sleep(13_000);
    deepEqual(aborted(), [false, false]);
    await shop.nodes.sleep(510);
    deepEqual(aborted(), [true, true]);
  });
}

withClient("a late renewal revives no lock of a suspended client", async (client, shop) => {
  const lease = await client.collection(Doors).acquire("front");
  // The renewal is sent after 5 seconds, and confirmed after 14.
  shop.next.push((deliver) => {
    shop.skewMs = 9_000;
    return deliver();
  });
  await shop.nodes.sleep(6_000);
  ok(lease.signal.aborted);
});

withClient("later writes do not keep a lock alive whose release or grant was lost", async (_client, shop) => {
  const client = shop.connect({ timeoutMs: 200 });
  const holders = (): number => ["front", "back"].flatMap((key) => shop.group.collection(Doors).holders(key)).length;
  const lease = await client.collection(Doors).acquire("front");
  shop.next.push(replyLost);
  shop.route = refused;
  await rejects(client.collection(Doors).tryAcquire("back"), { code: "outcome-unknown" });
  await lease.release();
  await shop.nodes.sleep(1_000);
  equal(holders(), 2);
  shop.route = delivered;
  await client.collection(Stock).set("n", 1);
  await soon(shop.nodes, () => holders() === 0);
});

for (const isFirst of [true, false]) {
  for (const order of ["before", "after"]) {
    const request = `a session's ${isFirst ? "first" : "later"} request`;
    withClient(
      `a wait that times out leaves no claim if ${request} arrives ${order} its withdrawal`,
      async (client, shop) => {
        const stock = client.collection(Stock);
        if (!isFirst) await stock.increment("n");
        shop.next.push(order === "after" ? frozen : (deliver, sent) => deliver().then(() => frozen(deliver, sent)));
        await rejects(client.collection(Doors).acquire("front", { leaseMs: 5_000, timeoutMs: 100 }), {
          code: "timeout",
        });
        await stock.increment("n");
        const late = shop.requests.find(({ body }) => body.includes('"acquire"'));
        ok(late);
        await shop.deliver(late.body);
        // Each write renews all claims of its session.
        for (let second = 0; second < 7; second++) await Promise.all([stock.increment("n"), shop.nodes.sleep(1_000)]);
        deepEqual(shop.group.collection(Doors).holders("front"), []);
      },
    );
  }
}

withClient("a restart ends leases, and waiters and workers continue", async (client, shop) => {
  const [doors, jobs, held] = [client.collection(Doors), client.collection(Jobs), new Held<string, unknown>()];
  const lease = await doors.acquire("front");
  const waiting = doors.acquire("front");
  jobs.work(held.handler, { concurrency: 2 });
  await jobs.add("old");
  await soon(shop.nodes, () => held.all.length === 1);
  await shop.start();
  await jobs.add("new");
  ok((await shop.nodes.within(3_000, waiting)).isHeld);
  await soon(shop.nodes, () => held.all.length === 2);
  deepEqual(
    [lease, held.at(0).job].map(({ signal }) => codeOf(signal.reason)),
    ["lease-lost", "lease-lost"],
  );
});

withClient("a worker that was disconnected aborts its job, and works again", async (client, shop) => {
  const [jobs, held, failures] = [client.collection(Jobs), new Held<string, unknown>(), [] as string[]];
  jobs.work(held.handler, { ...LEASE, onFailed: (_job, error) => failures.push(codeOf(error)) });
  await jobs.add("a", { id: "a" });
  await soon(shop.nodes, () => held.all.length === 1);
  shop.route = refused;
  await soon(shop.nodes, () => held.at(0).job.signal.aborted, 4_600);
  await shop.nodes.sleep(70_000);
  shop.route = delivered;
  await soon(shop.nodes, () => held.all.length === 2 && failures.length > 0);
  deepEqual([failures, held.at(1).job.attempt], [["lease-lost"], 2]);
});

withClient("handlers that block one after another do not lose their lease together", async (client, shop) => {
  const [jobs, wasHeld] = [client.collection(Jobs), [] as boolean[]];
  await Promise.all(times(5, () => jobs.add("a")));
  const handler = (job: { isHeld: boolean }): void => {
    shop.blockedMs += 4_000;
    wasHeld.push(job.isHeld);
  };
  jobs.work(handler, { concurrency: 5 });
  await soon(shop.nodes, () => shop.group.collection(Jobs).counts.done === 5, 2_000);
  deepEqual(wasHeld, [true, true, true, true, true]);
});

withClient("between blocking handlers, the client's other calls get time too", async (client, shop) => {
  const [jobs, stock, events] = [client.collection(Jobs), client.collection(Stock), [] as string[]];
  await Promise.all(times(2, () => jobs.add("a")));
  shop.route = (deliver, { body }) => shop.nodes.sleep(body.includes("stock") ? 100 : 0).then(deliver);
  const handler = (): void => {
    events.push("handler");
    shop.blockedMs += 4_000;
    void stock.get("n").then(() => events.push("read"));
  };
  jobs.work(handler, { concurrency: 2 });
  await soon(shop.nodes, () => events.length === 4);
  deepEqual(events, ["handler", "read", "handler", "read"]);
});

withClient("jobs run once and within `concurrency` while replies get lost", async (client, shop) => {
  const [jobs, stock] = [client.collection(Jobs), client.collection(Stock)];
  shop.route = (deliver, request) => (shop.requests.length % 3 === 0 ? replyLost : delivered)(deliver, request);
  await Promise.all(times(30, () => jobs.add("a")));
  let [started, ended, runningMax] = [0, 0, 0];
  jobs.work(
    async (job) => {
      runningMax = Math.max(runningMax, ++started - ended);
      await job.save(1, (on) => on(stock).increment("saved"));
      await job.finish((on) => on(stock).increment("finished"));
      await shop.nodes.sleep(100);
      ended++;
    },
    { concurrency: 4 },
  );
  await soon(shop.nodes, () => ended === 30, 20_000);
  deepEqual([started, runningMax, await stock.values()], [30, 4, [30, 30]]);
});

withClient("a worker that cannot report stops with the error, instead of keeping its job", async (client, shop) => {
  const logged = mock.method(console, "error", () => {});
  try {
    await client.collection(Jobs).add("a");
    shop.route = (deliver, request) => (request.body.includes('"seq"') ? fromProxy(403) : delivered)(deliver, request);
    equal(codeOf(await client.collection(Jobs).work(() => {}).closed), "not-allowed");
    equal(logged.mock.callCount(), 1);
  } finally {
    logged.mock.restore();
  }
});

withClient("the renewals of another lock do not keep a lock alive whose release failed", async (client, shop) => {
  const lease = await client.collection(Doors).acquire("front");
  await client.collection(Doors).acquire("back");
  shop.next.push(fromProxy(401));
  await lease.release();
  await shop.nodes.within(6_000, shop.group.collection(Doors).acquire("front"));
});

withClient("an idle worker closes soon, even if no gateway is left", async (client, shop) => {
  const worker = client.collection(Jobs).work(() => {});
  await shop.nodes.sleep(1_000);
  shop.route = refused;
  await shop.nodes.within(3_000, worker.close());
});

withClient("the calls of many waiters for one lock grow linearly", async (client, shop) => {
  const order: number[] = [];
  await Promise.all(times(60, (at) => client.collection(Doors).run("front", () => order.push(at))));
  deepEqual(
    order,
    times(60, (at) => at),
  );
  ok(shop.requests.flatMap(({ body }) => JSON.parse(body).calls).length <= 4 * 60);
});

withClient("a worker outlasts one gateway that denies it, and a wrong URL is logged once", async (client, shop) => {
  shop.next.push(fromProxy(403));
  shop.route = fromProxy(404);
  client.collection(Jobs).work(() => "done");
  await shop.nodes.sleep(40_000);
  deepEqual(
    shop.warnings.map((text) => text.slice(-15)),
    ["HTTP status 404"],
  );
  shop.route = delivered;
  equal(await shop.group.collection(Jobs).run("a"), "done");
});

withClient(
  "no release, transaction or `finish` overtakes a write that waits behind an `update`",
  async (client, shop) => {
    const stock = client.collection(Stock);
    const writeTwice = (key: string, options = {}) => [stock.update(key, () => 1), stock.set(key, 2, options)];
    await Promise.all(await client.collection(Doors).run("front", (lease) => writeTwice("fenced", { lease })));
    await Promise.all([
      ...writeTwice("atomic"),
      client.transaction((on) => on(stock).set("atomic", 3)),
      stock.increment("atomic"),
    ]);
    client
      .collection(Jobs)
      .work((job) => Promise.all([...writeTwice("job"), job.finish((on) => on(stock).set("job", 3))]));
    await shop.group.collection(Jobs).run("a");
    await client.close();
    deepEqual(Object.fromEntries(shop.group.collection(Stock)), { fenced: 2, atomic: 4, job: 3 });
  },
);

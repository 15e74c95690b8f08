import { deepEqual, equal, ok } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf } from "../collections/members.ts";
import { Doors, Items, Mails, Orders, SESSION, Stock, serveOne, serveThree, times } from "./kit.ts";

const COUNT = ["orders", "increment", "count"];

scenario(
  "all copies of a request get the first answers, even from a member that has only a snapshot",
  async (nodes) => {
    const [ada, bob, cyd] = await serveThree(nodes);
    nodes.cut(["cyd"], ["ada", "bob"]);
    await nodes.sleep(12_000);
    await ada.group.collection(Items).pushMany(["first", "second"]);
    await ada.group.collection(Stock).set("tea", 1);
    const calls = [
      ["stock", "increment", "tea", -1],
      ["stock", "increment", "milk", -1],
      ["items", "shift"],
      ["mails", "add", "hello"],
      ["orders", "set", "a", 1, { ifPosition: 7 }],
    ];
    const request = { session: SESSION, seq: 1, calls };
    const [first, second] = await Promise.all([ada.post(request), bob.post(request)]);
    deepEqual(second, first);
    deepEqual(
      [first[0].result, first[1].error.code, first[2].result, first[4].result],
      [0, "schema-rejected", "first", false],
    );

    // The schema would now reject the first increment, and accept the second.
    for (let at = 0; at < 80; at++) await ada.group.collection(Stock).set("milk", 5);
    nodes.heal();
    await cyd.group.sync({ timeoutMs: 60_000 });
    await cyd.group.when.online();
    equal(snapshotsOf(nodes, "cyd"), 1);
    const brief = (answers: typeof first) =>
      answers.map(({ position, result, error }) => [position, result, error?.code]);
    deepEqual(brief(await cyd.post(request)), brief(first));
    deepEqual(Object.fromEntries(cyd.group.collection(Stock)), { tea: 0, milk: 5 });
    deepEqual([...cyd.group.collection(Items)], ["second"]);
    deepEqual(
      Array.from(cyd.group.collection(Mails).jobs("waiting"), ({ id }) => id),
      [first[3].result.id],
    );
  },
);

scenario("increments and transactions that the schema rejects share the log entry of their request", async (nodes) => {
  const { numbered, call, group } = await serveOne(nodes);
  await group.collection(Stock).set("tea", 20);
  const sell = (item: string) => ["stock", "increment", item, -1];
  const round = [sell("milk"), sell("tea"), ["", "transaction", { writes: [COUNT, sell("milk")] }]];
  const before = group.logEnd.index;
  deepEqual(
    await numbered(1, ...Array.from({ length: 20 }, () => round).flat()),
    Array.from({ length: 20 }, (_, at) => ["schema-rejected", 19 - at, "schema-rejected"]).flat(),
  );
  equal(group.logEnd.index - before, 1);
  equal(await call(...sell("tea")), "schema-rejected");
  equal(group.logEnd.index - before, 1, "without a session, there is no outcome to record");
});

scenario("a request has no effect if it is overtaken, too old, or of another history", async (nodes) => {
  const { numbered, results, call } = await serveOne(nodes);
  deepEqual(
    [await numbered(1, COUNT), await numbered(3, COUNT), await numbered(2, COUNT)],
    [[1], [2], ["session-expired"]],
  );
  await nodes.sleep(125_000);
  deepEqual(await numbered(4, COUNT), ["session-expired"]);
  // The client has moved on to a new session, which a delayed request 1 must not overtake.
  deepEqual(await numbered(1, COUNT), ["session-expired"]);
  for (const head of [{ sentAt: 1 }, { sentAt: 2 ** 50 }, { history: "other" }])
    deepEqual(await results({ session: `${SESSION}-2`, seq: 1, ...head, calls: [COUNT] }), ["session-expired"]);
  deepEqual(await numbered(undefined, COUNT), ["bad-option"]);
  equal(await call("orders", "get", "count"), 2);
});

scenario("a partitioned gateway cannot deliver a write much later", async (nodes) => {
  const all = await serveThree(nodes);
  const at = all.findIndex(({ group }) => !group.isLeader);
  const names = ["ada", "bob", "cyd"];
  nodes.cut(names.splice(at, 1), names);
  const sent = all[at]?.results({ session: SESSION, seq: 1, timeoutMs: 60_000, calls: [COUNT] });
  await nodes.sleep(32_000);
  equal((await all[at]?.send({ calls: [] }))?.status, 503);
  deepEqual(await all[at]?.results({ consistency: "weak", calls: [["orders", "size"]] }), [0]);
  nodes.heal();
  deepEqual(await sent, ["group-offline"]);
  await all[0].group.sync();
  equal(all[0].group.collection(Orders).size, 0);
});

scenario("items that would not fit into the reply stay in their list, with or without a session", async (nodes) => {
  const { group, results } = await serveOne(nodes);
  const items = group.collection(Items);
  for (const head of [{ session: SESSION, seq: 1 }, {}]) {
    while (items.length < 5) await items.push("x".repeat(900_000));
    const answers = await results({
      ...head,
      calls: [["items", "splice", 0, 5], ...times(5, () => ["items", "shift"])],
    });
    deepEqual(
      answers.map((one) => one.slice(0, 9)),
      ["too-large", ...times(4, () => "xxxxxxxxx"), "too-large"],
    );
    equal(items.length, 1);
  }
});

scenario("remote increments of a key that members contend for wait their turn, and count once", async (nodes) => {
  const all = await serveThree(nodes);
  const updates = all.flatMap(({ group }) =>
    times(10, () => group.collection(Orders).update("count", (now = 0) => now + 1)),
  );
  for (let seq = 1; seq <= 10; seq++) {
    const [one, other] = await Promise.all([all[0].numbered(seq, COUNT, COUNT), all[1].numbered(seq, COUNT, COUNT)]);
    deepEqual(one, other);
    ok(one[0] < one[1]);
  }
  await Promise.all(updates);
  equal(await all[2].call("orders", "get", "count"), 50);
});

scenario("a transaction tells a failed check from a failed condition, and writes all or nothing", async (nodes) => {
  const { numbered, call, group } = await serveOne(nodes);
  const { position } = await group.collection(Stock).set("tea", 1, { ttlMs: 60_000 });
  const sell = ["stock", "increment", "tea", -1];
  const of = (at: number, ...writes: unknown[]) => [
    "",
    "transaction",
    {
      checks: [
        ["stock", "tea", at],
        ["mode", null, 0],
      ],
      writes,
    },
  ];
  const failing = [
    of(0, sell),
    of(position, sell, ["orders", "set", "a", 1, { ifPosition: 9 }]),
    of(position, sell, sell),
    of(position, ["items", "pop"]),
  ];
  deepEqual(await numbered(1, ...failing), [false, "condition-failed", "schema-rejected", "bad-option"]);
  deepEqual([await call(...of(position)), await call(...of(0)), await call(...of(0, sell))], [true, false, false]);
  equal(await call(...(failing[1] ?? [])), "condition-failed");
  const mail = ["mails", "add", 1];
  deepEqual(await numbered(2, of(position, ["stock", "set", "tea", 9, { keepLifetime: true }], mail, mail)), [true]);
  ok(group.collection(Stock).entry("tea")?.expiresInMs);
  equal(group.collection(Mails).counts.waiting, 2);
});

scenario("a session's lock shares order and tokens with members, and only its commands renew it", async (nodes) => {
  const [ada, bob] = await serveThree(nodes);
  const doors = ada.group.collection(Doors);
  const held = await doors.acquire("front");
  const lease = { collection: "doors", key: "front", claim: 1 };
  deepEqual(
    [await ada.call("doors", "release", "front", { claim: 1 }), await ada.call(...COUNT, 1, { lease })],
    ["bad-option", "bad-option"],
  );
  const acquire = ["doors", "acquire", "front", { claim: 1, leaseMs: 6_000, wait: true }];
  deepEqual(await ada.numbered(1, acquire, ["doors", "acquire", "back", { claim: 2, leaseMs: 300_001 }]), [
    0,
    "bad-option",
  ]);
  const waiting = bob.numbered(undefined, ["doors", "renew", "front", { claim: 1, waitMs: 5_000 }]);
  await nodes.sleep(500);
  await held.release();
  const [token] = await nodes.within(500, waiting);
  ok(token > held.token);

  const next = doors.acquire("front");
  const repeated = [];
  for (let second = 0; second < 8; second++, await nodes.sleep(1_000))
    repeated.push(...(await bob.numbered(1, acquire)));
  deepEqual([...new Set(repeated)], [token, false]);
  ok((await next).token > token);
  deepEqual(await bob.numbered(2, ["orders", "set", "a", 1, { lease }], ["items", "push", "a", { lease }]), [
    "lease-lost",
    "lease-lost",
  ]);
});

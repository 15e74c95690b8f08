import { deepEqual, equal } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { Mails, Orders, serveOne, serveThree, times } from "./kit.ts";

scenario("a lost reply hides no job, and `finish` commits its writes once", async (nodes) => {
  const [ada, bob, cyd] = await serveThree(nodes);
  const mails = cyd.group.collection(Mails);
  const taking = ada.call("mails", "take", { worker: "w", waitMs: 5_000 });
  await nodes.sleep(1_000);
  await Promise.all([mails.add("one", { id: "1" }), mails.add("two", { id: "2" })]);
  const taken = await nodes.within(500, taking);
  deepEqual(await bob.call("mails", "take", { worker: "w" }), taken);
  const [{ lease, token }] = taken.jobs;

  const next = bob.call("mails", "take", { worker: "w", after: token, waitMs: 5_000 });
  equal(await cyd.call("mails", "save", lease, { result: 50 }), true);
  equal(mails.get("1")?.progress, 50);
  const finish = ["mails", "finish", lease, { result: "sent", writes: [["orders", "increment", "sent"]] }];
  deepEqual(
    [await ada.numbered(1, finish), await bob.numbered(1, finish), await cyd.call(...finish)],
    [[true], [true], "lease-lost"],
  );
  equal(cyd.group.collection(Orders).get("sent"), 1);

  const [second] = (await nodes.within(500, next)).jobs;
  equal(await cyd.call("mails", "fail", second.lease, { reason: "bounced", message: "no such address" }), true);
  deepEqual([mails.get("2")?.state, mails.get("2")?.failure?.message], ["failed", "no such address"]);
  await cyd.call("mails", "take", { worker: "w", stop: true });
  deepEqual(mails.workers, []);
});

scenario(
  "a cancelled job ends the wait, and its slot is freed whether or not the worker has seen it",
  async (nodes) => {
    const { call, group } = await serveOne(nodes);
    const mails = group.collection(Mails);
    for (const id of ["1", "2"]) await mails.add(id, { id });
    const [{ lease, token: after }] = (await call("mails", "take", { worker: "w" })).jobs;
    const waiting = call("mails", "take", { worker: "w", after, waitMs: 5_000 });
    await nodes.sleep(100);
    await mails.cancel("1");
    deepEqual(await nodes.within(100, waiting), { jobs: [], running: [] });
    equal(await call("mails", "fail", lease), false);
    equal((await call("mails", "take", { worker: "w", after })).jobs[0].id, "2");
    await mails.cancel("2");
    await call("mails", "take", { worker: "w", after });
    equal(mails.workers[0]?.running, 0);
  },
);

scenario("a `take` that arrives after its worker has left gets no job", async (nodes) => {
  const [ada, bob, cyd] = await serveThree(nodes);
  const mails = ada.group.collection(Mails);
  const take = ["mails", "take", { worker: "w", isContinuing: true, attempts: 1, waitMs: 5_000 }];
  await ada.call("mails", "take", { worker: "w", attempts: 1 });
  await ada.call("mails", "take", { worker: "w", stop: true });
  await mails.add("one", { id: "1" });
  deepEqual(await nodes.within(500, bob.call(...take)), { jobs: [], running: [] });
  await nodes.sleep(20_000);
  deepEqual([mails.get("1")?.state, mails.get("1")?.attempts], ["waiting", 0]);

  // A worker whose lease has expired looks the same, but it asks again.
  deepEqual((await cyd.call(...take)).jobs, []);
  equal((await cyd.call(...take)).jobs[0].id, "1");
});

scenario("a script that polls less often than its lease gets a job each time", async (nodes) => {
  const { call, group } = await serveOne(nodes);
  let after = 0;
  for (const id of ["1", "2"]) {
    await group.collection(Mails).add(id, { id });
    const [job] = (await call("mails", "take", { worker: "w", after })).jobs;
    equal(job?.id, id);
    after = job.token;
    await call("mails", "finish", job.lease);
    await nodes.sleep(60_000);
  }
});

scenario("large jobs arrive over several replies, each at its first attempt", async (nodes) => {
  const { call, group } = await serveOne(nodes);
  for (let id = 0; id < 6; id++) await group.collection(Mails).add("x".repeat(900_000), { id: `${id}` });
  const jobs = [];
  for (let round = 0; round < 3; round++) {
    const after: number = jobs.at(-1)?.token ?? 0;
    jobs.push(...(await call("mails", "take", { worker: "w", concurrency: 6, after })).jobs);
  }
  deepEqual(
    jobs.map(({ id, attempt }) => [id, attempt]),
    times(6, (id) => [`${id}`, 1]),
  );
});

scenario("remote workers leave half of a queue's places to members", async (nodes) => {
  const { call } = await serveOne(nodes);
  const answers = await Promise.all(times(520, (at) => call("mails", "take", { worker: `${at}` })));
  equal(answers.filter((one) => one === "overloaded").length, 8);
});

scenario("a `finish` that has lost only a lock keeps its job", async (nodes) => {
  const { call, numbered, group } = await serveOne(nodes);
  await group.collection(Mails).add(1);
  const [{ lease }] = (await call("mails", "take", { worker: "w" })).jobs;
  const writes = [["orders", "clear", { lease: { collection: "doors", key: "k", claim: 1 } }]];
  deepEqual(await numbered(1, ["mails", "finish", lease, { writes }]), ["lease-lost"]);
  equal(await call("mails", "fail", lease), true);
});

// `onEnd` and `idempotencyKey` next to the real code of releases. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import { internalsOf } from "../../../../src/collections/index.ts";
import * as current from "../../../../src/index.ts";
import { type Build, releaseOf, releaseWith } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { collect } from "../../sqlite/backup-kit.ts";
import { NAMES } from "../outbox-kit.ts";
import { type AppOptions, appsOf, charge, HOUR, KEEP_NO_DONE, type Mosaik, ordersOf } from "./on-end-kit.ts";

const released = await releaseWith<Build & Mosaik & { internalsOf: typeof internalsOf }>(
  "0.9.0",
  'export { defineMachine } from "./src/groups/index.ts"; export { internalsOf } from "./src/collections/index.ts";',
);
const withOnEnd = await releaseWith<Build & Mosaik>("0.10.0", 'export { defineMachine } from "./src/groups/index.ts";');
const withoutKeys = await releaseOf("0.7.0");
const OLD = { mosaik: released, node: { create: released.createNode }, onEnd: undefined } as const;
const OBSERVER = { leadership: "observer" } as const;

scenario("a queue's group and a worker on 0.9.0 keep, wake and restore reports", async (nodes) => {
  const start = appsOf(nodes);
  const startOld = () => start("old", { ...OLD, queue: KEEP_NO_DONE, delivers: false });
  let old = await startOld();
  const app = await start("new", { queue: KEEP_NO_DONE, orders: OBSERVER, jobs: OBSERVER });
  old.charges.work(charge());
  await app.emit("plain");
  await app.emit("declined", { id: "failed" });
  await app.emit("deleted", { id: "deleted", ...HOUR });
  await old.jobs.compact();
  old = await startOld();
  old.charges.work(charge(() => false));
  await old.charges.delete("deleted");
  await nodes.sleep(10_000);
  await old.charges.retry("failed");
  deepEqual(await app.ends(), ["plain: paid", "declined: declined", "deleted: deleted", "declined: paid"]);
  equal(app.reports(), 0);
});

scenario(
  "relays take turns in a deploy from 0.9.0: one job each, and an end for those of a new relay",
  async (nodes) => {
    const start = appsOf(nodes);
    const store = await start("store", { delivers: false });
    const runs: string[] = [];
    store.charges.work(({ value }) => {
      runs.push(value);
      return charge()({ value });
    });
    const deploy = (name: string, options: AppOptions = {}) =>
      start(name, { ...options, orders: OBSERVER, jobs: OBSERVER });
    const emit = (value: string, options?: current.EmitOptions) =>
      store.emit(value, options).then(() => nodes.sleep(3_000));
    await deploy("ada", OLD);
    await emit("old");
    await deploy("ada");
    await emit("declined", { id: "reused" });
    await emit("across a rollback", { delayMs: 8_000 });
    await deploy("ada", OLD);
    await emit("old with a report", { id: "reused" });
    await nodes.sleep(5_000);
    deepEqual(await store.ends(), ["declined: declined"]);
    await deploy("bob");
    const both = Array.from({ length: 10 }, (_, at) => `both ${at}`);
    for (const value of both) await store.emit(value);
    await deploy("ada");
    await emit("new");
    const ends = (await store.ends()).filter((end) => !end.startsWith("both")).sort();
    deepEqual(ends, ["across a rollback: paid", "declined: declined", "new: paid", "old with a report: paid"]);
    deepEqual(runs.sort(), ["across a rollback", ...both, "declined", "new", "old", "old with a report"]);
    equal(store.reports(), 0);
  },
);

scenario("the guide's deploy of `idempotencyKey` changes no old message, and no old key", async (nodes) => {
  const start = appsOf(nodes, 3);
  const deploy = async (options: AppOptions) => {
    const apps = [];
    for (const name of NAMES) {
      apps.push(await start(name, { ...options, orders: { tuning: { versionDelayMs: 10_000 } } }));
      await nodes.sleep(3_000);
    }
    return apps[2] as Awaited<ReturnType<typeof start>>;
  };
  const refund = (app: Awaited<ReturnType<typeof start>>) => app.orders.execute({ refund: "7" });
  await refund(await deploy({ ...OLD, delivers: false }));
  await refund(await deploy({ delivers: false }));
  let app = await deploy({ version: 2, delivers: false });
  await refund(app);
  await nodes.sleep(15_000);
  for (let count = 0; count < 2; count++) await refund(app);
  app = await deploy({ version: 2, onEnd: undefined });
  const keys: string[] = [];
  app.charges.work(({ idempotencyKey }) => `${keys.push(idempotencyKey)}`);
  await nodes.sleep(5_000);
  deepEqual([keys.length, new Set(keys).size, keys[3]], [5, 4, keys[4]]);
  deepEqual(
    NAMES.flatMap((name) => nodes.network(name).status().problems),
    [],
  );
});

scenario("a relay on 0.9.0 holds a message with `idempotencyKey` until a new one delivers it", async (nodes) => {
  const start = appsOf(nodes);
  const store = await start("store", { delivers: false });
  await store.emit("named", { idempotencyKey: "refund/7" });
  await store.orders.compact();
  await start("old", { ...OLD, orders: OBSERVER, jobs: OBSERVER });
  await expectProblem(nodes, "old", "outbox-stuck", /idempotencyKey/);
  equal(store.charges.counts.waiting, 0);
  await start("new", { orders: OBSERVER, jobs: OBSERVER });
  await expectResolved(nodes, "old", "outbox-stuck");
  equal(store.charges.counts.waiting, 1);
});

scenario("a message with `idempotencyKey` waits for a group that cannot store the key", async (nodes) => {
  (await nodes.start("old", { create: withoutKeys.createNode })).collections.join("jobs", { expect: 1 });
  const app = await appsOf(nodes)("new", { jobs: OBSERVER });
  await app.emit("plain");
  await app.emit("named", { idempotencyKey: "refund/7" });
  await expectProblem(nodes, "new", "outbox-stuck", /`idempotencyKey` needs version 5 .* mosaik 0\.8\.0/);
  equal(app.charges.counts.waiting, 1);
});

scenario("without the new options, a relay sends the same jobs as 0.9.0, and reads no more", async (nodes) => {
  nodes.invariants.allowRivals();
  const start = appsOf(nodes);
  const source = await start("source", { ...OLD, delivers: false });
  await source.emit("plain");
  await source.emit("options", { id: "id", key: "key", at: 1, attempts: 2 });
  const from = await collect(source.orders.export());
  const deliver = async (name: string, { mosaik = current, node }: AppOptions) => {
    const { orders, jobs } = await start(name, {
      mosaik,
      node: { ...node, bootstrap: [] },
      orders: { from },
      delivers: false,
    });
    await jobs.sync();
    const events = (internalsOf(jobs) ?? released.internalsOf(jobs))?.group.watch()[Symbol.asyncIterator]();
    mosaik.deliverJobs(orders, jobs, ordersOf(mosaik).Charges);
    await nodes.sleep(5_000);
    ok(events);
    let input = (await events.next()).value.input;
    while (input.operations[0].job === undefined) input = (await events.next()).value.input;
    const { operations, preconditions } = input;
    // The relay's record holds the sender's new incarnation.
    const [first, second, record, ...rest] = operations;
    ok(first.job.extras.idempotencyKey);
    return structuredClone([first, second, record.value.length, rest, preconditions, jobs.position]);
  };
  deepEqual(await deliver("new", {}), await deliver("old", OLD));
});

scenario("a member on 0.10.0 applies what a compaction erases from reports, and sends the rest", async (nodes) => {
  const start = appsOf(nodes);
  const startOld = (delivers: boolean) =>
    start("old", { mosaik: withOnEnd, node: { create: withOnEnd.createNode }, delivers });
  let old = await startOld(true);
  const app = await start("new", { orders: OBSERVER, jobs: OBSERVER, delivers: false });
  old.charges.work(charge());
  await app.emit("declined", { id: "sent" });
  for (const id of ["unsent", "replaced"]) await app.emit(id, { id, ...HOUR });
  await old.delivery?.close();
  await app.charges.add("replacement", { id: "replaced", replace: true, ...HOUR });
  for (const id of ["sent", "unsent"]) await app.charges.delete(id);
  await app.jobs.compact();
  deepEqual([old.reports(), app.reports()], [2, 2]);
  old = await startOld(true);
  await old.charges.delete("replaced");
  deepEqual([...(await app.ends(10_000))].sort(), ["declined: declined", "replacement: deleted", "unsent: deleted"]);
  deepEqual([old.reports(), app.reports()], [0, 0]);
});

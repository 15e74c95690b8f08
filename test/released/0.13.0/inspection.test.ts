import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { readCollection } from "../../../src/inspection/collection-schema.ts";
import { readEvents } from "../../../src/inspection/event-schema.ts";
import { readHistory } from "../../../src/inspection/history-codec.ts";
import { clusterStatusOf, readReport, storedValue } from "../../../src/inspection/index.ts";
import { readTimerList } from "../../../src/inspection/timers-schema.ts";
import { missingIn, recording } from "../recordings.ts";
import { simulated } from "../stored-nodes.ts";
import { type Documents, SCENES } from "./inspection.ts";

const RECORDED = recording<Documents>("0.13.0", "inspection");
const { cluster, office, diner } = RECORDED;

for (const name of Object.keys(SCENES) as (keyof Documents)[]) {
  test(`a report of 0.13.0 is read with all its values: ${name}`, () => {
    const { report } = RECORDED[name];
    deepEqual(missingIn(readReport(report), report, JSON.stringify), []);
  });

  test(`a node still sends every field that the CLI of 0.13.0 received, with the same type: ${name}`, async () => {
    const today = await simulated<unknown>(SCENES[name]);
    deepEqual(
      missingIn(today, RECORDED[name], (leaf) => typeof leaf),
      [],
    );
  });
}

test("a report of 0.13.0 shows its lost voter", () => {
  const report = readReport(cluster.report);
  const reports = [{ ...report, receivedMs: report.atMs, events: readEvents(cluster.events) }];
  const { verdict, groups, problems } = clusterStatusOf({ atMs: report.atMs, reports, unasked: [], leftOut: 0 });
  equal(verdict, "degraded");
  deepEqual(
    groups.map(({ name, leader, takesWrites }) => [name, leader, takesWrites]),
    [["shop", "ada", true]],
  );
  match(problems.find(({ code }) => code === "voter-lost")?.message ?? "", /cyd/);
});

test("the events, history and timers of 0.13.0 are read", () => {
  equal(readEvents(cluster.events).at(-1)?.code, "voter-lost");
  deepEqual(readHistory(cluster.history)[0]?.points[1], {
    atMs: Date.UTC(2026, 0, 1, 0, 0, 10),
    position: 6,
    calls: 4,
    callsMs: 43,
  });
  deepEqual(missingIn(readTimerList(diner.timers), diner.timers, JSON.stringify), []);
});

test("the contents of collections of 0.13.0 are read", () => {
  deepEqual(
    readCollection(cluster.map).items.map(({ key, value }) => [key, value && storedValue(value)?.value]),
    [
      ["tea", "green"],
      [7n, "black"],
    ],
  );
  deepEqual(
    readCollection(cluster.locks).items.map(({ key, holders }) => [key, holders]),
    [["order", [readReport(cluster.report).id]]],
  );
});

test("the jobs and schedules of 0.13.0 are read", () => {
  deepEqual(Object.fromEntries(readCollection(office.jobs).items.map(({ key, job }) => [key, job?.state])), {
    ...{ waiting: "waiting", delayed: "delayed", retried: "delayed", blocked: "blocked", running: "running" },
    ...{ done: "done", failed: "failed", cancelled: "cancelled" },
  });
  const jobOf = (document: unknown) => readCollection(document).items[0]?.job;
  equal(jobOf(office.rejected)?.failure?.reason, "bounced");
  equal(jobOf(office.failed)?.failure?.code, "E_BUSY");
  equal(jobOf(office.running)?.workerName, "ada");
  deepEqual(jobOf(office.behind)?.waits?.behind, { id: "running", state: "running" });
  const { schedules, items } = readCollection(office.schedules);
  deepEqual([schedules, items.map(({ key }) => key)], [1, ["kept"]]);
});

test("a search finds the same jobs as in 0.13.0, and a group without timers sends the same refusal", async () => {
  const foundIn = (document: unknown) => {
    const { matched, items } = readCollection(document);
    return [matched, ...items.map(({ key, job }) => [key, job?.idempotencyKey?.length])];
  };
  for (const { byKey, byName, refusal } of [diner, await simulated(SCENES.diner)])
    deepEqual([foundIn(byKey), foundIn(byName), refusal], [[1, ["soup", 32]], [1, ["pizza", 32]], 412]);
});

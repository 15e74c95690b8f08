import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { readCollection } from "../../../src/inspection/collection-schema.ts";
import { readEvents } from "../../../src/inspection/event-schema.ts";
import { readHistory } from "../../../src/inspection/history-codec.ts";
import { clusterStatusOf, readReport, storedValue } from "../../../src/inspection/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { missingIn, recording } from "../recordings.ts";
import { inspect } from "./inspection.ts";

const RECORDED = recording<Awaited<ReturnType<typeof inspect>>>("0.2.0", "inspection");

test("a report of 0.2.0 is read with all its values, and shows its lost voter", () => {
  const report = readReport(RECORDED.report);
  deepEqual(missingIn(report, RECORDED.report, JSON.stringify), []);
  const { atMs } = report;
  const reports = [{ ...report, receivedMs: atMs, events: readEvents(RECORDED.events) }];
  const { verdict, groups, problems, services } = clusterStatusOf({ atMs, reports, unasked: [], leftOut: 0 });
  equal(verdict, "degraded");
  deepEqual(services, []);
  deepEqual(
    groups.map(({ name, leader, takesWrites }) => [name, leader, takesWrites]),
    [["shop", "ada", true]],
  );
  match(problems.find(({ code }) => code === "voter-lost")?.message ?? "", /cyd/);
});

test("events and history of 0.2.0 are read", () => {
  deepEqual(
    readEvents(RECORDED.events).map(({ type, term, code }) => [type, term ?? code]),
    [
      ["leader", 2],
      ["leader", 3],
      ["began", "voter-lost"],
    ],
  );
  deepEqual(readHistory(RECORDED.history)[0]?.points[1], {
    atMs: Date.UTC(2026, 0, 1, 0, 0, 10),
    position: 6,
    calls: 4,
    callsMs: 54,
  });
});

test("the contents of collections of 0.2.0 are read", () => {
  deepEqual(
    readCollection(RECORDED.map).items.map(({ key, value }) => [key, value && storedValue(value)?.value]),
    [
      ["tea", "green"],
      [7n, "black"],
    ],
  );
  deepEqual(
    readCollection(RECORDED.locks).items.map(({ key, holders }) => [key, holders]),
    [["order", [readReport(RECORDED.report).id]]],
  );
});

scenario(
  "a node still sends every field that the CLI of 0.2.0 received, with the same type",
  async (nodes) =>
    deepEqual(
      missingIn(await inspect(nodes), RECORDED, (leaf) => typeof leaf),
      [],
    ),
  [1],
);

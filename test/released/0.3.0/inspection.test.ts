import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { readCollection } from "../../../src/inspection/collection-schema.ts";
import { clusterStatusOf, readReport } from "../../../src/inspection/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { missingIn, recording } from "../recordings.ts";
import { inspect } from "./inspection.ts";

const RECORDED = recording<Awaited<ReturnType<typeof inspect>>>("0.3.0", "inspection");

test("a report of 0.3.0 is read with all its values, and shows its service", () => {
  const report = readReport(RECORDED.report);
  deepEqual(missingIn(report, RECORDED.report, JSON.stringify), []);
  const { atMs } = report;
  const reports = [{ ...report, receivedMs: atMs, events: [] }];
  const { services } = clusterStatusOf({ atMs, reports, unasked: [], leftOut: 0 });
  deepEqual(
    services.map(({ name }) => name),
    ["quotes"],
  );
});

test("the jobs of 0.3.0 are read", () => {
  deepEqual(Object.fromEntries(readCollection(RECORDED.jobs).items.map(({ key, job }) => [key, job?.state])), {
    ...{ waiting: "waiting", delayed: "delayed", retried: "delayed", blocked: "blocked", running: "running" },
    ...{ done: "done", failed: "failed", cancelled: "cancelled" },
  });
  deepEqual(
    readCollection(RECORDED.job).items.map(({ job }) => job?.failure?.reason),
    ["bounced"],
  );
});

scenario(
  "a node still sends every field that the CLI of 0.3.0 received, with the same type",
  async (nodes) =>
    deepEqual(
      missingIn(await inspect(nodes), RECORDED, (leaf) => typeof leaf),
      [],
    ),
  [1],
);

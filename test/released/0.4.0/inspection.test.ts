import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { readCollection } from "../../../src/inspection/collection-schema.ts";
import { readReport } from "../../../src/inspection/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { missingIn, recording } from "../recordings.ts";
import { inspect } from "./inspection.ts";

const RECORDED = recording<Awaited<ReturnType<typeof inspect>>>("0.4.0", "inspection");

test("a report of 0.4.0 is read with all its values, and shows the sessions of its gateway", () => {
  const report = readReport(RECORDED.report);
  deepEqual(missingIn(report, RECORDED.report, JSON.stringify), []);
  equal(report.groups[0]?.collections?.sessions?.count, 1);
});

test("the schedules of 0.4.0 are read", () => {
  const { schedules, items } = readCollection(RECORDED.schedules);
  deepEqual([schedules, items.map(({ key }) => key)], [1, ["kept"]]);
});

scenario(
  "a node still sends every field that the CLI of 0.4.0 received, with the same type",
  async (nodes) =>
    deepEqual(
      missingIn(await inspect(nodes), RECORDED, (leaf) => typeof leaf),
      [],
    ),
  [1],
);

import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { readCollection } from "../../../src/inspection/collection-schema.ts";
import { readReport } from "../../../src/inspection/index.ts";
import { readTimerList } from "../../../src/inspection/timers-schema.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { missingIn, recording } from "../recordings.ts";
import { inspect } from "./inspection.ts";

const RECORDED = recording<Awaited<ReturnType<typeof inspect>>>("0.11.0", "inspection");

test("a report and a list of timers of 0.11.0 are read with all their values", () => {
  deepEqual(missingIn(readReport(RECORDED.report), RECORDED.report, JSON.stringify), []);
  deepEqual(missingIn(readTimerList(RECORDED.timers), RECORDED.timers, JSON.stringify), []);
});

function foundIn(document: unknown) {
  const { matched, items } = readCollection(document);
  return { matched, jobs: items.map(({ key, job }) => [key, job?.idempotencyKey?.length]) };
}

test("a search of 0.11.0 is read with its count and its idempotency keys", () => {
  deepEqual(foundIn(RECORDED.byKey), { matched: 1, jobs: [["soup", 32]] });
  deepEqual(foundIn(RECORDED.byName), { matched: 1, jobs: [["pizza", 32]] });
});

scenario(
  "a node still sends every field that the CLI of 0.11.0 received, with the same type",
  async (nodes) => {
    const today = await inspect(nodes);
    deepEqual(
      missingIn(today, RECORDED, (leaf) => typeof leaf),
      [],
    );
    equal(today.refusal, RECORDED.refusal);
    for (const search of ["byKey", "byName"] as const) deepEqual(foundIn(today[search]), foundIn(RECORDED[search]));
  },
  [1],
);

import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { readReport } from "../../../src/inspection/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { missingIn, recording } from "../recordings.ts";
import { inspect } from "./inspection.ts";

const RECORDED = recording<Awaited<ReturnType<typeof inspect>>>("0.10.0", "inspection");

test("a report of 0.10.0 is read with all its values", () => {
  deepEqual(missingIn(readReport(RECORDED.report), RECORDED.report, JSON.stringify), []);
});

scenario(
  "a node still sends every field that the CLI of 0.10.0 received, with the same type",
  async (nodes) =>
    deepEqual(
      missingIn(await inspect(nodes), RECORDED, (leaf) => typeof leaf),
      [],
    ),
  [1],
);

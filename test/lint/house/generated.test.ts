import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
// @ts-expect-error: a plain script has no types
import { filesOfTier } from "../../../scripts/test-files.mjs";
import { differenceOf } from "../../support/generated.ts";
import { ROOT } from "../../support/root.ts";

test("`npm run generate` runs every test that checks a generated file", () => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const listed: string[] = scripts.generate.split(" ").filter((word: string) => word.endsWith(".test.ts"));
  const files: string[] = ["quick", "lint", "long", "full"].flatMap(filesOfTier);
  const checking = files.filter((file) => /\bcheckGenerated\(/.test(readFileSync(file, "utf8")));
  deepEqual(listed.map((path) => join(ROOT, path)).sort(), checking.sort());
});

test("a stale file is reported with only the lines that differ", () => {
  equal(differenceOf("a\nb\nc\nd\n", "a\nx\nc\nd\nd\n"), "The first difference is in line 2.\n- b\n+ x\n+ d");
  equal(differenceOf("", "x\n".repeat(25)), `The first difference is in line 1.\n${"+ x\n".repeat(20)}  and 5 more`);
});

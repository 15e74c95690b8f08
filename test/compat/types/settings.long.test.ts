import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { createProgram, diagnose } from "../../lint/house/compiler.ts";
import { readSources } from "../../lint/house/source.ts";

test("the types hold for programs that set `strict` and nothing more", () => {
  const paths = readSources("test/compat/types")
    .map(({ path }) => path)
    .filter((path) => path.endsWith(".types.ts"));
  ok(paths.length > 0);
  const settings = { exactOptionalPropertyTypes: false, noUncheckedIndexedAccess: false };
  deepEqual(diagnose(createProgram(paths, {}, settings), paths), []);
});

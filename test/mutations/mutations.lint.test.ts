// Checks the mutation files without running them. `npm run sim -- --mutations` runs them.
import { deepEqual, ok, throws } from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
// @ts-expect-error: a plain script has no types
import { mutatedFiles, mutationNames, parseMutation, readMutation } from "../../scripts/mutation-files.mjs";
import { ROOT } from "../support/root.ts";

const names: readonly string[] = mutationNames();
const change = (before: string, after: string): string => `<<<<<<<\n${before}\n=======\n${after}\n>>>>>>>\n`;

test("every mutation still applies to the source", () => {
  ok(names.length > 100);
  const problems = names.flatMap((name) => {
    try {
      mutatedFiles(readMutation(name));
      return [];
    } catch (error) {
      return [(error as Error).message];
    }
  });
  ok(problems.length === 0, problems.join("\n\n"));
});

test("every mutation names a test file that exists", () => {
  deepEqual(
    names.filter((name) => !existsSync(join(ROOT, readMutation(name).test))),
    [],
  );
});

test("a change applies only if its old text occurs exactly once", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-mutation-"));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "a.ts"), "one two two");
  const apply = (text: string) => [...mutatedFiles(parseMutation("m", `test: a.test.ts\n${text}`), folder).values()];
  deepEqual(apply(`--- a.ts\n${change("one", "$& 1")}${change("1 two", "2")}`), ["$& 2 two"]);
  throws(() => apply(`--- a.ts\n${change("three", "3")}`), /occurs 0 times in a.ts/);
  throws(() => apply(`--- a.ts\n${change("two", "2")}`), /occurs 2 times in a.ts/);
  throws(() => apply(`--- a.ts\n${change("one", "one")}`), /equals the old text/);
  throws(() => apply(`--- b.ts\n${change("one", "1")}`), /b.ts does not exist/);
});

test("the format: a head, then changes, each of one file", () => {
  const text = "# why\ntest: a.test.ts\ncase: a: b\nstory: core\n--- a.ts\n<<<<<<<\none\n\ntwo\n=======\n>>>>>>>\n<<<<<<<\nx\n=======\ny\n>>>>>>>\n";
  deepEqual(parseMutation("m", text), {
    name: "m",
    test: "a.test.ts",
    testCase: "a: b",
    story: "core",
    changes: [
      { file: "a.ts", before: "one\n\ntwo", after: "" },
      { file: "a.ts", before: "x", after: "y" },
    ],
  });
  const wrong: readonly [string, RegExp][] = [
    ["", /nothing is changed/],
    ["--- a.ts\n<<<<<<<\nx\n=======\ny\n", /does not end/],
    ["<<<<<<<\nx\n=======\ny\n>>>>>>>\n", /names no file/],
    ["--- a.ts\n<<<<<<<\n=======\ny\n>>>>>>>\n", /empty/],
    ["some prose\n", /cannot read/],
    ["seed: 5\n--- a.ts\n<<<<<<<\nx\n=======\ny\n>>>>>>>\n", /no setting seed/],
    ["--- a.ts\n<<<<<<<\nx\n=======\ny\n>>>>>>>\n", /`test` is missing/],
  ];
  for (const [bad, problem] of wrong) throws(() => parseMutation("m", bad), problem);
});

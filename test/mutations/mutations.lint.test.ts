// Checks the mutation files without running them. `npm run sim -- --mutations` runs them.
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
// @ts-expect-error: a plain script has no types
import { mutatedFiles, mutationNames, parseMutation, readMutation, withSeed } from "../../scripts/mutation-files.mjs";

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

test("every mutation has a pinned seed; `npm run sim -- --mutation NAME --pin` finds one", () => {
  deepEqual(
    names.filter((name) => readMutation(name).seed === undefined),
    [],
  );
});

test("a change applies only if its old text occurs exactly once", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-mutation-"));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "a.ts"), "one two two");
  const apply = (text: string) => [...mutatedFiles(parseMutation("m", text), folder).values()];
  deepEqual(apply(`--- a.ts\n${change("one", "$& 1")}${change("1 two", "2")}`), ["$& 2 two"]);
  throws(() => apply(`--- a.ts\n${change("three", "3")}`), /occurs 0 times in a.ts/);
  throws(() => apply(`--- a.ts\n${change("two", "2")}`), /occurs 2 times in a.ts/);
  throws(() => apply(`--- a.ts\n${change("one", "one")}`), /equals the old text/);
  throws(() => apply(`--- b.ts\n${change("one", "1")}`), /b.ts does not exist/);
});

test("pinning sets or replaces the seed, and changes nothing else", () => {
  const changes = `--- a.ts\n${change("seed: 1", "seed: 2")}`;
  equal(withSeed(`# why\nseeds: 5\n${changes}`, 7), `# why\nseeds: 5\nseed: 7\n${changes}`);
  equal(withSeed(`# why\nseed: 3\n${changes}`, 7), `# why\nseed: 7\n${changes}`);
});

test("the format: a head, then changes, each of one file", () => {
  const text = "# why\nseeds: 5\nstory: core\n--- a.ts\n<<<<<<<\none\n\ntwo\n=======\n>>>>>>>\n<<<<<<<\nx\n=======\ny\n>>>>>>>\n";
  deepEqual(parseMutation("m", text), {
    name: "m",
    seed: undefined,
    seeds: 5,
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
    ["speed: 5\n--- a.ts\n<<<<<<<\nx\n=======\ny\n>>>>>>>\n", /no setting speed/],
    ["seed: x\n--- a.ts\n<<<<<<<\nx\n=======\ny\n>>>>>>>\n", /seed must be a whole number/],
  ];
  for (const [bad, problem] of wrong) throws(() => parseMutation("m", bad), problem);
});

import { deepEqual, rejects } from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { buildOf, releases, releasesIn } from "../compat/builds/releases.ts";

test("every release in the compatibility table has a folder of recordings", () => {
  const folders = readdirSync(import.meta.dirname, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  deepEqual([...releases().keys()].sort(), folders.map(({ name }) => name).sort());
});

test("a version without a commit is not a release", () => {
  const table = "| Version | Commit |\n|---|---|\n| 1.2.3 | `abc1234` | Log 2 |\n| 1.3.0 | `main` | Nothing |";
  deepEqual([...releasesIn(table)], [["1.2.3", "abc1234"]]);
});

test("the error for an unknown version lists the releases", () =>
  rejects(buildOf("0.0.7"), /unknown version 0\.0\.7.*0\.1\.0, 0\.2\.0/));

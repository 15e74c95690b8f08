import { deepEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { ROOT } from "../../support/root.ts";
import { DEPARTURES, KNOWN } from "../../system/sql-generator/known.ts";

const PAGE = "docs/reference/databases.md";

function normalize(names: readonly string[]): string[] {
  return names.map((name) => name.replaceAll("`", "").toLowerCase()).sort();
}

it(`${PAGE} lists exactly the differences that the SQL generator knows`, () => {
  const sections = readFileSync(join(ROOT, PAGE), "utf8").split(/^## /m);
  const section = sections.find((text) => text.startsWith("Differences from SQLite\n")) ?? "";
  const items = section.matchAll(/^- \*\*(.+?)\.\*\*/gm);
  const listed = [...items].map(([, name = ""]) => name);
  const known = [...Object.values(DEPARTURES), ...KNOWN.map(({ name }) => name)];
  deepEqual(normalize(listed), normalize(known));
});

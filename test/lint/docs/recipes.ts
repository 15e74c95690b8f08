import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/root.ts";

/** The files of a recipe in a guide, by the path in the first line of each code block. */
export function recipeOf(heading: string, guide = "frameworks"): ReadonlyMap<string, string> {
  const page = readFileSync(join(ROOT, `docs/guides/${guide}.md`), "utf8");
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = [...section.matchAll(/^```\w+\n\/\/ (\S+)\n(.*?)^```$/gms)];
  if (blocks.length === 0) throw new Error(`the ${guide} guide has no recipe for ${heading}`);
  return new Map(blocks.map(([, path = "", code = ""]) => [path, code]));
}

import { fail } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { relative, resolve } from "node:path";
import { ROOT } from "./root.ts";

const LINES_SHOWN_MAX = 20;

/**
 * Fails unless a generated file has this text. `npm run generate` writes the text instead, so list the calling test in
 * that script.
 *
 * @param path - absolute, or relative to the repository
 */
export function checkGenerated(path: string, text: string): void {
  const file = resolve(ROOT, path);
  if (process.env["MOSAIK_UPDATE_SNAPSHOTS"] === "1") writeFileSync(file, text);
  const stored = readFileSync(file, "utf8");
  if (stored !== text)
    fail(`${relative(ROOT, file)} is out of date: run \`npm run generate\`\n\n${differenceOf(stored, text)}`);
}

/** Where two texts first differ, and the lines that only one of them has. */
export function differenceOf(before: string, after: string): string {
  const [old, now] = [before.split("\n"), after.split("\n")];
  let start = 0;
  while (start < old.length && old[start] === now[start]) start++;
  const removed = linesMissingFrom(now.slice(start), old.slice(start)).map((line) => `- ${line}`);
  const added = linesMissingFrom(old.slice(start), now.slice(start)).map((line) => `+ ${line}`);
  return [`The first difference is in line ${start + 1}.`, ...shorten(removed), ...shorten(added)].join("\n");
}

/** A line that `lines` has more often than `other` counts as missing. */
function linesMissingFrom(other: readonly string[], lines: readonly string[]): readonly string[] {
  const counts = new Map<string, number>();
  for (const line of other) counts.set(line, (counts.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = counts.get(line) ?? 0;
    counts.set(line, count - 1);
    return count <= 0;
  });
}

function shorten(lines: readonly string[]): readonly string[] {
  const more = lines.length - LINES_SHOWN_MAX;
  return more > 0 ? [...lines.slice(0, LINES_SHOWN_MAX), `  and ${more} more`] : lines;
}

import { readFileSync } from "node:fs";
import { join } from "node:path";

export const MiB = 2 ** 20;

const PAGE = readFileSync(join(import.meta.dirname, "../../../docs/operating/limits.md"), "utf8");

/** Evaluates a formula of `limits.md`, so that tests check what operators read. All sizes are in bytes. */
export function documented(name: "log" | "memory" | "disk", dataBytes: number): number {
  const formula = new RegExp(`^${name} += +(?:min\\()?([^)\\n]+)`, "m").exec(PAGE)?.[1];
  if (formula === undefined) throw new Error(`limits.md has no formula for ${name}`);
  const bytesOf = (term: string): number => {
    if (term === "log") return documented("log", dataBytes);
    return Number.parseInt(term, 10) * (term.endsWith("MiB") ? MiB : dataBytes);
  };
  return Math.min(...formula.split(", ").map((sum) => sum.split(" + ").reduce((all, term) => all + bytesOf(term), 0)));
}

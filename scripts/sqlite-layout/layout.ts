/** Derives the constants of src/sqlite/sql/internals.ts from a build of SQLite, without reading that file. */
import { findConnection, findFts5Cursors } from "./connection.ts";
import { findBuiltInFunctions, findCall, findJsonEach, findValue } from "./functions.ts";
import { findCache, findPager, findPageSet, findTree } from "./pager.ts";
import { FailedSearch, type Layout, Probe, Search } from "./probe.ts";

/** Each may use the values of earlier ones. */
const EXPERIMENTS: readonly (readonly [subject: string, run: (probe: Probe, search: Search) => void])[] = [
  ["CONNECTION", findConnection],
  ["PATH_TO_TREE and TREE", findTree],
  ["PAGER and SAVEPOINT_PAGES", findPager],
  ["CACHE_METHODS and CACHE", findCache],
  ["BITVEC", findPageSet],
  ["FTS5_CURSORS", findFts5Cursors],
  ["VALUE", findValue],
  ["CALL and FUNCTION", findCall],
  ["FUNCTIONS", findBuiltInFunctions],
  ["JSON_EACH_FILTER_AT", findJsonEach],
];

/**
 * @param claims - values to verify instead of searching for them
 * @throws an error that names the first value that it cannot derive or verify
 */
export function deriveLayout(module: object, claims: Layout = new Map()): Layout {
  const search = new Search(claims);
  for (const [subject, run] of EXPERIMENTS) {
    try {
      run(new Probe(module), search);
    } catch (cause) {
      if (cause instanceof FailedSearch) throw cause;
      throw new Error(`cannot set up the experiments for ${subject}: ${(cause as Error).message}`, { cause });
    }
  }
  return search.layout;
}

/** The declarations as they stand in internals.ts, one on each line. */
export function declarationsOf(layout: Layout): string[] {
  const literal = (name: string): string => {
    const value = layout.get(name)!;
    return name.startsWith("VALUE.is") ? `0x${value.toString(16)}` : value.toLocaleString("en-US").replaceAll(",", "_");
  };
  const number = (name: string): string => `const ${name} = ${literal(name)};`;
  const struct = (name: string, ...fields: string[]): string =>
    `const ${name} = { ${fields.map((field) => `${field}: ${literal(`${name}.${field}`)}`).join(", ")} };`;
  return [
    struct("CONNECTION", "databases", "isInterrupted", "virtualTablesInUse", "deferredViolations"),
    `const PATH_TO_TREE = [${literal("PATH_TO_TREE.0")}, ${literal("PATH_TO_TREE.1")}];`,
    struct("TREE", "pager", "freedPages"),
    struct("PAGER", "pages", "savepoints", "savepointCount", "cache"),
    struct("CACHE", "references", "pages"),
    struct("CACHE_METHODS", "fetchAt", "unpinAt"),
    number("SAVEPOINT_PAGES"),
    struct("BITVEC", "size", "count", "divisor", "words", "end", "bitmapSizeMax"),
    number("FTS5_CURSORS"),
    struct("FUNCTIONS", "at", "buckets"),
    struct("FUNCTION", "overload", "run", "name", "next"),
    struct("CALL", "result", "function"),
    number("JSON_EACH_FILTER_AT"),
    struct("VALUE", "data", "length", "flags", "isText", "isBlob"),
  ];
}

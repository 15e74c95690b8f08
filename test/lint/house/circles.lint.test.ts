import { deepEqual } from "node:assert/strict";
import { posix } from "node:path";
import { test } from "node:test";
import ts from "typescript";
import { importsOf, isTest, parse, readSources, type Source } from "./source.ts";

/** Folders of `src/` whose files and subfolders import each other in one direction only. */
const ROOMS = ["collections/state", "discovery", "env", "groups", "sqlite", "streams", "transport", "wire"].map(
  (room) => `src/${room}`,
);

/**
 * Finds folders of `room`, and files right in it, that import each other in a circle. Imports of types count, since they show what a reader has to
 * know first.
 */
function circlesIn(room: string, sources: readonly Source[]): readonly string[][] {
  const nodeOf = (path: string): string => (posix.dirname(path) === room ? path : posix.dirname(path));
  const arrows = new Map<string, Set<string>>();
  for (const source of sources) {
    if (!source.path.startsWith(`${room}/`) || isTest(source.path)) continue;
    const from = nodeOf(source.path);
    for (const { from: specifier } of importsOf(source)) {
      const target = posix.join(posix.dirname(source.path), specifier);
      if (!specifier.startsWith(".") || !target.startsWith(`${room}/`) || nodeOf(target) === from) continue;
      arrows.set(from, (arrows.get(from) ?? new Set()).add(nodeOf(target)));
    }
  }
  return circlesOf(arrows);
}

/** Finds files that load each other in a circle, wherever they are. One of them would run before the exports that it needs exist. */
function loadingCircles(sources: readonly Source[]): readonly string[][] {
  const loadedBy = (source: Source): readonly string[] =>
    importsOf(source)
      .filter(({ from, node }) => from.startsWith(".") && isLoaded(node))
      .map(({ from }) => posix.join(posix.dirname(source.path), from));
  return circlesOf(new Map(sources.map((source) => [source.path, new Set(loadedBy(source))])));
}

/** The compiler erases `import type { A }`, but keeps `import { type A }` as an import without names. */
function isLoaded(node: ts.Node): boolean {
  if (ts.isImportDeclaration(node)) return node.importClause?.isTypeOnly !== true;
  if (ts.isExportDeclaration(node)) return !node.isTypeOnly;
  return !ts.isImportTypeNode(node);
}

/** Each circle is the sorted list of the nodes that reach each other. */
function circlesOf(arrows: ReadonlyMap<string, ReadonlySet<string>>): readonly string[][] {
  const reached = new Map([...arrows.keys()].map((node) => [node, reachedFrom(node, arrows)]));
  const isMutual = (a: string, b: string): boolean =>
    reached.get(a)?.has(b) === true && reached.get(b)?.has(a) === true;
  const nodes = [...arrows.keys()].sort();
  const circles = nodes
    .filter((node) => isMutual(node, node))
    .map((node) => nodes.filter((other) => isMutual(node, other)));
  return circles.filter(([first], at) => circles.findIndex(([other]) => other === first) === at);
}

function reachedFrom(start: string, arrows: ReadonlyMap<string, ReadonlySet<string>>): ReadonlySet<string> {
  const reached = new Set<string>();
  const open = [start];
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    for (const next of arrows.get(node) ?? []) {
      if (reached.has(next)) continue;
      reached.add(next);
      open.push(next);
    }
  }
  return reached;
}

for (const room of ROOMS) {
  test(`the folders of ${room} know each other one way`, () => {
    deepEqual(circlesIn(room, readSources(room)), []);
  });
}

test("finds a circle over several folders, and lets a folder's own files be", () => {
  const files: readonly [path: string, text: string][] = [
    ["src/x/a/one.ts", 'import type { B } from "../b/index.ts";'],
    ["src/x/b/index.ts", 'export { C } from "../c.ts";'],
    ["src/x/c.ts", 'import { one } from "./a/one.ts"; import { d } from "./d/index.ts";'],
    ["src/x/d/index.ts", 'import { two } from "./two.ts";'],
    ["src/x/d/two.ts", 'import { index } from "./index.ts";'],
  ];
  const sources = files.map(([path, text]) => parse(path, text));
  deepEqual(circlesIn("src/x", sources), [["src/x/a", "src/x/b", "src/x/c.ts"]]);
});

test("no source files load each other in a circle", () => {
  deepEqual(loadingCircles(readSources("src")), []);
});

test("finds a circle of files through every import that runs, and through no erased one", () => {
  const circlesWith = (text: string): readonly string[][] =>
    loadingCircles([
      parse("src/x/a.ts", 'import { b } from "./b.ts";'),
      parse("src/x/b.ts", 'export { b } from "../y/c.ts";'),
      parse("src/y/c.ts", text),
      parse("src/y/d.ts", 'import { c } from "./c.ts";'),
    ]);
  const loading = ["import { a } from", "import { type A } from", "import * as a from", "import", "export * from"];
  for (const text of [...loading.map((start) => `${start} "../x/a.ts";`), 'await import("../x/a.ts");'])
    deepEqual(circlesWith(text), [["src/x/a.ts", "src/x/b.ts", "src/y/c.ts"]], text);
  const erased = ["import type { A } from", "export type { A } from", "export type * from"];
  for (const text of [...erased.map((start) => `${start} "../x/a.ts";`), 'type A = import("../x/a.ts").A;'])
    deepEqual(circlesWith(text), [], text);
});

/** The folders of `src/groups`, in the order of the header of its `index.ts`. */
const GROUP_FOLDERS = [
  ..."machine log replica peers catch-up driver stats calls context voters placement leader".split(" "),
  ..."failures divergence raft-node formation diagnostics member timers api".split(" "),
];

test("each folder of src/groups imports only from earlier ones", () => {
  const rankOf = (path: string): number => GROUP_FOLDERS.findIndex((name) => path.startsWith(`src/groups/${name}/`));
  const sources = readSources("src/groups").filter(({ path }) => path !== "src/groups/index.ts" && !isTest(path));
  const wrong = sources.flatMap((source) => {
    const own = rankOf(source.path);
    if (own === -1) return [`${source.path} is in no listed folder`];
    return importsOf(source)
      .filter(({ from }) => rankOf(posix.join(posix.dirname(source.path), from)) > own)
      .map(({ from }) => `${source.path} imports ${from}`);
  });
  deepEqual(wrong, []);
});

import { deepEqual } from "node:assert/strict";
import { posix } from "node:path";
import { test } from "node:test";
import { importsOf, isTest, parse, readSources, type Source } from "./source.ts";

/** Folders of `src/` whose files and subfolders import each other in one direction only. */
const ROOMS = ["collections/state", "discovery", "env", "groups", "streams", "transport", "wire"].map(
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

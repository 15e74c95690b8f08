import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { type Finding, finding, isTest, parse, readSources, type Source, show, walk } from "./source.ts";

const FUNCTION_LINES_MAX = 70;

/** Finds functions that are too long to be read at once. Tests and the transport suite may be longer, since they are lists of cases. */
function sizeFindings(source: Source): readonly Finding[] {
  if (isTest(source.path) || source.path === "test/features/transport/conformance.ts") return [];
  const { tree } = source;
  const findings: Finding[] = [];
  walk(tree, (node) => {
    if (!ts.isFunctionLike(node)) return;
    const first = tree.getLineAndCharacterOfPosition(node.getStart(tree)).line;
    const count = tree.getLineAndCharacterOfPosition(node.end).line - first + 1;
    if (count <= FUNCTION_LINES_MAX) return;
    findings.push(finding(source, node, `a function has ${count} lines of at most ${FUNCTION_LINES_MAX}`));
  });
  return findings;
}

test("functions can be read at once", () => {
  deepEqual(show(readSources("src", "scripts", "demo", "test").flatMap(sizeFindings)), []);
});

test("reports a function above the limit, and accepts one at the limit", () => {
  const lines = (count: number): string => "x();\n".repeat(count);
  const count = (path: string, text: string): number => sizeFindings(parse(path, text)).length;
  const functions = [
    (body: string) => `function f() {\n${body}}\n`,
    (body: string) => `const f = () => {\n${body}};\n`,
    (body: string) => `class A {\n  m() {\n${body}}\n}\n`,
    (body: string) => `class A {\n  constructor() {\n${body}}\n}\n`,
  ];
  for (const make of functions) {
    deepEqual(count("src/a.ts", make(lines(FUNCTION_LINES_MAX - 2))), 0);
    deepEqual(count("src/a.ts", make(lines(FUNCTION_LINES_MAX - 1))), 1);
  }
});

import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { PROBLEM_KINDS } from "../../../src/env/problem-kinds.ts";
import { readSources, walk } from "./source.ts";

const CODES = Object.keys(PROBLEM_KINDS);

test("every code of a problem is reported somewhere", () => {
  const reported = new Set<string>();
  for (const { path, tree } of readSources("src")) {
    if (path.endsWith(".test.ts")) continue;
    walk(tree, (node) => {
      if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return;
      const [code] = node.arguments;
      if (node.expression.name.text === "begin" && code !== undefined && ts.isStringLiteral(code))
        reported.add(code.text);
    });
  }
  deepEqual(
    CODES.filter((code) => !reported.has(code)),
    [],
  );
});

test("every code of a problem has a test that reads its sentence, and one that sees its end", () => {
  const tested = { expectProblem: new Set<string>(), expectResolved: new Set<string>() };
  for (const { tree } of [
    ...readSources("test/features/groups", "test/support/groups"),
    ...readSources("test/features/collections", "test/features/streams"),
    ...readSources("test/features/access", "test/features/inspection"),
    ...readSources("test/features/queues", "test/features/gateway"),
    ...readSources("test/features/services", "test/features/sqlite"),
  ]) {
    walk(tree, (node) => {
      if (!ts.isCallExpression(node) || !ts.isIdentifier(node.expression)) return;
      const code = node.arguments[2];
      const name = node.expression.text;
      if ((name === "expectProblem" || name === "expectResolved") && code !== undefined && ts.isStringLiteral(code))
        tested[name].add(code.text);
    });
  }
  const missing = (codes: ReadonlySet<string>): string[] => CODES.filter((code) => !codes.has(code));
  deepEqual(
    { expectProblem: missing(tested.expectProblem), expectResolved: missing(tested.expectResolved) },
    { expectProblem: [], expectResolved: [] },
  );
});

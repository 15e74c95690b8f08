// A simulator test that always runs with the same seed hides what only other seeds reach.
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { type Finding, finding, importsOf, parse, readSources, type Source, show, walk } from "./source.ts";

const SIMULATORS = /^(simulate|Simulation|VirtualWorld|Nodes)$/;

function isFixedSeed(node: ts.Node): boolean {
  if (!ts.isObjectLiteralExpression(node)) return ts.isNumericLiteral(node);
  return node.properties.some((one) => /^seed: \d+$/.test(one.getText()));
}

function fixedSeeds(source: Source): Finding[] {
  const findings = importsOf(source)
    .filter(({ from, names }) => from.includes("/src/sim/") && names?.includes("simulate"))
    .map(({ node }) => finding(source, node, "import `simulate` from test/support/simulate.ts"));
  walk(source.tree, (node) => {
    if (!ts.isCallExpression(node) && !ts.isNewExpression(node)) return;
    if (SIMULATORS.test(node.expression.getText()) && node.arguments?.some(isFixedSeed))
      findings.push(finding(source, node, "take the seed from test/support/seeds.ts"));
  });
  return findings;
}

test("simulator tests use the seed of the test run", () => {
  const sources = readSources("test/features", "test/compat", "test/lint", "test/sim/stories");
  deepEqual(show(sources.flatMap(fixedSeeds)), []);
});

test("a default seed and a literal one are found", () => {
  const lines = [
    'import { simulate } from "../../src/sim/index.ts";',
    "simulate(play, { seed: 1 });",
    "new Nodes(7);",
    "simulate(play, { seeds: 1 });",
    "new Simulation({ seed: FIRST_SEED });",
  ];
  deepEqual(
    fixedSeeds(parse("test/a.test.ts", lines.join("\n"))).map(({ line }) => line),
    [1, 2, 3],
  );
});

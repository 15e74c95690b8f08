import { deepEqual } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import ts from "typescript";
// @ts-expect-error: a plain script has no types
import { mutatedFiles, mutationNames, readMutation } from "../../scripts/mutation-files.mjs";
import { ROOT } from "../support/root.ts";

/** TypeScript's codes for a name or a property that does not exist, and for a call with too few or too many arguments. */
const STALE_CODES = new Set([2304, 2339, 2551, 2552, 2554, 2662, 2663, 18004]);

/** Mutated texts by their paths. */
type Round = Map<string, { readonly name: string; readonly text: string }>;

/** Shares the mutations among rounds in which no two change the same file. */
function rounds(): Round[] {
  const all: Round[] = [];
  for (const name of mutationNames()) {
    const files: [string, string][] = [...mutatedFiles(readMutation(name))];
    const round = all.find((one) => files.every(([path]) => !one.has(path))) ?? new Map();
    if (round.size === 0) all.push(round);
    for (const [path, text] of files) round.set(path, { name, text });
  }
  return all;
}

// A patch may still apply after a refactoring, and then throw a ReferenceError instead of putting its bug back.
test("no mutation uses a name that the source no longer has", () => {
  const { config } = ts.readConfigFile(join(ROOT, "tsconfig.json"), ts.sys.readFile);
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, ROOT);
  const host = ts.createCompilerHost(options);
  const parsed = new Map<string, ts.SourceFile | undefined>();
  const problems = rounds().flatMap((round) => {
    const getSourceFile: typeof host.getSourceFile = (path, version) => {
      const text = round.get(path)?.text;
      if (text !== undefined) return ts.createSourceFile(path, text, version);
      if (!parsed.has(path)) parsed.set(path, host.getSourceFile(path, version));
      return parsed.get(path);
    };
    const program = ts.createProgram([...round.keys()], options, { ...host, getSourceFile });
    return [...round].flatMap(([path, { name }]) =>
      program
        .getSemanticDiagnostics(program.getSourceFile(path))
        .map(({ code, messageText }) => ({ code, text: ts.flattenDiagnosticMessageText(messageText, " ") }))
        // Code that a mutation makes unreachable narrows types to `never`.
        .filter(({ code, text }) => STALE_CODES.has(code) && !text.includes("'never'"))
        .map(({ text }) => `${name}: ${text}`),
    );
  });
  deepEqual(problems, []);
});

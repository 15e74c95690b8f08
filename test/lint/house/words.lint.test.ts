// Rejects the ten words that made docs, messages and comments hardest to read. Text in backticks is exempt, because it names code.
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { readPages } from "../docs/pages.ts";
import { type Finding, isTest, parse, readSources, type Source, show, walk } from "./source.ts";

const WORDS: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/\bmend(s|ed|ing)?\b/i, "fix"],
  [/\banew\b/i, "again, from scratch"],
  [/\balso if\b/i, "even if"],
  [/\bfor (good|ever)\b/i, "permanently, forever"],
  [/\bwhoever\b/i, "the caller, any node that"],
  [/\bnobody\b/i, "no node, no caller, nothing"],
  [/\bstrangers?\b/i, "unauthenticated peer"],
  [/(?<![-/])\bfound(ers?|s|ed|ing)\b(?![-/]|\.(ts|md))/i, "form a group, initial member"],
  [/\bin sight\b/i, "reachable"],
  [/\bof (its|their|your) own\b/i, "dedicated, separate, custom"],
];

/** @param firstLine - the line on which `text` starts */
function findingsIn(path: string, text: string, firstLine = 1): readonly Finding[] {
  return text.split("\n").flatMap((line, at) => {
    const prose = line.replace(/`[^`]*`/g, "");
    return WORDS.flatMap(([pattern, instead]) => {
      const word = pattern.exec(prose)?.[0];
      return word === undefined ? [] : [{ path, line: firstLine + at, message: `"${word}": write ${instead}` }];
    });
  });
}

/** Checks the comments of any file, and the messages of the product. A string without a space is an identifier, not a message. */
function sourceFindings({ path, tree }: Source): readonly Finding[] {
  const texts = new Map<number, string>();
  const hasMessages = path.startsWith("src/") && !isTest(path);
  walk(tree, (node) => {
    const leading = ts.getLeadingCommentRanges(tree.text, node.pos) ?? [];
    const trailing = ts.getTrailingCommentRanges(tree.text, node.end) ?? [];
    for (const { pos, end } of [...leading, ...trailing]) texts.set(pos, tree.text.slice(pos, end));
    const isText = ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node);
    if (hasMessages && isText && node.text.includes(" ")) texts.set(node.getStart(tree), node.text);
  });
  return [...texts].flatMap(([pos, text]) => findingsIn(path, text, tree.getLineAndCharacterOfPosition(pos).line + 1));
}

test("the docs use plain words", () => {
  deepEqual(show([...readPages()].flatMap(([path, text]) => findingsIn(path, text))), []);
});

test("messages and comments use plain words", () => {
  const sources = readSources("src", "test", "bench", "demo", "examples", "observability", "scripts");
  // The programs of past releases are frozen.
  deepEqual(show(sources.filter(({ path }) => !/^test\/released\/\d/.test(path)).flatMap(sourceFindings)), []);
});

test("finds a word in a comment or a message, but not in code", () => {
  const text = [
    "// Starts anew.",
    "const founder = 1; // see `founder`",
    'fail("nobody answered", "founding");',
    "const last = 2; // mend it",
  ].join("\n");
  deepEqual(show(sourceFindings(parse("src/a.ts", text))), [
    'src/a.ts:1: "anew": write again, from scratch',
    'src/a.ts:3: "nobody": write no node, no caller, nothing',
    'src/a.ts:4: "mend": write fix',
  ]);
});

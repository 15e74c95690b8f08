// Rejects the ten words that made docs, messages and comments hardest to read. Text in backticks is exempt, because it names code.
// Identifiers and file names in src/ have a separate list.
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { readPages } from "../docs/pages.ts";
import { type Finding, finding, isTest, parse, readSources, type Source, show, walk } from "./source.ts";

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

/** Matched against the words of a name, in lower case and separated by spaces. */
const NAME_WORDS: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/\bmend(s|ed|ing)?\b/, "fix, repair"],
  [/\banew\b/, "again, reopen, restart"],
  [/\bnobody\b/, "no node, no member"],
  [/\bstrangers?\b/, "unauthenticated, unknown peer"],
  [/\bfound(ers?|ed|ing)\b/, "formation, initial member"],
  [/\bin sight\b/, "reachable"],
  [/\bunder way\b/, "in flight"],
  [/\b(tell(s|ing)?|told)\b/, "report, emit, send, log"],
  [/\blook(s|ed|ing)?\b(?! up\b)/, "check, refresh, poll"],
  [/\b(re)?judg(e|es|ed|ing|ements?)\b/, "evaluate, validate"],
  [/\bstandings?\b/, "verdict, state"],
  [/\bpictures?\b/, "status, summary"],
  [/\bfigures\b/, "stats"],
  [/\bflaws?\b/, "problem"],
  [/\bvisitors?\b/, "inspector, inspection client"],
  [/\bpatience\b/, "timeout, grace"],
  [/\bwhereabouts\b/, "location"],
  [/\bforsaken\b/, "leaderless"],
  [/\bhearsay\b/, "reported"],
  [/\bdesk\b/, "server"],
];

/** Names that must stay: public names, keys in JSON and logs, and members that the code of a release uses in the simulator. */
const FIXED_NAMES: ReadonlySet<string> = new Set(["changesUnderWay", "look", "underWay"]);

function nameProblems(name: string): readonly string[] {
  const words = name
    .replace(/([a-z0-9])([A-Z])/g, "$1 $2")
    .replace(/[^A-Za-z]+/g, " ")
    .toLowerCase();
  return NAME_WORDS.filter(([pattern]) => pattern.test(words)).map(([, instead]) => `"${name}": write ${instead}`);
}

/** Checks the path of a file, and the first use of each identifier in it. */
function nameFindings(source: Source, fixed: ReadonlySet<string>): readonly Finding[] {
  const findings = nameProblems(source.path).map((message) => ({ path: source.path, line: 1, message }));
  const seen = new Set<string>();
  walk(source.tree, (node) => {
    if (!ts.isMemberName(node) || fixed.has(node.text) || seen.has(node.text)) return;
    seen.add(node.text);
    findings.push(...nameProblems(node.text).map((message) => finding(source, node, message)));
  });
  return findings;
}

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

test("identifiers and file names use plain words", () => {
  const sources = readSources("src").filter(({ path }) => !isTest(path));
  deepEqual(show(sources.flatMap((source) => nameFindings(source, FIXED_NAMES))), []);
});

test("finds a word in a file name or an identifier, unless the name is fixed", () => {
  const text = ["class A { #tellLost() {} }", "const LOOK_MS = lookUp(lookup, outlook);", "a.isJudging;"].join("\n");
  deepEqual(show(nameFindings(parse("src/queue-figures.ts", text), new Set(["isJudging"]))), [
    'src/queue-figures.ts:1: "src/queue-figures.ts": write stats',
    'src/queue-figures.ts:1: "#tellLost": write report, emit, send, log',
    'src/queue-figures.ts:2: "LOOK_MS": write check, refresh, poll',
  ]);
});

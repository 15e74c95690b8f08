import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { readPages } from "../docs/pages.ts";
import { isTest, parse, readSources, type Source } from "./source.ts";

const SUPPORT_PAGE = "docs/reference/support.md";
/** Files that list deprecated names, or explain how to migrate. */
const EXEMPT = [
  "CHANGELOG.md",
  "docs/changelog-archive.md",
  SUPPORT_PAGE,
  "docs/reference/options.md",
  "src/groups/machine/first-state.ts",
];
/** The Rust crate has a trait with the name of a deprecated type. */
const RUST_TRAIT = /`StateMachine` trait|impl StateMachine for/g;
const REEXPORT = /^export (type )?\{[^}]*\} from/gm;

/** The deprecated functions and types of a file. A function counts only if all its overloads are deprecated. */
function deprecatedIn({ tree }: Source): readonly string[] {
  const declarations = tree.statements.filter(
    (node) => ts.isFunctionDeclaration(node) || ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node),
  );
  const current = declarations.filter((node) => !ts.getJSDocDeprecatedTag(node)).map(({ name }) => name?.text);
  return declarations.flatMap(({ name }) => (name === undefined || current.includes(name.text) ? [] : [name.text]));
}

function namesUsedIn(text: string, names: readonly string[]): readonly string[] {
  const rest = text.replace(RUST_TRAIT, "").replace(REEXPORT, "");
  return names.filter((name) => new RegExp(`\\b${name}\\b`).test(rest));
}

const pages = readPages();
const sources = readSources("src", "examples").filter(({ path }) => !isTest(path));
const deprecated = sources.flatMap(deprecatedIn);

test("no page, example or source file uses a deprecated name", () => {
  const code = sources.filter((source) => deprecatedIn(source).length === 0);
  const uses = [...pages, ...code.map(({ path, tree }) => [path, tree.text] as const)]
    .filter(([path]) => !EXEMPT.includes(path))
    .flatMap(([path, text]) => namesUsedIn(text, deprecated).map((name) => `${path}: ${name}`));
  deepEqual(uses, []);
});

test("the support page lists every deprecated name", () => {
  ok(deprecated.length > 0);
  deepEqual(namesUsedIn(pages.get(SUPPORT_PAGE) ?? "", deprecated), deprecated);
});

test("finds a deprecated name, but no overload, longer name or export", () => {
  const text =
    "/** @deprecated */\ntype Old = 1;\nfunction open(): void;\n/** @deprecated */\nfunction open(name: 1): void;";
  deepEqual(deprecatedIn(parse("src/a.ts", text)), ["Old"]);
  deepEqual(namesUsedIn("/** @example class Mine implements Old {} */", ["Old"]), ["Old"]);
  deepEqual(namesUsedIn('export { type Old } from "./a.ts";\nlet older: Older;', ["Old"]), []);
});

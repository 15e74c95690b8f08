// The public types and their declarations, as text. A difference is a change of the public API. `npm run generate` regenerates the snapshot.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import ts from "typescript";
import { checkGenerated } from "../../support/generated.ts";
import { ROOT } from "../../support/root.ts";
import { createProgram } from "./compiler.ts";

const ENTRIES: Readonly<Record<string, string>> = {
  mosaik: "src/index.ts",
  "mosaik/adapters": "src/adapters/index.ts",
  "mosaik/client": "src/client/index.ts",
  "mosaik/gateway": "src/gateway/index.ts",
  "mosaik/http": "src/http/index.ts",
  "mosaik/sim": "src/sim/index.ts",
  "mosaik/sqlite": "src/sqlite/index.ts",
  "mosaik/testing": "src/testing/index.ts",
  "mosaik/stores": "src/stores/index.ts",
  "mosaik/tickets": "src/tickets/index.ts",
  "mosaik/tdx": "src/tdx/index.ts",
};
const SNAPSHOT = join(ROOT, "test/lint/house/public-types.txt");
const DESCRIPTION_WORDS_MAX = 80;

/** Emits the declarations into memory, as the build would, and reads them back. */
function declarationsOf(entries: readonly string[]): ts.Program {
  const virtual: Record<string, string> = {};
  const options = {
    noEmit: false,
    // `npm run typecheck` reports errors, and emitting would only look for them again.
    noCheck: true,
    declaration: true,
    emitDeclarationOnly: true,
    stripInternal: true,
    outDir: join(ROOT, "types"),
  };
  createProgram(entries, {}, options).emit(undefined, (path, text) => {
    if (path.endsWith(".d.ts")) virtual[path.slice(ROOT.length)] = text;
  });
  return createProgram([], virtual);
}

/**
 * Returns the public declarations and their text: the exports of each entry point, then all other types of the package that they name. The text is
 * sorted and has no comments.
 */
function readPublicTypes(program: ts.Program): { text: string; declarations: readonly ts.Declaration[] } {
  const checker = program.getTypeChecker();
  const named = new Set<ts.Declaration>();
  const sections = Object.entries(ENTRIES).map(([name, entry]) => {
    const texts = exportsOf(program, entry).flatMap((symbol) => declarationTexts(checker, symbol, named));
    return [`// ── ${name} ──`, ...texts].join("\n");
  });
  sections.push(["// ── named by these ──", ...alsoNamed(checker, named)].join("\n"));
  return { text: `${sections.join("\n\n")}\n`, declarations: [...named] };
}

function exportsOf(program: ts.Program, entry: string): readonly ts.Symbol[] {
  const checker = program.getTypeChecker();
  const path = join(ROOT, "types", entry.replace(/\.ts$/, ".d.ts"));
  const file = program.getSourceFile(path);
  const module = file && checker.getSymbolAtLocation(file);
  ok(module, `${entry} exports something`);
  return checker.getExportsOfModule(module).sort((a, b) => compare(a.name, b.name));
}

function targetOf(checker: ts.TypeChecker, symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
}

function declarationTexts(checker: ts.TypeChecker, symbol: ts.Symbol, named: Set<ts.Declaration>): readonly string[] {
  const target = targetOf(checker, symbol);
  ok(target.declarations, `${symbol.name} is declared somewhere`);
  return target.declarations.map((declaration) => {
    named.add(declaration);
    const text = print(declaration);
    return target.name === symbol.name ? text : `/* as ${symbol.name} */ ${text}`;
  });
}

function alsoNamed(checker: ts.TypeChecker, named: Set<ts.Declaration>): readonly string[] {
  const texts: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isIdentifier(node)) {
      const symbol = checker.getSymbolAtLocation(node);
      const target = symbol && targetOf(checker, symbol);
      for (const declaration of target?.declarations ?? []) {
        if (!isOurs(declaration) || named.has(declaration)) continue;
        named.add(declaration);
        texts.push(print(declaration));
        visit(declaration);
      }
    }
    ts.forEachChild(node, visit);
  };
  for (const declaration of [...named]) visit(declaration);
  return texts.sort(compare);
}

/** True for a top-level declaration of this package, and not for a type parameter, a member or a declaration of a library. */
function isOurs(declaration: ts.Declaration): boolean {
  const path = declaration.getSourceFile().fileName;
  if (!path.startsWith(join(ROOT, "types"))) return false;
  const owner = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
  return ts.isSourceFile(owner.parent);
}

function print(declaration: ts.Declaration): string {
  const node = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
  const printer = ts.createPrinter({ removeComments: true });
  return printer.printNode(ts.EmitHint.Unspecified, node, declaration.getSourceFile());
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Finds the functions and methods in a declaration, including each overload and each property that holds a function. It skips parameters, because
 * the comment of their function describes them.
 */
function callablesIn(checker: ts.TypeChecker, node: ts.Node): readonly ts.NamedDeclaration[] {
  if (ts.isParameter(node)) return [];
  const found: ts.NamedDeclaration[] = isCallable(checker, node) ? [node] : [];
  ts.forEachChild(node, (child) => void found.push(...callablesIn(checker, child)));
  return found;
}

function isCallable(checker: ts.TypeChecker, node: ts.Node): node is ts.NamedDeclaration {
  if (ts.isFunctionDeclaration(node) || ts.isCallSignatureDeclaration(node)) return true;
  if (ts.isMethodSignature(node) || ts.isMethodDeclaration(node)) return true;
  if (!ts.isPropertySignature(node) && !ts.isPropertyDeclaration(node) && !ts.isVariableDeclaration(node)) return false;
  return checker.getTypeAtLocation(node).getNonNullableType().getCallSignatures().length > 0;
}

/** Counts the words of a doc comment before its first tag. */
function descriptionWords(node: ts.Node): number {
  const comment = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)?.comment;
  return ts.getTextOfJSDocComment(comment)?.match(/\S+/g)?.length ?? 0;
}

const declared = declarationsOf(Object.values(ENTRIES));
const publicTypes = readPublicTypes(declared);

test("every public function and method has a short hover text", () => {
  const callables = publicTypes.declarations.flatMap((node) => callablesIn(declared.getTypeChecker(), node));
  ok(callables.length > 200, `found only ${callables.length} functions and methods`);
  const findings = callables.flatMap((node) => {
    const words = descriptionWords(node);
    if (words > 0 && words <= DESCRIPTION_WORDS_MAX) return [];
    const path = relative(join(ROOT, "types"), node.getSourceFile().fileName).replace(/\.d\.ts$/, ".ts");
    return [
      `${path}: ${node.name?.getText() ?? "a call signature"} has ${words} words, but needs 1 to ${DESCRIPTION_WORDS_MAX}`,
    ];
  });
  deepEqual(findings, []);
  equal(publicTypes.text.includes('Conditions<"'), false, "a member of `Conditions` cannot have a hover text");
});

test("every export has a doc comment", () => {
  const checker = declared.getTypeChecker();
  const symbols = Object.values(ENTRIES).flatMap((entry) => exportsOf(declared, entry));
  const without = symbols.filter((symbol) => targetOf(checker, symbol).getDocumentationComment(checker).length === 0);
  deepEqual(
    without.map(({ name }) => name),
    [],
  );
});

test("the type parameters of exported declarations have names", () => {
  const checker = declared.getTypeChecker();
  const symbols = Object.values(ENTRIES).flatMap((entry) => exportsOf(declared, entry));
  const letters = symbols.flatMap((symbol) =>
    (targetOf(checker, symbol).declarations ?? [])
      .flatMap((node) => [node, ...callablesIn(checker, node)])
      .flatMap((node) => ts.getEffectiveTypeParameterDeclarations(node as ts.DeclarationWithTypeParameters))
      .flatMap(({ name }) => (name.text.length === 1 ? [`${symbol.name}: ${name.text}`] : [])),
  );
  deepEqual(letters, []);
});

test("the public types are those of the snapshot", () => {
  checkGenerated(SNAPSHOT, publicTypes.text);
});

test("nothing internal is public", () => {
  const text = readFileSync(SNAPSHOT, "utf8");
  for (const word of ["MachineRuntime", "mosaikError(", ": any;"]) equal(text.includes(word), false, word);
});

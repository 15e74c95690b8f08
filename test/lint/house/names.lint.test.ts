import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { isTest, parse, readSources, type Source } from "./source.ts";

/**
 * Finds names of exported classes, interfaces and type aliases that occur in several rooms of `src/`, each with its files. A reader would mistake one
 * for the other.
 */
function sharedNames(sources: readonly Source[]): readonly string[] {
  const places = new Map<string, string[]>();
  for (const { path, tree } of sources) {
    if (isTest(path)) continue;
    for (const statement of tree.statements) {
      const isType =
        ts.isClassDeclaration(statement) ||
        ts.isInterfaceDeclaration(statement) ||
        ts.isTypeAliasDeclaration(statement);
      const isExported = isType && statement.modifiers?.some(({ kind }) => kind === ts.SyntaxKind.ExportKeyword);
      if (!isExported || statement.name === undefined) continue;
      const name = statement.name.text;
      places.set(name, [...(places.get(name) ?? []), path]);
    }
  }
  const roomOf = (path: string): string => path.split("/").slice(0, 2).join("/");
  return [...places]
    .filter(([, paths]) => new Set(paths.map(roomOf)).size > 1)
    .map(([name, paths]) => `${name}: ${paths.join(", ")}`)
    .sort();
}

test("no two exported types of different rooms share a name", () => {
  deepEqual(sharedNames(readSources("src")), []);
});

test("finds a name that two rooms share, and lets one room have it twice", () => {
  const files: readonly [path: string, text: string][] = [
    ["src/a/one.ts", "export interface Driver {}\nexport type Twice = 1;\ninterface Own {}"],
    ["src/a/two.ts", "export type Twice = 2;"],
    ["src/b/one.ts", "export class Driver {}\nexport interface Own {}"],
  ];
  deepEqual(sharedNames(files.map(([path, text]) => parse(path, text))), ["Driver: src/a/one.ts, src/b/one.ts"]);
});

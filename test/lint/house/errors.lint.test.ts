import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import ts from "typescript";
import { readSources, walk } from "./source.ts";

/** The codes of `ErrorDetails`, each with its comment. */
function registry(): ReadonlyMap<string, string> {
  const codes = new Map<string, string>();
  const [source] = readSources("src/env").filter(({ path }) => path === "src/env/errors.ts");
  ok(source !== undefined);
  walk(source.tree, (node) => {
    if (!ts.isInterfaceDeclaration(node) || node.name.text !== "ErrorDetails") return;
    for (const member of node.members) {
      const [comment] = ts.getJSDocCommentsAndTags(member);
      codes.set((member.name as ts.StringLiteral | ts.Identifier).text, comment?.getText() ?? "");
    }
  });
  return codes;
}

test("every code of the registry is thrown somewhere, or said to come later", () => {
  const used = new Set<string>();
  for (const { path, tree } of readSources("src")) {
    if (path === "src/env/errors.ts" || path.endsWith(".test.ts")) continue;
    walk(tree, (node) => {
      if (ts.isStringLiteral(node)) used.add(node.text);
      if (ts.isIdentifier(node) && node.text === "badOption") used.add("bad-option");
    });
  }
  const codes = [...registry()];
  ok(codes.length > 10);
  const later = codes.filter(([, comment]) => comment.includes("Not thrown yet"));
  const unused = codes.filter(([code]) => !used.has(code));
  deepEqual(unused, later);
});

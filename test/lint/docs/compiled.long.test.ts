// Every example of the manual and the doc comments compiles. In the manual, blocks of `ts` and `js` are programs, and other blocks are ignored.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { ROOT } from "../../support/root.ts";
import { createProgram, diagnose } from "../house/compiler.ts";
import { readCommentExamples } from "./comment-examples.ts";
import { readPages } from "./pages.ts";
import { SEATS } from "./seats.ts";

it("every example compiles", () => {
  const virtual: Record<string, string> = readCommentExamples();
  ok(Object.keys(virtual).length >= 40, "the doc comments have examples");
  for (const [path, text] of readPages()) {
    const blocks = [...text.matchAll(/^```(?:ts|js)\n(.*?)^```$/gms)];
    // Each is a module, whether it exports anything or not.
    for (const [at, [, program = ""]] of blocks.entries()) {
      virtual[`test/compat/types/${path.replaceAll("/", "-")}-${at + 1}.ts`] = `${program}export {};\n`;
    }
  }
  for (const [release, program] of Object.entries(SEATS)) virtual[`test/compat/types/seats-${release}.ts`] = program;
  // JavaScript examples cannot declare the fields of their sessions.
  virtual["test/compat/types/session-fields.ts"] =
    'import "express-session"; declare module "express-session" { interface SessionData { user: string } }';
  const paths = Object.keys(virtual);
  ok(paths.length > 15);
  // An example may show what it does not use.
  const options = { noUnusedLocals: false, noImplicitReturns: false };
  const planted = "test/compat/types/planted.ts";
  const program = createProgram([], { ...virtual, [planted]: "export const wrong: string = 1;" }, options);
  deepEqual(diagnose(program, paths), []);
  equal(diagnose(program, [planted]).length, 1, "an error would be found");
});

it("compiler errors print the names of common types", () => {
  const names = ["ApplyContext", "Deadline", "JobOptions", "NetworkOptions", "Peer", "Message<string>"];
  const path = "test/compat/types/named.ts";
  const lines = names.map((name) => `(value: mosaik.${name}): number => value;`);
  const program = createProgram([], { [path]: `import type * as mosaik from "mosaik";${lines.join("\n")}` });
  deepEqual(
    diagnose(program, [path]).map((error) => /Type '(.*?)'/.exec(error)?.[1]),
    names,
  );
});

it("docs/operating/limits.md has the figures of the source", () => {
  const page = readFileSync(join(ROOT, "docs/operating/limits.md"), "utf8");
  const rows = [...page.matchAll(/\| ([\d,]+)(?: (\S+))? \| `(\w+)` \|$/gm)];
  ok(rows.length > 15);
  const units: Readonly<Record<string, number>> = { KiB: 1_024, MiB: 1_048_576, s: 1_000 };
  for (const [row, figure = "", unit = "", name = ""] of rows) {
    equal(Number(figure.replaceAll(",", "")) * (units[unit] ?? 1), Reflect.get(LIMITS, name), row);
  }
});

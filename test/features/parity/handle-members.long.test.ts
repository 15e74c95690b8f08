// Each member that the type of a public handle declares must exist at run time, with a value of that type. The members
// come from the compiler, so a new one is checked automatically. Methods are called if they need no arguments.
import { deepEqual, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type ts from "typescript";
import { MosaikError } from "../../../src/index.ts";
import { createProgram } from "../../lint/house/compiler.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { ROOT } from "../../support/root.ts";
import { MemberChecker } from "./member-checker.ts";
import { openHandles } from "./open-handles.ts";

const FILE = "test/features/parity/open-handles.ts";
/** These end a handle, so they are called last. */
const ENDINGS = ["close", "release", "leave", "[asyncDispose]"];
/** Optional members that these handles inherit, and that can have no value there. */
const WITHOUT_VALUE = [
  // Only an application's state machine can have `onTimer`.
  "shop.timers",
  "local.timers",
  "database.group.timers",
];

const program = createProgram([FILE]);
const types = program.getTypeChecker();
const [opener] = types.getExportsOfModule(
  types.getSymbolAtLocation(program.getSourceFile(join(ROOT, FILE)) as ts.Node) as ts.Symbol,
);
const [signature] = types.getTypeOfSymbol(opener as ts.Symbol).getCallSignatures();
const handlesType = types.getAwaitedType((signature as ts.Signature).getReturnType()) as ts.Type;
const publicTypes = readFileSync(join(ROOT, "test/lint/house/public-types.txt"), "utf8");

scenario("each member of each public handle works at run time", async (nodes) => {
  const checker = new MemberChecker(types);
  checker.check("handles", await openHandles(nodes), handlesType);
  const methods = checker.methods.splice(0);
  ok(methods.length > 100, `found only ${methods.length} methods`);
  const endings = methods.filter(({ name }) => ENDINGS.includes(name)).reverse();
  for (const { path, call, returns } of [...methods.filter((one) => !endings.includes(one)), ...endings]) {
    // A call may wait for something that never happens here, or fail as documented.
    void (async () => checker.check(path, await call(), returns))().catch((error: unknown) => {
      if (!MosaikError.is(error)) checker.findings.push(`${path} throws ${error}`);
    });
    await nodes.sleep(20);
  }
  await nodes.sleep(30_000);
  deepEqual(checker.findings.sort(), WITHOUT_VALUE.map((path) => `handles.${path} is missing`).sort());

  const closable = publicTypes.matchAll(/interface (\w+).* extends .*\b(?:Handle|AsyncDisposable)\b/g);
  const unmet = Array.from(closable, ([, name = ""]) => name).filter((name) => !checker.typeNames.has(name));
  deepEqual(unmet, [], `add these to ${FILE}`);
});

import { deepEqual, equal, match, notEqual, throws } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { runInThisContext } from "node:vm";
import { buildSync } from "esbuild";
import { isRejection, Rejection, withoutRejectionStacks } from "./rejection.ts";

/** The source of another copy of the module, as a bundler makes one. It defines `copy`. */
const COPY = buildSync({
  entryPoints: [fileURLToPath(new URL("./rejection.ts", import.meta.url))],
  ...{ bundle: true, write: false, format: "iife", globalName: "copy", target: "node20" },
}).outputFiles?.[0]?.text;
const FRAME = /\n +at /;

test("only a `Rejection` within the call loses its stack", () => {
  const [rejection, error] = withoutRejectionStacks(() => [new Rejection("taken"), new Error("a bug")]);
  equal(FRAME.test(String(rejection?.stack)), false);
  match(String(error?.stack), FRAME);
  match(String(new Rejection("taken").stack), FRAME);
});

test("stacks return after a `Rejection` that cannot be created", () => {
  throws(() => withoutRejectionStacks(() => new Rejection(Symbol() as never)), TypeError);
  match(String(new Rejection("taken").stack), FRAME);
});

test("the `Rejection` of another copy of the package loses its stack too", () => {
  const Other: typeof Rejection = runInThisContext(`(() => { ${COPY}; return copy.Rejection; })()`);
  notEqual(Other, Rejection);
  const rejection = withoutRejectionStacks(() => new Other("taken"));
  deepEqual([isRejection(rejection), FRAME.test(String(rejection.stack))], [true, false]);
});

test("a `Rejection` works with frozen intrinsics", () => {
  const program = `${COPY}
    const { name, reason, data } = copy.withoutRejectionStacks(() => new copy.Rejection("taken", 1));
    console.log(name, reason, data);`;
  const { stdout, stderr } = spawnSync(process.execPath, ["--frozen-intrinsics", "-e", program], { encoding: "utf8" });
  equal(stdout.trim(), "Rejection taken 1", stderr);
});

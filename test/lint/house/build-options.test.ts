import { throws } from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { rollup } from "rollup";
import { minify } from "terser";
// @ts-expect-error: the script has no types
import { COMPRESS, TREESHAKE } from "../../../scripts/build-options.mjs";

const PROGRAM = `
class Transaction {
  get level() { throw new Error("it has ended"); }
  commit() { void this.level; }
}
new Transaction().commit();`;

test("the bundler keeps the read of a getter that throws", async () => {
  const plugin = { name: "program", resolveId: (id: string) => id, load: () => PROGRAM };
  const bundle = await rollup({ input: "program", treeshake: TREESHAKE, plugins: [plugin] });
  const { output } = await bundle.generate({});
  await bundle.close();
  throws(() => runInNewContext(output[0].code), /it has ended/);
});

test("the minifier keeps the read of a getter that throws", async () => {
  const { code = "" } = await minify(PROGRAM, { toplevel: true, compress: COMPRESS });
  throws(() => runInNewContext(code), /it has ended/);
});

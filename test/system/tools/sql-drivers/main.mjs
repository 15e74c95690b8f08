// node main.mjs DRIVER (FILE | URL): prints what the suite observes, as JSON.
import { createRequire, registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
import { observe } from "./suite.mjs";

// Some ORMs depend on a version of better-sqlite3 that has no binary in npm, so all of them get the newest one.
const { resolve } = createRequire(process.env.NATIVE_MODULES);
const native = new Map(["sqlite3", "better-sqlite3"].map((name) => [name, pathToFileURL(resolve(name)).href]));
registerHooks({
  resolve: (name, context, next) =>
    native.has(name) ? { url: native.get(name), shortCircuit: true } : next(name, context),
});

const [driver, target] = process.argv.slice(2);
const isMosaik = target.startsWith("http:");
const drivers = await import("./drivers.mjs");
const opened = await drivers[driver](isMosaik ? { url: target } : { file: target });
console.log(JSON.stringify(await observe(opened, isMosaik)));

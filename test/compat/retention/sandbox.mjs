// node --expose-gc sandbox.mjs PACKAGE FOLDER PROGRAM
//
// Runs the body of an async function in a sandbox with its own copy of the package's CommonJS files, as Jest runs a test file. Then prints whether
// the sandbox is collected. Unlike Jest's, this sandbox has the real `process`, so a listener that stays there counts too.
import { readFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { compileFunction, createContext, runInContext } from "node:vm";

const [packaged, folder, program] = process.argv.slice(2);
/** Threads and sockets end a little after their `close`. */
const WAIT_MS = 5_000;

async function runInSandbox() {
  const context = createContext();
  const global = runInContext("globalThis", context);
  for (const name of Object.getOwnPropertyNames(globalThis))
    if (!(name in global) || ["console", "Uint8Array", "ArrayBuffer"].includes(name)) global[name] = globalThis[name];
  global.global = global;

  const modules = new Map();
  const requireIn = (file) => {
    const real = createRequire(file);
    return (name) => {
      if (isBuiltin(name)) return real(name);
      const path = name.startsWith("mosaik") ? join(packaged, "dist", entryOf(name)) : real.resolve(name);
      return (modules.get(path) ?? load(path)).exports;
    };
  };
  const load = (path) => {
    const module = { exports: {} };
    modules.set(path, module);
    const scope = {
      module,
      exports: module.exports,
      require: requireIn(path),
      __filename: path,
      __dirname: dirname(path),
    };
    const options = { filename: path, parsingContext: context };
    compileFunction(readFileSync(path, "utf8"), Object.keys(scope), options)(...Object.values(scope));
    return module;
  };
  await runInContext(`async (require, folder) => { ${program} }`, context)(requireIn(import.meta.filename), folder);
  // Every function of the sandbox leads to its built-ins.
  return new WeakRef(global.Object);
}

function entryOf(name) {
  return name === "mosaik/client" ? "client-node.cjs" : `${name.split("/")[1] ?? "index"}.cjs`;
}

const sandbox = await runInSandbox();
const endMs = performance.now() + WAIT_MS;
do {
  await sleep(50);
  globalThis.gc();
} while (sandbox.deref() !== undefined && performance.now() < endMs);
console.log(sandbox.deref() === undefined ? "collected" : "retained");
process.exit();

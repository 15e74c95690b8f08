/** Loads SQLite, and starts the thread that runs it. */
import { Worker } from "node:worker_threads";
import { outsideWindow } from "../../env/index.ts";
import { threadProgram, wasmBytes } from "./embedded.ts";

/**
 * Names the build of SQLite: its version, and the start of its SHA-256. Members with different builds reject each
 * other, because even `1.0 / 3` as text differs between builds.
 */
export const SQLITE_BUILD = "sqlite 3.55.0 179b9ead92761524";

// Node's types do not declare it.
declare const WebAssembly: { readonly Module: new (bytes: Uint8Array) => object };

let compiled: object | undefined;

/**
 * The `WebAssembly.Module`, which all databases and threads share. This takes milliseconds, because functions are
 * compiled on their first call.
 */
export function sqliteModule(): object {
  // The package stores it compressed, and a simulation would report zlib as a leak.
  compiled ??= new WebAssembly.Module(outsideWindow(wasmBytes));
  return compiled;
}

/** Starts src/sqlite-thread, whose `workerData` is `data` and the `module` of SQLite. */
export function startThread(data: object): Worker {
  // Without the host's flags and `NODE_OPTIONS`, its preloads do not run again in the thread.
  return new Worker(threadProgram(), {
    eval: true,
    execArgv: [],
    env: {},
    workerData: { ...data, module: sqliteModule() },
  });
}

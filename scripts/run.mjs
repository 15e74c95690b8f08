// Runs Node with TypeScript support from any folder, and exits with the child's exit code.
import { spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import { Compiled } from "./compile.mjs";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"];
/**
 * Tests and simulations keep all cores busy, so V8's background threads compete with them: collect garbage on the main thread, and optimize only
 * very hot functions. Later versions of Node do not have the option for that.
 */
export const BUSY_V8_OPTIONS = [
  ...["--single-threaded-gc", "--min-semi-space-size=32", "--max-semi-space-size=32"],
  ...(process.versions.node.startsWith("20.") ? ["--interrupt-budget=500000"] : []),
];

/**
 * @param args - the arguments after `node --import tsx`: options, a file, its arguments
 * @param options.typeScript - false if only JavaScript runs
 */
export function runNode(args, { env = {}, cwd = process.cwd(), typeScript = true } = {}) {
  ensureDependencies();
  // Resolved only here, since a fresh checkout did not have tsx before.
  const language = typeScript ? ["--import", import.meta.resolve("tsx")] : [];
  const child = spawn(process.execPath, [...language, "--import", import.meta.resolve("./broken-pipe.mjs"), ...args], {
    cwd,
    stdio: "inherit",
    env: { ...process.env, TSX_TSCONFIG_PATH: join(ROOT, "tsconfig.json"), ...env },
  });
  // A terminal sends SIGINT to the child as well, so this process only waits for its end. A supervisor sends SIGTERM to this process alone.
  process.on("SIGINT", () => {});
  for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill("SIGTERM"));
  child.on("error", (error) => {
    console.error(error.message);
    process.exit(3);
  });
  child.on("exit", (code, signal) => process.exit(signal === null ? (code ?? 3) : 3));
}

export function runTypeScript(file, args) {
  runNode([join(ROOT, file), ...args]);
}

/** Like `runTypeScript`, but faster. The program must start other TypeScript files with `program()` of test/support/program.ts. */
export async function runCompiled(file, args, nodeOptions = []) {
  ensureDependencies();
  const source = join(ROOT, file);
  const compiled = await compile([source]).catch((error) => {
    // esbuild has printed errors in the source, but not its own failure to start.
    if (!error.errors?.length) console.error(`cannot compile ${file}: ${error.message}`);
    process.exit(3);
  });
  const env = { MOSAIK_COMPILED: compiled.folder };
  runNode(["--enable-source-maps", ...nodeOptions, compiled.pathOf(source), ...args], { typeScript: false, env });
}

/** Compiles files and the programs that they start. After a signal it exits only when esbuild is done, so that no file is left behind. */
export async function compile(sources) {
  let isInterrupted = false;
  for (const signal of SIGNALS) process.on(signal, () => (isInterrupted = true));
  try {
    const compiled = new Compiled();
    await compiled.addWithPrograms(sources);
    return compiled;
  } finally {
    if (isInterrupted) process.exit(3);
  }
}

/** Writes dist/, or exits. The output of the build goes to standard error, since with --json standard output has only rows. */
export function buildPackage(...options) {
  if (process.env.MOSAIK_BUILT === join(ROOT, "dist")) return;
  const { status } = spawnSync(process.execPath, [join(ROOT, "scripts", "build.mjs"), ...options], {
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) process.exit(3);
}

/** Turns signals into a normal exit, so that `exit` listeners can remove files and stop child processes. */
export function exitOnSignals() {
  for (const signal of SIGNALS) process.on(signal, () => process.exit(3));
}

// Runs Node with TypeScript support, from any folder, and ends with the exit code of the child.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { Compiled } from "./compile.mjs";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";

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
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  child.on("error", (error) => {
    console.error(error.message);
    process.exit(3);
  });
  child.on("exit", (code, signal) => process.exit(signal === null ? (code ?? 3) : 3));
}

export function runTypeScript(file, args) {
  runNode([join(ROOT, file), ...args]);
}

/** Like `runTypeScript`, but faster. The program must start other TypeScript files with `program()` of test/program.ts. */
export async function runCompiled(file, args) {
  ensureDependencies();
  const source = join(ROOT, file);
  const compiled = new Compiled();
  // If this fails, esbuild has printed the errors.
  await compiled.addWithPrograms([source]).catch(() => process.exit(3));
  runNode(["--enable-source-maps", compiled.pathOf(source), ...args], {
    typeScript: false,
    env: { MOSAIK_COMPILED: compiled.folder },
  });
}

/** Turns signals into a normal exit, so that `exit` listeners can remove files and stop child processes. */
export function exitOnSignals() {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(3));
}

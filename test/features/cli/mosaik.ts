import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import { type Ended, endOf } from "../../support/children.ts";
import { program } from "../../support/program.ts";

/** Starts `mosaik` from the sources. Of this process's variables it gets only those that a shell needs. */
export function startMosaik(args: readonly string[], options: SpawnOptions = {}): ChildProcess {
  const { options: nodeOptions, path } = program("src/cli/index.ts");
  const { PATH, HOME } = process.env;
  return spawn(process.execPath, [...nodeOptions, path, ...args], {
    stdio: ["ignore", "pipe", "pipe"],
    ...options,
    env: { PATH, HOME, ...options.env },
  });
}

/** Runs `mosaik` to its end. */
export async function mosaik(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Ended> {
  return endOf(startMosaik(args, { env }));
}

/**
 * A value for `NODE_OPTIONS` that runs `code` in a guard process before it loads. The code may `await sleep(ms)`.
 *
 * @param role - a backup guard has no program in its arguments
 */
export function beforeGuardLoads(role: "guard" | "backup", code: string): string {
  const isMeant = `process.argv[2] === "--guard" && process.argv.length ${role === "backup" ? "===" : ">"} 3`;
  const source = `import { setTimeout as sleep } from "node:timers/promises"; if (${isMeant}) { ${code} }`;
  return `--import=data:text/javascript,${encodeURIComponent(source)}`;
}

/** Writes the page that `mosaik ui` serves. A build does the same. */
export function buildPage(): void {
  spawnSync(process.execPath, [join(import.meta.dirname, "../../../scripts/build-page.mjs")], { stdio: "inherit" });
}

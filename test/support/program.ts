import { existsSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./root.ts";

/** A TypeScript file that runs in a separate process. */
export interface Program {
  /** Goes before `path`. */
  readonly options: string[];
  readonly path: string;
}

/**
 * Returns the arguments that make Node run a TypeScript file. `scripts/compile.mjs` compiles every such file whose path appears as a string in a module that
 * imports this one or calls `forkProgram` or `spawnProgram`, because a compiled program starts several times faster. Any other file runs with tsx.
 *
 * @param file - relative to the repository
 */
export function program(file: string): Program {
  const folder = process.env["MOSAIK_COMPILED"];
  const compiled = folder === undefined ? undefined : join(folder, file.replace(/\.ts$/, ".mjs"));
  if (compiled !== undefined && existsSync(compiled)) return { options: [], path: compiled };
  return { options: ["--import", import.meta.resolve("tsx")], path: join(ROOT, file) };
}

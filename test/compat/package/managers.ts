import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { npmPackage } from "../../../bench/installed.ts";
import { copyProject, runPrograms } from "./project.ts";
import { run } from "./run.ts";
import { BUN } from "./runtimes.ts";
import type { Given, Trial } from "./trial.ts";

/** Git maps this address to the test's local repository, so no server is contacted. */
const URL = "https://127.0.0.1/mosaik.git";
const FROM_GIT = `git+${URL}`;

interface Manager {
  readonly name: string;
  /** The command, which is a program of Node unless it is npm's or Bun's. */
  readonly command: () => readonly [string, ...string[]];
  /** The command's arguments that run a program, if `node` does not. */
  readonly node?: readonly string[];
  /** What package.json needs for a git dependency. */
  readonly manifestForGit?: object;
  /** A file of settings. JSON is YAML, too. */
  readonly settings?: { readonly file: string; readonly always: object; readonly forGit: object };
}

export const pnpm = (): readonly [string, string] => program("pnpm", "12.30.1", "pnpm/bin/pnpm.mjs");

const MANAGERS_TRIED: readonly Manager[] = [
  { name: "npm", command: () => ["npm"] },
  {
    name: "pnpm",
    command: pnpm,
    settings: {
      file: "pnpm-workspace.yaml",
      always: { storeDir: "store" },
      forGit: { allowBuilds: { [`mosaik@${FROM_GIT}`]: true } },
    },
  },
  { name: "yarn 1", command: () => program("yarn", "1.22.22", "yarn/bin/yarn.js") },
  {
    name: "yarn 4",
    command: () => program("@yarnpkg/cli-dist", "4.18.1", "@yarnpkg/cli-dist/bin/yarn.js"),
    node: ["node"],
    settings: {
      file: ".yarnrc.yml",
      always: { enableGlobalCache: false, enableTelemetry: false, enableImmutableInstalls: false },
      forGit: { approvedGitRepositories: [URL] },
    },
  },
  {
    name: "bun",
    command: () => [join(npmPackage(BUN[0], BUN[1]), "node_modules", BUN[0], BUN[2])],
    node: ["run"],
    manifestForGit: { trustedDependencies: ["mosaik"] },
  },
];

/** @throws MissingPeer if the registry has it not */
function program(name: string, version: string, path: string): readonly [string, string] {
  return [process.execPath, join(npmPackage(name, version), "node_modules", path)];
}

/** Installs the package as a dependency that package.json names, and runs the programs. */
async function install(manager: Manager, given: Given, mosaik: string, isGit: boolean): Promise<void> {
  const [command, ...options] = manager.command();
  const project = await copyProject("node", given.folder);
  const manifest = { private: true, dependencies: { mosaik }, ...(isGit && manager.manifestForGit) };
  writeFileSync(join(project, "package.json"), JSON.stringify(manifest));
  const { settings } = manager;
  if (settings !== undefined)
    writeFileSync(
      join(project, settings.file),
      JSON.stringify({ ...settings.always, ...(isGit ? settings.forGit : {}) }),
    );
  // Yarn takes a folder without this file for a part of the project around it.
  if (manager.name.startsWith("yarn")) writeFileSync(join(project, "yarn.lock"), "");
  await run(project, command, [...options, "install"], {
    GIT_CONFIG_COUNT: "1",
    GIT_CONFIG_KEY_0: `url.file://${given.repository}.insteadOf`,
    GIT_CONFIG_VALUE_0: URL,
    YARN_CACHE_FOLDER: join(project, ".cache"),
    BUN_INSTALL_CACHE_DIR: join(project, ".cache"),
    DO_NOT_TRACK: "1",
  });
  if (manager.node === undefined) await runPrograms(project, process.execPath);
  else await runPrograms(project, command, ...options, ...manager.node);
}

export const MANAGERS: readonly Trial[] = MANAGERS_TRIED.flatMap((manager) => [
  { name: `${manager.name}, from git`, run: (given) => install(manager, given, FROM_GIT, true) },
  { name: `${manager.name}, from the pack`, run: (given) => install(manager, given, `file:${given.pack}`, false) },
]);

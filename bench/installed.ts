/** Finds programs that only the benchmarks need. Missing ones are unpacked for this checkout rather than installed. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Child, type ChildOptions } from "../test/support/launcher.ts";
import { MissingPeer } from "./harness.ts";

const CACHE = fileURLToPath(new URL("../node_modules/.cache/mosaik-bench", import.meta.url));

export interface Program {
  readonly path: string;
  readonly version: string;
  /** The environment in which it finds its libraries. */
  readonly env: NodeJS.ProcessEnv;
}

/**
 * Finds a program of a Debian package on the path, or unpacks it.
 *
 * @param packages - the package, and those of its dependencies that a system may lack
 * @throws MissingPeer
 */
export function debianProgram(
  packages: string | readonly [string, ...string[]],
  file: readonly [folder: "bin" | "sbin", name: string],
  version: RegExp,
  ask = "--version",
): Program {
  const names = [packages].flat();
  const folder = join(CACHE, names[0] as string);
  const unpacked = (): Program | undefined =>
    programAt(join(folder, "usr", ...file), version, ask, { ...process.env, LD_LIBRARY_PATH: librariesIn(folder) });
  const found = programAt(file[1], version, ask, process.env) ?? unpacked();
  if (found !== undefined) return found;
  mkdirSync(folder, { recursive: true });
  if (isDone("apt-get", ["download", "-q", ...names], folder)) {
    const archives = readdirSync(folder).filter((name) => name.endsWith(".deb"));
    for (const archive of archives) isDone("dpkg-deb", ["-x", archive, "."], folder);
  }
  const program = unpacked();
  if (program === undefined)
    throw new MissingPeer(`${file[1]} was not found, and the Debian package ${names[0]} is unavailable`);
  return program;
}

/**
 * Finds a program on the path, or installs its package from conda-forge for this checkout.
 *
 * @param version - does not match a version that is too old
 * @throws MissingPeer
 */
export function condaProgram(name: string, version: RegExp): Program {
  const folder = join(CACHE, name);
  const at = (path: string): Program | undefined => programAt(path, version, "--version", process.env);
  const found = at(name) ?? at(join(folder, "bin", name));
  if (found !== undefined) return found;
  mkdirSync(CACHE, { recursive: true });
  isDone("micromamba", ["create", "-qy", "-p", folder, "--override-channels", "-c", "conda-forge", name], CACHE);
  const program = at(join(folder, "bin", name));
  if (program === undefined) throw new MissingPeer(`no recent ${name} was found, and micromamba cannot install it`);
  return program;
}

/**
 * Builds the Go module in this folder for this checkout. Go's own cache makes that quick after the first time.
 *
 * @returns the path of the program
 * @throws MissingPeer
 */
export function goProgram(folder: string): string {
  if (programAt("go", /go version (\S+)/, "version", process.env) === undefined)
    throw new MissingPeer("go was not found: install Go, and add it to the PATH");
  const path = join(CACHE, basename(folder));
  if (!isDone("go", ["build", "-buildvcs=false", "-o", path, "."], folder))
    throw new MissingPeer(`go cannot build ${folder}`);
  return path;
}

function programAt(path: string, pattern: RegExp, ask: string, env: NodeJS.ProcessEnv): Program | undefined {
  const { stdout, stderr, status } = spawnSync(path, [ask], { encoding: "utf8", env });
  const version = status === 0 ? pattern.exec(stdout + stderr)?.[1] : undefined;
  return version === undefined ? undefined : { path, version, env };
}

/** The folders of libraries in an unpacked package. Debian has one for each architecture. */
function librariesIn(folder: string): string {
  const libraries = join(folder, "usr", "lib");
  const names = existsSync(libraries) ? readdirSync(libraries) : [];
  return names.map((name) => join(libraries, name)).join(":");
}

/**
 * Returns the folder whose `node_modules` has this npm package. No install scripts run.
 *
 * @param peers - optional peer dependencies to install with it, as `name@version`
 * @throws MissingPeer
 */
export function npmPackage(name: string, version: string, ...peers: readonly string[]): string {
  const folder = join(CACHE, [name, version, ...peers.map((peer) => peer.split("@").at(-1))].join("-"));
  if (existsSync(join(folder, "node_modules", name, "package.json"))) return folder;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "private": true }\n');
  const args = ["install", `${name}@${version}`, "--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock"];
  if (!isDone("npm", [...args, ...peers], folder)) throw new MissingPeer(`the npm package ${name} is unavailable`);
  return folder;
}

/** Runs a command. Its output goes to standard error, since with --json standard output has only rows. */
function isDone(command: string, args: readonly string[], cwd: string): boolean {
  return spawnSync(command, args, { cwd, stdio: ["ignore", 2, 2] }).status === 0;
}

/** Starts a server that a bench compares with. It ends with this process at the latest, however a bench fails. */
export function startProgram(
  { path, env }: Program,
  args: readonly string[],
  options: ChildOptions = {},
): ChildProcess {
  return new Child(path, path, args, { ...options, env, output: "ignore" }).process;
}

// Installs the dependencies if they are missing or differ from package-lock.json. Needs npm and the permissions of the checkout's owner.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT = fileURLToPath(new URL("..", import.meta.url));

/** True if node_modules has the packages of the lock file. */
export function isInstalled(root = ROOT) {
  const installedFile = join(root, "node_modules", ".package-lock.json");
  if (!existsSync(installedFile)) return false;
  const wanted = packagesOf(join(root, "package-lock.json"));
  const installed = packagesOf(installedFile);
  for (const [path, entry] of Object.entries(wanted)) {
    if (path === "") continue;
    // npm leaves out optional packages that do not fit the platform.
    if (installed[path] === undefined && entry.optional) continue;
    if (installed[path]?.version !== entry.version) return false;
    if (!existsSync(join(root, path, "package.json"))) return false;
  }
  return true;
}

/** Runs npm. If npm started this process, the same npm runs again. */
export function npm(args, options = {}) {
  const cli = process.env.npm_execpath;
  const isNpm = cli !== undefined && /npm-cli\.c?js$/.test(cli);
  const [command, prefix] = isNpm ? [process.execPath, [cli]] : ["npm", []];
  const shell = !isNpm && process.platform === "win32";
  return spawnSync(command, [...prefix, ...args], { cwd: ROOT, stdio: ["ignore", 2, 2], shell, ...options });
}

/**
 * Installs missing dependencies, and ends the process if that fails. Output of npm goes to standard error, since programs may read standard output.
 */
export function ensureDependencies(root = ROOT) {
  if (isInstalled(root)) return;
  console.error("Installing dependencies (npm ci) ...");
  // No package needs its install script. The esbuild binary is a separate package, and msgpackr, which tests use for comparison, works
  // without its native part. Some development tools ask for a newer Node than our use of them needs, so npm prints only errors.
  const { status, error } = npm(["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], {
    cwd: root,
    stdio: ["ignore", "ignore", 2],
  });
  if (status === 0) return;
  console.error(`npm ci failed${error === undefined ? "" : `: ${error.message}`}`);
  process.exit(3);
}

function packagesOf(file) {
  return JSON.parse(readFileSync(file, "utf8")).packages ?? {};
}

if (process.argv[1] === fileURLToPath(import.meta.url)) ensureDependencies();

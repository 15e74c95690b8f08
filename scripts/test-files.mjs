// The name of a test file decides which command runs it.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";

/**
 * | File                 | Tier    | Command             |
 * | -------------------- | ------- | ------------------- |
 * | `NAME.test.ts`       | `quick` | `npm test -- --all` |
 * | `NAME.lint.test.ts`  | `lint`  | `npm run lint`      |
 * | `NAME.long.test.ts`  | `long`  | `npm run test:long` |
 * | `NAME.full.test.ts`  | `full`  | `npm run test:full` or `test:release` |
 * | `NAME.tools.ts`      | `tools` | `npm run test:tools` |
 *
 * @returns undefined for any other name, including one with a misspelled suffix
 */
export function tierOf(path) {
  if (path.endsWith(".tools.ts")) return "tools";
  const found = /(?:^|[\\/])[^.\\/]+(?:\.(lint|long|full))?\.test\.ts$/.exec(path);
  return found === null ? undefined : (found[1] ?? "quick");
}

/** Quick tests of features that Windows lacks, and what they need. */
const NEEDS_UNIX = {
  "src/operate/admin-server.test.ts": "Unix sockets",
  "src/storage/file/data-directory.test.ts": "Unix sockets, and moving a folder that is in use",
  "src/storage/file/disk-threads.test.ts": "mkfifo",
  "src/storage/file/other-systems.test.ts": "Unix sockets",
  "src/storage/file/short-socket-path.test.ts": "Unix sockets",
  "test/features/cli/completion.test.ts": "bash",
};
const NEEDS_LINUX = { "test/features/tdx/image.test.ts": "Linux" };
/** On macOS, only 127.0.0.1 is a loopback address. */
const NEEDS_LOOPBACK_RANGE = { "test/system/torture/net.test.ts": "all of 127.0.0.0/8" };

/** The test files that cannot run on a platform, and what each of them needs. */
export function unsupportedFiles(platform) {
  if (platform === "linux") return {};
  return { ...NEEDS_LINUX, ...(platform === "win32" ? NEEDS_UNIX : NEEDS_LOOPBACK_RANGE) };
}

/** All files of a tier, sorted. */
export function filesOfTier(tier) {
  return ["src", "test"].flatMap((folder) => filesIn(join(ROOT, folder))).filter((file) => tierOf(file) === tier);
}

/** All files in a folder and its subfolders, sorted. */
export function filesIn(folder) {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => name !== "node_modules" && name !== "dist")
    .flatMap((entry) => (entry.isDirectory() ? filesIn(join(folder, entry.name)) : [join(folder, entry.name)]))
    .sort();
}

// Runs test files in one process, one after another. Loading the library and warming up V8 then happen once, not once per file.
import { appendFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { describe } from "node:test";

// Tests replace `performance.now`.
const now = performance.now.bind(performance);

/**
 * Runs the files that no other worker has claimed yet. Each file becomes a suite, so its top-level `before` and `after` hooks apply only to its own
 * tests. Its duration is appended to `folder/times` for the reporter.
 *
 * @param files - the `name` of each source and the `url` of its compiled form
 */
export async function runFiles(files, folder) {
  let current;
  // A test that calls `process.exit(0)` must not make the rest of its file disappear from the run.
  process.on("exit", () => {
    if (current === undefined) return;
    console.error(`The process exited during ${current}.`);
    process.exitCode = 1;
  });
  for (const { name, url } of files) {
    if (!claim(folder, name)) continue;
    const startMs = now();
    current = name;
    await describe(name, () => import(url));
    current = undefined;
    appendFileSync(join(folder, "times"), `${JSON.stringify({ name, ms: now() - startMs })}\n`);
  }
}

/** Creating a directory is atomic, so exactly one worker succeeds. */
function claim(folder, name) {
  try {
    mkdirSync(join(folder, `${name}.claimed`));
    return true;
  } catch (error) {
    if (error.code === "EEXIST") return false;
    throw error;
  }
}

// Runs test files in one process, one after another. Loading the library and warming up V8 then happen once, not once per file.
import dns from "node:dns";
import fs, { appendFileSync, mkdirSync } from "node:fs";
import { Socket } from "node:net";
import os from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";

// Tests replace `performance.now`.
const now = performance.now.bind(performance);

/**
 * Runs the files that no other worker has claimed yet. Each file becomes a suite, so its top-level `before` and `after` hooks apply only to its own
 * tests. Its duration is appended to `folder/times` for the reporter.
 *
 * @param files - the `name` of each source, the `url` of its compiled form, and whether it may share its process (`isShared`)
 */
export async function runFiles(files, folder) {
  let current;
  // A test that calls `process.exit(0)` must not make the rest of its file disappear from the run.
  process.on("exit", () => {
    if (current === undefined) return;
    console.error(`The process exited during ${current}.`);
    process.exitCode = 1;
  });
  for (const { name, url, isShared } of files) {
    if (!claim(folder, name)) continue;
    const startMs = now();
    const before = sharedValues();
    current = name;
    // Node counts failed tests but not failed suites, so an error while loading becomes a test.
    await describe(name, () => import(url).catch((error) => test(name, () => Promise.reject(error))));
    current = undefined;
    if (isShared) await reportChanges(name, before);
    appendFileSync(join(folder, "times"), `${JSON.stringify({ name, ms: now() - startMs })}\n`);
  }
}

/** What tests tend to replace. */
const SHARED = { globalThis, Date, Math, fs, os, dns, "dns.promises": dns.promises, Socket: Socket.prototype };

function sharedValues() {
  const functions = Object.entries(SHARED).flatMap(([owner, object]) =>
    Object.entries(Object.getOwnPropertyDescriptors(object))
      .filter(([, { value }]) => typeof value === "function")
      .map(([key, { value }]) => [`${owner}.${key}`, value]),
  );
  return new Map([...functions, ["process.env", JSON.stringify(process.env)], ["process.cwd()", process.cwd()]]);
}

/** Fails the file that changed the process. Otherwise a later file would fail instead, and only in the runs that put both in one worker. */
async function reportChanges(name, before) {
  const after = sharedValues();
  const changed = [...before.keys()].filter((key) => after.get(key) !== before.get(key));
  if (changed.length === 0) return;
  await test(name, () => {
    throw new Error(`${name} did not restore ${changed.join(", ")}. Restore it, or name the file *.long.test.ts`);
  });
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

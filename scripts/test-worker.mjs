// Runs test files in one process, one after another. Loading the library and warming up V8 then happen once, not once per file.
import dns from "node:dns";
import fs, { appendFileSync, mkdirSync, statSync } from "node:fs";
import fsPromises from "node:fs/promises";
import { Socket } from "node:net";
import os from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";

/** After its last test, a process has this long to exit. */
const EXIT_WITHIN_MS = 60_000;
/** A process that has a spare one claims no file after this long, so that it ends within Node's timeout. */
const CLAIM_FOR_MS = 600_000;
// Tests replace `performance.now`.
const now = performance.now.bind(performance);

/**
 * Runs the files that no other worker has claimed yet. Each file becomes a suite, so its top-level `before` and `after` hooks apply only to its own
 * tests. The reporter finds the claims in `folder`, and the duration of each finished file in `folder/times`.
 *
 * @param files - the `name` of each source, the `url` of its compiled form, and whether it may share its process (`isShared`)
 */
export async function runFiles(files, folder, hasSpare) {
  const names = [];
  for (const { name, url, isShared } of files) {
    if (hasSpare && now() > CLAIM_FOR_MS) break;
    if (!claim(folder, name)) continue;
    const startMs = now();
    const before = sharedValues();
    names.push(name);
    // If the last `stat` of an earlier file was of a socket, Node 20 and 22 would not follow the link to node_modules, and load empty packages.
    statSync(folder);
    // Node counts failed tests but not failed suites, so an error while loading becomes a test.
    await describe(name, () => import(url).catch((error) => test(name, () => Promise.reject(error))));
    if (isShared) await reportChanges(name, before);
    appendFileSync(join(folder, "times"), `${JSON.stringify({ name, ms: now() - startMs })}\n`);
  }
  setTimeout(() => {
    const resources = process.getActiveResourcesInfo().join(", ");
    console.error(
      `The process did not exit because of: ${resources}. One of these files left it open: ${names.join(", ")}`,
    );
    process.exit(1);
  }, EXIT_WITHIN_MS).unref();
}

/** What tests tend to replace. */
const SHARED = {
  ...{ globalThis, Date, Math, performance, console, stdout: process.stdout, stderr: process.stderr },
  ...{ fs, fsPromises, os, dns, dnsPromises: dns.promises, Socket: Socket.prototype },
};

function sharedValues() {
  const functions = Object.entries(SHARED).flatMap(([owner, object]) =>
    methodsOf(object).map((key) => [`${owner}.${key}`, object[key]]),
  );
  return new Map([...functions, ["process.env", JSON.stringify(process.env)], ["process.cwd()", process.cwd()]]);
}

/** Includes inherited methods, because a test replaces those by adding a property. */
function methodsOf(object) {
  if (object === null || object === Object.prototype) return [];
  const descriptors = Object.entries(Object.getOwnPropertyDescriptors(object));
  const own = descriptors.filter(([, { value }]) => typeof value === "function").map(([key]) => key);
  return [...own, ...methodsOf(Object.getPrototypeOf(object))];
}

/** Fails the file that changed the process. Otherwise a later file would fail instead, and only in the runs that put both in one worker. */
async function reportChanges(name, before) {
  const after = sharedValues();
  const changed = [...before.keys()].filter((key) => after.get(key) !== before.get(key));
  if (changed.length === 0) return;
  await test(name, () => {
    throw new Error(
      `${name} did not restore ${changed.join(", ")}. Restore it, or make it a long test with its own process`,
    );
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

// Reads and applies the files test/mutations/NAME.patch. Each puts one known bug back into the source.
//
// A file starts with a `#` comment that describes the bug, and with these settings:
//
//     test: FILE      the test file that fails with the patch and passes without it
//     case: TEXT      optional: runs only the tests of that file whose names contain this text
//     story: NAME     optional: the `--story` with which random runs search for the bug. Without it, they do not
//
// Then each change has its file, the old text and the new text:
//
//     --- src/raft/quorum.ts
//     <<<<<<<
//     old lines
//     =======
//     new lines
//     >>>>>>>
//
// The old text must occur exactly once in the file. A patch therefore survives changes elsewhere, and reports an error when it no longer applies.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";

const FOLDER = join(ROOT, "test", "mutations");

export class MutationError extends Error {}

/** The names of all mutations, sorted. */
export function mutationNames() {
  return readdirSync(FOLDER)
    .filter((file) => file.endsWith(".patch"))
    .map((file) => file.slice(0, -".patch".length))
    .sort();
}

export function readMutation(name) {
  return parseMutation(name, readFileSync(join(FOLDER, `${name}.patch`), "utf8"));
}

/** @throws MutationError if the text does not follow the format */
export function parseMutation(name, text) {
  const fail = (problem) => {
    throw new MutationError(`${name}: ${problem}`);
  };
  const settings = new Map();
  const changes = [];
  let file;
  let part = "head";
  let [before, after] = [[], []];
  for (const line of text.split("\n")) {
    if (part === "old") {
      if (line === "=======") part = "new";
      else before.push(line);
    } else if (part === "new") {
      if (line !== ">>>>>>>") after.push(line);
      else {
        if (before.length === 0) fail("the old text of a change is empty");
        changes.push({ file, before: before.join("\n"), after: after.join("\n") });
        [before, after, part] = [[], [], "head"];
      }
    } else if (line === "<<<<<<<") {
      if (file === undefined) fail("a change names no file");
      part = "old";
    } else if (line.startsWith("--- ")) file = line.slice(4).trim();
    else if (/^[a-z]+: /.test(line)) settings.set(line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 2));
    else if (line !== "" && !line.startsWith("#")) fail(`cannot read: ${line}`);
  }
  if (part !== "head") fail("a change does not end with a closing marker");
  if (changes.length === 0) fail("nothing is changed");
  const unknown = [...settings.keys()].find((key) => !["test", "case", "story"].includes(key));
  if (unknown !== undefined) fail(`there is no setting ${unknown}`);
  if (!settings.has("test")) fail("the setting `test` is missing");
  return { name, changes, test: settings.get("test"), testCase: settings.get("case"), story: settings.get("story") };
}

/**
 * Applies a mutation in memory.
 *
 * @returns the new text of each changed file, by its absolute path
 * @throws MutationError if an old text does not occur exactly once, or equals the new text
 */
export function mutatedFiles({ name, changes }, root = ROOT) {
  const texts = new Map();
  for (const { file, before, after } of changes) {
    const path = join(root, file);
    if (!existsSync(path)) throw new MutationError(`${name}: ${file} does not exist`);
    if (before === after) throw new MutationError(`${name}: the new text equals the old text in ${file}`);
    const parts = (texts.get(path) ?? readFileSync(path, "utf8")).split(before);
    if (parts.length !== 2)
      throw new MutationError(`${name}: the old text occurs ${parts.length - 1} times in ${file}:\n${before}`);
    texts.set(path, parts.join(after));
  }
  return texts;
}

// node scripts/release.mjs check TAG
// node scripts/release.mjs pack TAG URL
//
// `check` verifies that every version in the checkout matches TAG, and that the changelog dates it. `pack` then also packs dist/ into the current
// folder, with links to the GitHub repository at URL, which provenance requires. It prints the path of the tarball, and publishes nothing.
// Exit codes: 0 success; 1 the checkout is not ready for this tag; 2 wrong usage.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";
import { packBuild } from "./pack.mjs";

/** The first match in each file is its version. */
const VERSION_PATTERNS = {
  "package.json": /"version": "(.*)"/,
  "package-lock.json": /"version": "(.*)"/,
  "src/env/version.ts": /VERSION = "(.*)"/,
  "clients/python/pyproject.toml": /^version = "(.*)"/m,
};

const [command, tag, url, ...more] = process.argv.slice(2);
const version = /^v(\d+\.\d+\.\d+(?:-rc\.[1-9]\d*)?)$/.exec(tag ?? "")?.[1];
if (!["check", "pack"].includes(command) || more.length > 0 || (command === "check" && url !== undefined))
  exit(2, "usage: node scripts/release.mjs check TAG | pack TAG URL");
if (version === undefined) exit(2, `TAG must have the form v1.2.3 or v1.2.3-rc.1, got ${tag}`);
if (command === "pack" && !/^https:\/\/[^/]+\/[\w.-]+\/[\w.-]+$/.test(url ?? ""))
  exit(2, `URL must have the form https://HOST/OWNER/NAME, got ${url}`);

const problems = [...versionProblems(), ...changelogProblems()];
if (problems.length > 0) exit(1, problems.join("\n"));
if (command === "pack") {
  const repository = { type: "git", url: `git+${url}.git` };
  console.log(packBuild(process.cwd(), { repository, bugs: { url: `${url}/issues` }, homepage: `${url}#readme` }));
}

function versionProblems() {
  return Object.entries(VERSION_PATTERNS).flatMap(([file, pattern]) => {
    const found = pattern.exec(read(file))?.[1];
    return found === version ? [] : [`the version in ${file} must be ${version}, as in the tag, got ${found}`];
  });
}

function changelogProblems() {
  const heading = /^## .*/m.exec(read("CHANGELOG.md"))?.[0];
  const [, named, date = ""] = /^## (\S+) \((\d{4}-\d\d-\d\d)\)$/.exec(heading ?? "") ?? [];
  if (named === version && new Date(date).toJSON()?.startsWith(date)) return [];
  return [`the first release in CHANGELOG.md must have the heading "## ${version} (YYYY-MM-DD)", got "${heading}"`];
}

function read(file) {
  return readFileSync(join(ROOT, file), "utf8");
}

function exit(code, message) {
  console.error(message);
  process.exit(code);
}

// `npm pack` and scripts/release.mjs, in a copy of the checkout's manifest and scripts whose build writes one file.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { execFileSync, type SpawnSyncReturns, spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { VERSION } from "../../../src/env/index.ts";
import { run } from "../../compat/package/run.ts";
import { ROOT } from "../../support/root.ts";

const VERSIONED = ["package.json", "package-lock.json", "src/env/version.ts", "clients/python/pyproject.toml"];
const BUILD = 'import { cpSync } from "node:fs"; cpSync("src/env/version.ts", "dist/index.js");';
const TARBALL = `mosaik-${VERSION}.tgz`;
const TAG = `v${VERSION}`;
const REPOSITORY = "https://git.example/owner/name";
const SOURCE = readFileSync(join(ROOT, "package.json"), "utf8");
const { scripts: _scripts, devDependencies: _tools, ...FOR_USERS } = JSON.parse(SOURCE);

const folder = realpathSync(mkdtempSync(join(tmpdir(), "mosaik-release-")));
after(() => rmSync(folder, { recursive: true, force: true }));

function createCheckout(heading = `## ${VERSION} (2027-01-04)`): string {
  const checkout = mkdtempSync(join(folder, "checkout-"));
  for (const path of [...VERSIONED, "scripts", "LICENSE", "README.md", "SECURITY.md"])
    cpSync(join(ROOT, path), join(checkout, path), { recursive: true });
  writeFileSync(join(checkout, "scripts", "build.mjs"), BUILD);
  writeFileSync(join(checkout, "CHANGELOG.md"), `# Changelog\n\n${heading}\n\n## 0.1.0 (2026-01-01)\n`);
  return checkout;
}

function release(checkout: string, ...args: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, ["scripts/release.mjs", ...args], { cwd: checkout, encoding: "utf8" });
}

const packedFile = (cwd: string, path: string): string =>
  execFileSync("tar", ["-xzOf", TARBALL, `package/${path}`], { cwd, encoding: "utf8" });
const tarballsIn = (path: string): readonly string[] => readdirSync(path).filter((name) => name.endsWith(".tgz"));

test("`npm pack` leaves scripts and development tools out of the packed manifest only", async () => {
  const checkout = createCheckout();
  equal((await run(checkout, "npm", ["pack", "--silent"])).stdout, `${TARBALL}\n`);
  deepEqual(JSON.parse(packedFile(checkout, "package.json")), FOR_USERS);
  match(packedFile(checkout, "dist/index.js"), /VERSION/);
  equal(readFileSync(join(checkout, "package.json"), "utf8"), SOURCE);
});

test("`npm pack` does so from a different folder, and with --pack-destination", async () => {
  const checkout = createCheckout();
  const application = mkdtempSync(join(folder, "application-"));
  mkdirSync(join(application, "vendor"));
  await run(application, "npm", ["pack", checkout, "--pack-destination", "vendor"]);
  deepEqual(JSON.parse(packedFile(join(application, "vendor"), "package.json")), FOR_USERS);
  deepEqual([...tarballsIn(checkout), ...tarballsIn(application)], []);
});

test("a pack never writes the checkout's manifest, so killing it cannot leave that changed", async () => {
  const checkout = createCheckout();
  const writtenNs = (): bigint => statSync(join(checkout, "package.json"), { bigint: true }).ctimeNs;
  const before = writtenNs();
  await run(checkout, "npm", ["pack"]);
  equal(release(checkout, "pack", TAG, REPOSITORY).status, 0);
  equal(writtenNs(), before);
});

test("the tarball of a release links to the repository that the workflow names", async () => {
  const checkout = createCheckout();
  await run(checkout, "npm", ["run", "build"]);
  const { stdout, stderr } = release(checkout, "pack", TAG, REPOSITORY);
  equal(stdout, `${join(checkout, TARBALL)}\n`, stderr);
  deepEqual(JSON.parse(packedFile(checkout, "package.json")), {
    ...FOR_USERS,
    repository: { type: "git", url: "git+https://git.example/owner/name.git" },
    bugs: { url: "https://git.example/owner/name/issues" },
    homepage: "https://git.example/owner/name#readme",
  });
});

test("all versions in this checkout agree", () => {
  const { status, stderr } = release(createCheckout(), "check", TAG);
  deepEqual([status, stderr], [0, ""]);
});

test("a release candidate is packed under its own version", async () => {
  const candidate = "99.0.0-rc.1";
  const checkout = createCheckout(`## ${candidate} (2027-01-04)`);
  for (const file of VERSIONED)
    writeFileSync(join(checkout, file), readFileSync(join(checkout, file), "utf8").replace(VERSION, candidate));
  await run(checkout, "npm", ["run", "build"]);
  const { stdout, stderr } = release(checkout, "pack", `v${candidate}`, REPOSITORY);
  equal(stdout, `${join(checkout, `mosaik-${candidate}.tgz`)}\n`, stderr);
  deepEqual(tarballsIn(checkout), [`mosaik-${candidate}.tgz`]);
  equal(release(checkout, "check", "v99.0.0").status, 1);
});

test("`npm publish` fails in a checkout", async () => {
  // If the guard were missing, these flags would keep npm from publishing.
  await rejects(run(createCheckout(), "npm", ["publish", "--dry-run", "--offline"]), /push a tag instead/);
});

test("a release names each file whose version differs from the tag, and packs nothing", () => {
  for (const file of VERSIONED) {
    const checkout = createCheckout();
    writeFileSync(join(checkout, file), readFileSync(join(checkout, file), "utf8").replace(VERSION, "0.0.1"));
    const { status, stderr } = release(checkout, "pack", TAG, REPOSITORY);
    deepEqual([status, stderr], [1, `the version in ${file} must be ${VERSION}, as in the tag, got 0.0.1\n`]);
    deepEqual(tarballsIn(checkout), []);
  }
});

test("a release needs a real date on the changelog's first heading", () => {
  for (const text of [VERSION, `${VERSION} (2027-02-30)`, `${VERSION} (2027-13-01)`, "99.0.0 (2027-01-04)"]) {
    const { status, stderr } = release(createCheckout(`## ${text}`), "check", TAG);
    equal(status, 1, text);
    ok(stderr.endsWith(`"## ${VERSION} (YYYY-MM-DD)", got "## ${text}"\n`), stderr);
  }
});

test("a release rejects a malformed tag or address", () => {
  const checkout = createCheckout();
  const mistakes = [
    [],
    ["check", VERSION],
    ["check", "v1.0.0-beta.1"],
    ["check", "v1.0.0-rc"],
    ["pack", TAG],
    ["pack", TAG, "owner/name"],
  ];
  for (const args of mistakes) equal(release(checkout, ...args).status, 2, args.join(" "));
});

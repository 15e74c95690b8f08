// Makes the tarball that users install. Its manifest has no `prepare` script, because npm would ask users to approve it.
//
// The checkout keeps that script, because an installation from git needs it. So the tarball is packed from a copy, and a pack that is killed leaves
// package.json unchanged. As `postpack`, this file replaces the tarball that `npm pack` has just written.
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { npm, ROOT } from "./ensure-dependencies.mjs";

const {
  scripts: _scripts,
  devDependencies: _tools,
  ...MANIFEST
} = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

/**
 * Writes the package's files, except for dist/.
 *
 * @param fields - added to the manifest
 */
export function stagePackage(folder, fields = {}) {
  for (const file of MANIFEST.files.filter((name) => name !== "dist")) cpSync(join(ROOT, file), join(folder, file));
  writeFileSync(join(folder, "package.json"), `${JSON.stringify({ ...MANIFEST, ...fields }, null, 2)}\n`);
}

/**
 * Packs the build in dist/ into the folder `destination`.
 *
 * @param fields - added to the manifest
 * @returns the path of the tarball
 */
export function packBuild(destination, fields = {}) {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-pack-"));
  try {
    stagePackage(folder, fields);
    cpSync(join(ROOT, "dist"), join(folder, "dist"), { recursive: true });
    const { status, error, stderr } = npm(["pack"], {
      cwd: folder,
      env: { ...process.env, npm_config_pack_destination: destination },
      stdio: ["ignore", "ignore", "pipe"],
    });
    if (status !== 0) throw new Error(`npm pack failed: ${error?.message ?? stderr}`);
    return tarballIn(destination);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function tarballIn(folder) {
  return join(folder, `${MANIFEST.name}-${MANIFEST.version}.tgz`);
}

function replacePackedTarball({ npm_command, npm_config_dry_run, npm_config_pack_destination, INIT_CWD }) {
  const destination = resolve(INIT_CWD ?? ".", npm_config_pack_destination ?? ".");
  // `npm publish` and other package managers run `postpack` too, but write no tarball here.
  if (npm_command !== "pack" || npm_config_dry_run === "true" || !existsSync(tarballIn(destination))) return;
  packBuild(destination);
  console.error("Removed scripts and devDependencies from the tarball, so its checksums differ from those below.");
}

if (process.argv[1] === fileURLToPath(import.meta.url)) replacePackedTarball(process.env);

/**
 * Runs the shipped files and the manual's commands in a QEMU guest. Needs root, and Debian on x86-64.
 *
 *     npm run test:guests -- PART [--files VERSION] [--only PATTERN]
 *
 * `--files` takes the package, the examples and the manual from a release, to show that a check finds a fault of that release.
 * `--only` runs the checks whose names match, and the steps that all others need.
 * Exit codes: 0 passed; 1 failed; 2 wrong usage, or a tool or release is not available.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MissingPeer } from "../../../bench/harness.ts";
import { MissingRelease } from "../../compat/builds/releases.ts";
import { ADMIN_ENV } from "../namespaces/namespaces.ts";
import { findGuestTools } from "../tools/programs.ts";
import { compose } from "./compose.ts";
import { HOST_ADDRESS } from "./images.ts";
import { kubernetes } from "./kubernetes.ts";
import type { Part, Trial } from "./part.ts";
import { power } from "./power.ts";
import { writeProject } from "./shipped.ts";
import { systemd } from "./systemd.ts";

const PARTS: Readonly<Record<string, Part>> = { compose, kubernetes, power, systemd };

/** The kernel ends every process in the PID namespace when this one ends, even after `kill -9`, and that removes the other namespaces. */
const ISOLATE = "--pdeathsig KILL unshare --net --pid --mount-proc --kill-child".split(" ");
const NETWORK = `link set lo up
tuntap add tap0 mode tap
address add ${HOST_ADDRESS}/24 dev tap0
link set tap0 up
`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  // `--inside FOLDER` is how this program calls itself in the namespaces.
  options: { files: { type: "string" }, only: { type: "string" }, inside: { type: "string" } },
});
const [name = ""] = positionals;
const part = PARTS[name];
if (part === undefined || positionals.length > 1) {
  console.error(`usage: npm run test:guests -- ${Object.keys(PARTS).join("|")} [--files VERSION] [--only PATTERN]`);
  process.exit(2);
}
process.exit(await (values.inside === undefined ? prepareAndIsolate(part) : runInside(part, values.inside)));

async function prepareAndIsolate({ prepare }: Part): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-guest-"));
  try {
    findGuestTools();
    console.log(`${name}: preparing ${folder}. The first run also builds the images, which takes minutes`);
    await writeProject(join(folder, "kit", "project"), values.files);
    await prepare(folder);
  } catch (error) {
    rmSync(folder, { recursive: true });
    if (!(error instanceof MissingPeer || error instanceof MissingRelease)) throw error;
    console.error(error.message);
    return 2;
  }
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--inside", folder];
  const [exitCode] = await once(spawn("setpriv", [...ISOLATE, ...self], { stdio: "inherit", env: ADMIN_ENV }), "exit");
  if (exitCode === 0) rmSync(folder, { recursive: true });
  console.log(`${name}: ${exitCode === 0 ? "passed" : `FAILED, and its files are in ${folder}`}`);
  return exitCode === 0 ? 0 : 1;
}

async function runInside({ run }: Part, folder: string): Promise<number> {
  // The first process of a PID namespace ignores a signal that it does not handle.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
  execFileSync("ip", ["-batch", "-"], { input: NETWORK });
  const startMs = Date.now();
  const log = (text: string): void =>
    console.log(`${name} at ${Math.round((Date.now() - startMs) / 1_000)} s: ${text}`);
  let failures = 0;
  const must: Trial["must"] = async (title, step) => {
    try {
      await step();
      log(`ok: ${title}`);
    } catch (error) {
      log(`FAILED: ${title}`);
      throw error;
    }
  };
  const fail = (error: unknown): void => {
    failures++;
    console.error(error instanceof Error ? error.stack : error);
  };
  const check: Trial["check"] = async (title, step) => {
    if (new RegExp(values.only ?? "").test(title)) await must(title, step).catch(fail);
  };
  await run({ folder, project: join(folder, "kit", "project"), check, must }).catch(fail);
  return failures === 0 ? 0 : 1;
}

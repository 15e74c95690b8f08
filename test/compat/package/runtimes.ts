import { match } from "node:assert/strict";
import { join } from "node:path";
import { npmPackage } from "../../../bench/installed.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

const { platform, arch } = process;
const WORKS = /^replicated\n$/;
const NO_FSYNC = /^create failed: .*permission model disables `fsync`.*\(storage-failed\)/;
const FILES = ["--allow-fs-read=*", "--allow-fs-write=*"];

type Program = readonly [npmName: string, version: string, file: string];
export const BUN: Program = [`@oven/bun-${platform}-${arch === "arm64" ? "aarch64" : arch}`, "1.5.0", "bin/bun"];
/** On 1.4.3 nodes do not connect to each other, and 1.3.11 lacks `markAsUntransferable`. */
const OLDEST_BUN = "1.4.0";
const WORKERD: Program = [
  `@cloudflare/workerd-${platform}-${arch === "x64" ? "64" : arch}`,
  "1.20261211.1",
  "bin/workerd",
];

function client(name: string, [npmName, version, file]: Program): Trial {
  return {
    name: `client in runtime ${name}`,
    async run({ folder, pack }) {
      const program = join(npmPackage(npmName, version), "node_modules", npmName, file);
      const project = await copyProject("client", folder);
      await installWithNpm(project, pack);
      const { stdout, stderr } = await run(project, process.execPath, ["main.mjs", name, program], {
        DO_NOT_TRACK: "1",
      });
      match(stdout, /^(1 1 sent\n){2}$/, stdout + stderr);
    },
  };
}

/** @param runs - the arguments of the runtime, and what `cluster.mjs` then prints */
function runtime(
  name: string,
  [npmName, version, file]: Program,
  runs: readonly (readonly [args: readonly string[], printed: RegExp])[],
): Trial {
  return {
    name: `runtime ${name}`,
    async run({ folder, pack }) {
      const program = join(npmPackage(npmName, version), "node_modules", npmName, file);
      const project = await copyProject("node", folder);
      await installWithNpm(project, pack);
      const env = { DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1", DENO_DIR: join(project, "deno") };
      for (const [args, printed] of runs) match((await run(project, program, args, env)).stdout, printed);
    },
  };
}

export const RUNTIMES: readonly Trial[] = [
  client("bun", BUN),
  client("workerd", WORKERD),
  ...[OLDEST_BUN, BUN[1]].map((version) =>
    runtime(
      `Bun ${version}`,
      [BUN[0], version, BUN[2]],
      [
        [["cluster.mjs"], WORKS],
        [["cluster.mjs", "data"], WORKS],
        [["print-database.mjs"], /^tea\n$/],
      ],
    ),
  ),
  runtime(
    "Deno",
    [`@deno/${platform}-${arch}${platform === "linux" ? "-glibc" : ""}`, "2.9.6", "deno"],
    [[["run", "-A", "cluster.mjs"], /^create failed: mosaik cannot run on Deno .*\(unsupported-runtime\)/]],
  ),
  runtime(
    "permissions of version 22",
    [`node-${platform}-${arch}`, "22.24.0", "bin/node"],
    [
      [["--permission", ...FILES, "cluster.mjs"], WORKS],
      [["--permission", ...FILES, "cluster.mjs", "data"], NO_FSYNC],
    ],
  ),
  runtime(
    "permissions of version 26",
    [`node-${platform}-${arch}`, "26.15.1", "bin/node"],
    [
      [["--permission", ...FILES, "cluster.mjs"], /^create failed: .*add `--allow-net` \(unsupported-runtime\)/],
      [["--permission", "--allow-net", ...FILES, "cluster.mjs"], WORKS],
      [["--permission", "--allow-net", ...FILES, "cluster.mjs", "data"], NO_FSYNC],
      [["--permission-audit", "cluster.mjs"], WORKS],
    ],
  ),
];

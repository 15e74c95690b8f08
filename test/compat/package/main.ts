/**
 * Builds and packs this checkout, and tests the tarball in fresh projects like those of users. `MOSAIK_TARBALL` names an existing one to test.
 *
 *     npm run test:package [-- NAME...]
 *
 * With names, only trials run that have one of them in their own name. The last line says what was left out since it cannot be had here.
 * Exit codes: 0 all is well; 1 a trial failed; 2 wrong usage, or a trial that was asked for by name was left out; 3 the package cannot be built.
 */
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { pack } from "./pack.ts";
import { createRepository } from "./repository.ts";
import { interrupt } from "./run.ts";
import type { Given, Trial } from "./trial.ts";
import { TRIALS } from "./trials.ts";

/** Each trial runs programs of several processes, and the smallest machine that must run all has two cores. */
const AT_ONCE = 2;
/** Test runners tell what failed at the end. */
const SHOWN_MAX = 20_000;

function wantedTrials(names: readonly string[]): readonly Trial[] {
  const unknown = names.filter((name) => !TRIALS.some((trial) => trial.name.includes(name)));
  if (unknown.length === 0)
    return TRIALS.filter((trial) => names.length === 0 || names.some((name) => trial.name.includes(name)));
  console.error(
    `no trial has ${unknown.join(", ")} in its name. There are:\n${TRIALS.map(({ name }) => name).join("\n")}`,
  );
  process.exit(2);
}

const waiting = [...wantedTrials(process.argv.slice(2))];
const folder = mkdtempSync(join(tmpdir(), "mosaik-package-"));
const leftOut: string[] = [];
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
for (const signal of ["SIGINT", "SIGTERM"])
  process.on(signal, () => {
    interrupt();
    process.exit(3);
  });

const given = await prepare().catch((error: Error) => {
  console.error(error.message);
  process.exit(3);
});
const atOnce = waiting.some(({ needsAllCores }) => needsAllCores) ? 1 : AT_ONCE;
await Promise.all(Array.from({ length: atOnce }, runTrials));
if (leftOut.length > 0 && process.argv.length > 2) process.exitCode ??= 2;
console.log(leftOut.length === 0 ? "left out: nothing" : `left out: ${leftOut.join("; ")}`);

async function prepare(): Promise<Given> {
  const tarball = process.env["MOSAIK_TARBALL"];
  const path = tarball === undefined ? (await pack(folder)).path : realpathSync(tarball);
  return { folder, pack: path, repository: await createRepository(folder) };
}

async function runTrials(): Promise<void> {
  for (let trial = waiting.shift(); trial !== undefined; trial = waiting.shift()) {
    const startMs = performance.now();
    const result = await trial.run(given).then(() => "well", failure);
    console.log(`${trial.name}: ${result} after ${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
  }
}

function failure(error: Error): string {
  if (error instanceof MissingPeer) {
    leftOut.push(error.message);
    return "left out";
  }
  console.error(error.message.slice(-SHOWN_MAX));
  process.exitCode = 1;
  return "wrong";
}

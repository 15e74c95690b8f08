/**
 * About ten minutes with a live group of five: what an operator sees of each fault, and whether the advice fixes it.
 *
 *   npm run drill
 *   npm run drill -- --recoveries 20     only the recovery, so many times
 *
 * A voter is killed, another one frozen, and the disk of a third one is full. Then the group loses its majority for a while, and then permanently, and finally two
 * voters permanently. Each time `mosaik status`, the page and the log must agree in time, and the alerts of `observability/` have to come after the wait
 * that they state. What is advised is done word for word.
 *
 * Exit codes: 0 all is well; 1 something is wrong; 3 the drill cannot be held here: it needs root, for a small disk, and Prometheus.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MissingPeer } from "../../../bench/harness.ts";
import { isRoot } from "../torture/tools.ts";
import { Drill } from "./drill.ts";

// An orderly exit ends all that was started, and unmounts the disk.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

const { recoveries } = parseArgs({ options: { recoveries: { type: "string" } } }).values;

async function run(): Promise<number> {
  if (!isRoot()) {
    console.error("the drill needs root, for a small disk that gets full");
    return 3;
  }
  const folder = mkdtempSync(join(tmpdir(), "mosaik-drill-"));
  const drill = new Drill(folder, console.log);
  try {
    await drill.begin();
    await (recoveries === undefined ? drill.run() : drill.repeatRecovery(Number(recoveries)));
    for (const line of drill.late) console.error(line);
    return drill.late.length === 0 ? 0 : 1;
  } catch (error) {
    console.error(error);
    console.error(drill.scene);
    return error instanceof MissingPeer ? 3 : 1;
  } finally {
    await drill.end();
    // The disk is unmounted first.
    process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  }
}

process.exitCode = await run();

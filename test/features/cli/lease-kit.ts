// For tests of `mosaik lock` and `mosaik leader` with real processes. The standard output of a command ends when it and all its children are gone, since
// each of them has it open.
import type { ChildProcess } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Network } from "../../../src/index.ts";
import { Children } from "../../support/children.ts";
import { beforeGuardLoads, startMosaik } from "./mosaik.ts";

const SECRET = "a secret of this test only";
const children = new Children();
const networks: Network[] = [];

/** For the `after` hook of a file. */
export async function stopAll(): Promise<void> {
  await children.killAll();
  await Promise.all(networks.map((network) => network.close()));
}

/** A node in a separate network, with a collections group `shop`. */
export async function startService(): Promise<{ readonly network: Network; readonly env: Record<string, string> }> {
  const name = `leases-${networks.length}`;
  const network = await Network.create(name, { secret: SECRET, listen: "127.0.0.1:0", logger: false });
  networks.push(network);
  const [address = ""] = network.status().addresses;
  return { network, env: { MOSAIK_NETWORK: name, MOSAIK_BOOTSTRAP: address, MOSAIK_SECRET: SECRET } };
}

export function start(args: readonly string[], env: Record<string, string>): ChildProcess {
  const child = children.add(startMosaik(args, { env }));
  child.stdout?.setEncoding("utf8");
  return child;
}

/** A process and its descendants, down to this depth. */
export function treeOf(pid: number, depth: number): readonly number[] {
  const below = depth === 0 ? [] : (readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []);
  return [pid, ...below.flatMap((one) => treeOf(Number(one), depth - 1))];
}

/** Every attempt to start this reports `ENOENT`, whereas a real command could be killed before it prints anything. */
export const MISSING = "no-such-command";
/** A guard prints its process id, and loads only after SIGCONT. */
export const HELD_GUARD = beforeGuardLoads(
  "guard",
  `const held = new AbortController(); process.once("SIGCONT", () => held.abort()); console.log(process.pid);
  await sleep(120_000, undefined, held).catch(() => {})`,
);

/** Suspends `holder` before its command starts, and resumes it and its guard after `takeOver`. Returns their standard error. */
export async function outputAfterSuspension(
  holder: ChildProcess,
  guard: number,
  takeOver: () => Promise<unknown>,
): Promise<string> {
  let output = "";
  holder.stderr?.on("data", (text) => (output += text));
  // Longer than the default `--grace`, after which the holder may allow the command to start.
  await sleep(500);
  holder.kill("SIGSTOP");
  await takeOver();
  process.kill(guard, "SIGCONT");
  // The guard has loaded once it has a child, which is its signal witness. If it has exited, it remains as a zombie.
  while (readFileSync(`/proc/${guard}/stat`, "utf8").split(" ")[2] !== "Z" && treeOf(guard, 1).length < 2)
    await sleep(20);
  await sleep(500);
  holder.kill("SIGCONT");
  while (existsSync(`/proc/${guard}`)) await sleep(20);
  return output;
}

/** Prints its process id, and goes on whatever signal it gets. */
export const STUBBORN = ["sh", "-c", "trap '' TERM INT QUIT; echo $$; while :; do sleep 0.1; done"];

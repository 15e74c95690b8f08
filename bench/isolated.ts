/** Runs a whole benchmark in a network namespace that has only loopback, so that both sides have the same network and the same Node. */
import { once } from "node:events";
import { networkInterfaces } from "node:os";
import { Namespaces } from "../test/system/namespaces/namespaces.ts";
import { MissingPeer } from "./harness.ts";

const MARK = "MOSAIK_BENCH_ISOLATED";

/** True in the process that `runIsolated` has started. */
export function isIsolated(): boolean {
  const addresses = Object.values(networkInterfaces()).flat();
  return process.env[MARK] !== undefined && addresses.every((address) => address?.internal);
}

/**
 * Runs this program again in a new namespace.
 *
 * @param prepare - downloads what the program needs, and returns the path of the Node program that runs it
 * @returns its exit code
 * @throws MissingPeer
 */
export async function runIsolated(prepare: () => string): Promise<number> {
  const namespaces = new Namespaces();
  try {
    const host = await namespaces.host().catch(({ message }: Error) => {
      throw new MissingPeer(
        `this peer runs only in a network namespace, which needs Linux, unshare and ip: ${message}`,
      );
    });
    const args = [...process.execArgv, ...process.argv.slice(1)];
    const env = { ...process.env, [MARK]: "1" };
    const child = host.spawn(prepare(), args, { cwd: process.cwd(), env, stdio: "inherit" });
    // If this process ended first, the kernel would kill the child before it could stop its servers.
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill(signal));
    const [code] = await once(child, "exit");
    return code ?? 3;
  } finally {
    await namespaces.close();
  }
}

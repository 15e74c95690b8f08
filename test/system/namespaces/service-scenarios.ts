// What a real kernel shows about a server that blocks, and about a host that vanishes.
import { deepEqual } from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { linesOf } from "../../support/children.ts";
import type { Namespaces } from "./namespaces.ts";

const NODE = "test/system/namespaces/service-node.ts";

export async function callsOutlastBlocksButNotHosts(world: Namespaces, log: (step: string) => void): Promise<void> {
  const lan = await world.lan("10.0.1");
  /** Makes a call without a deadline, and returns its reply or error code. */
  const call = async (name: string, blockMs: number, hostGoneAfterMs?: number): Promise<string> => {
    const [server, caller] = [await world.host(lan), await world.host(lan)];
    const signal = AbortSignal.timeout(120_000);
    const started = once(linesOf(server.spawnProgram(NODE, ["serve", server.address])), "line", { signal });
    const calling = caller.spawnProgram(NODE, ["call", caller.address, server.address, `${blockMs}`]);
    const ended = once(linesOf(calling), "line", { signal });
    await started;
    if (hostGoneAfterMs !== undefined) {
      await sleep(hostGoneAfterMs);
      server.ip("link set eth0 down");
      log(`${name}: the host is gone`);
    }
    const [result] = await ended;
    log(`${name}: ${result}`);
    return result;
  };
  const results = await Promise.all([
    call("a block of 40 s", 40_000),
    call("before the probe", 600_000, 0),
    call("during the probe", 600_000, 15_000),
  ]);
  deepEqual(results, ["done", "no-reply", "no-reply"]);
}

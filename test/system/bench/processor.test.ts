import { deepEqual, equal, match, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { acrossStarts, type Case, type Meter, measure, table } from "../../../bench/harness.ts";
import type { Host } from "../../../bench/hosts.ts";
import { meterOf, processorUsOf } from "../../../bench/processor.ts";

/** A client and a server process that each spend `operationUs` on an operation. A sample has 10 operations. */
function side(operationUs: number, p99Us: number, servers: readonly { pid: number }[] = []) {
  let operations = 7;
  const process = (usage: () => object) => ({
    host: { usage: async () => ({ processorUs: 1_000 + operations * operationUs, ...usage() }) } as unknown as Host,
  });
  const [client, server] = [process(() => ({ operations, p99Us })), process(() => ({ operations: 0 }))];
  return {
    meter: meterOf([server, client, client], servers),
    sample: async (): Promise<number> => {
      operations += 10;
      return 300;
    },
  };
}

function rowOf(ours: ReturnType<typeof side>, peer: { meter?: Meter; sample(): Promise<number> }) {
  const what: Case = {
    bench: "streams",
    case: "latency",
    metric: "values",
    unit: "1/s",
    better: "higher",
    peerName: "other",
    layout: "processes",
    target: undefined,
    meters: { ours: ours.meter, peer: peer.meter },
    ours: ours.sample,
    peer: peer.sample,
  };
  return measure(what, 3);
}

describe("p99 latency and CPU time in a benchmark", () => {
  it("are reported next to the rate, with each process of a side counted once", async () => {
    const row = await rowOf(side(20, 500), side(30, 700));
    deepEqual([row.ours, row.oursCpuUs, row.peerCpuUs, row.oursP99Us, row.peerP99Us], [300, 40, 60, 500, 700]);
    match(table([row]), / 500 \/ 700 +40 \/ 60 /);
    equal(acrossStarts([row, { ...row, oursCpuUs: 50 }, { ...row, oursCpuUs: 90 }]).oursCpuUs, 50);
  });

  it("omit the CPU time of a side if that of one of its servers is unknown", async () => {
    const row = await rowOf(side(20, 500), side(30, 700, [{ pid: -1 }]));
    deepEqual([row.oursCpuUs, "peerCpuUs" in row, row.peerP99Us], [40, false, 700]);
    match(table([row]), / 40 \/ - /);
  });

  it("read the same CPU time from outside a process as the process reads itself", () => {
    const { user, system } = process.cpuUsage();
    const us = processorUsOf(process);
    // Threads that have exited are missing from /proc.
    if (process.platform === "linux") ok(us !== undefined && us > (user + system) / 10 && us < (user + system) * 10);
    else equal(us, undefined);
  });

  it("find the p99 to within 1%, and start again after each reading", async () => {
    // The measured processes run plain JavaScript, which has no type declarations.
    const { countLatency, takeP99Us } = await import(new URL("../../../bench/nodes/measure.mjs", import.meta.url).href);
    for (let ms = 1_000; ms > 0; ms--) countLatency(ms / 10);
    ok(Math.abs((takeP99Us() ?? 0) / 99_000 - 1) < 0.01);
    equal(takeP99Us(), undefined);
    countLatency(0.25);
    equal(takeP99Us(), 250);
  });
});

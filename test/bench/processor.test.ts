import { deepEqual } from "node:assert/strict";
import { describe, it } from "node:test";
import type { Case, Row } from "../../bench/harness.ts";
import type { Usage } from "../../bench/hosts.ts";
import { measured } from "../../bench/processor.ts";

/** Processes whose operations take so long on a processor. `sample`: 10 operations. */
function side(operationUs: number) {
  let operations = 7;
  return {
    usage: async (): Promise<Usage> => ({ operations, processorUs: 1_000 + operations * operationUs }),
    sample: async (): Promise<number> => {
      operations += 10;
      return 300;
    },
  };
}

describe("processor time of a bench's sides", () => {
  const [ours, peer] = [side(20), side(30)];
  const what: Case = {
    bench: "streams",
    case: "latency",
    metric: "values",
    unit: "1/s",
    better: "higher",
    peerName: "other",
    layout: "processes",
    target: undefined,
    ours: ours.sample,
    peer: peer.sample,
  };
  const rowsBeside = async (otherBuild: { hosts: typeof peer } | undefined): Promise<Partial<Row>[]> => {
    const rows: Partial<Row>[] = [];
    for await (const { metric, unit, ours: own, peer: theirs, ratio } of measured(
      what,
      { repeats: 3, otherBuild },
      ours,
    ))
      rows.push({ metric, unit, ours: own, peer: theirs, ratio });
    return rows;
  };

  it("gets a separate row when compared with another build, where less is better", async () => {
    deepEqual(await rowsBeside({ hosts: peer }), [
      { metric: "values", unit: "1/s", ours: 300, peer: 300, ratio: 1 },
      { metric: "values: processor time", unit: "us", ours: 20, peer: 30, ratio: 1.5 },
    ]);
  });

  it("is left out beside any other peer", async () => {
    deepEqual(await rowsBeside(undefined), [{ metric: "values", unit: "1/s", ours: 300, peer: 300, ratio: 1 }]);
  });
});

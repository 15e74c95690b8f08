/**
 * Measures commands at a fixed rate while three members on disk each take a snapshot of a large state machine. The baseline is a collection with the same
 * records. Each side has one sample, because a member rests for a long time after a large snapshot. Use `--starts` for more.
 *
 * A case is a size and a variant, such as `100mb-class-concurrent`. All cases of a size share one measurement of the collection.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, makeCluster, rolesOf } from "./cluster.ts";
import { isChosen, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { watchSnapshots } from "./steady.ts";

const MEMBERS = 3;
const PER_SECOND = 500;
const RECORDS = { "10mb": 100_000, "100mb": 1_000_000 } as const;
/** The records that one call to a member adds, and all records of a quick run. */
const FILL_STEP = 10_000;
/** The goals are for the slowest command. */
const VARIANTS = [
  { suffix: "", goal: 0.2, options: {} },
  { suffix: "-concurrent", goal: 0.5, options: { concurrentSnapshots: true } },
  { suffix: "-class", goal: undefined, options: { isClass: true } },
  { suffix: "-class-concurrent", goal: 0.5, options: { isClass: true, concurrentSnapshots: true } },
] as const;
const METRICS = [
  { figure: "max", metric: "slowest command", unit: "ms" },
  { figure: "p50", metric: "median command", unit: "ms" },
  { figure: "memory", metric: "peak memory of a member", unit: "MiB" },
] as const;

type Figures = Readonly<Record<(typeof METRICS)[number]["figure"], number>>;

export async function* machineSize(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  for (const [size, count] of Object.entries(RECORDS)) {
    const records = plan.isQuick ? FILL_STEP : count;
    let peer: Figures | undefined;
    for (const { suffix, goal, options } of VARIANTS) {
      if (!isChosen(plan, size + suffix)) continue;
      peer ??= await measureSide(hosts, "InCollection", records);
      const ours = await measureSide(hosts, "InMachine", records, options);
      const common = { bench: "machine-size", case: size + suffix, peerName: "a collection", target: undefined };
      for (const { figure, ...metric } of METRICS) {
        const what = { ...common, ...metric, goal: figure === "max" ? goal : undefined };
        yield rowOf({ ...what, better: "lower", layout: "processes" }, [ours[figure]], [peer[figure]]);
      }
    }
  }
}

async function measureSide(hosts: Hosts, part: string, records: number, options: object = {}): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  try {
    const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), (number) => ({
      module: "customers",
      part,
      options: { ...options, dataDir: join(folder, `member-${number}`) },
    }));
    return await writeThroughSnapshot(cluster, records);
  } finally {
    await hosts.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws WrongResult if a call fails, or a member lacks records */
async function writeThroughSnapshot(cluster: Cluster, records: number): Promise<Figures> {
  const fromAll = (method: string): Promise<number[]> =>
    Promise.all(cluster.members.map((member) => member.call<number>(method)));
  const writer = (await rolesOf(cluster)).followers[0] as Part;
  for (let count = FILL_STEP; count <= records; count += FILL_STEP) await writer.call("prepareSteady", count);
  const sizes = await fromAll("size");
  if (sizes.some((size) => size !== records))
    throw new WrongResult(`the members have ${sizes.join(", ")} of ${records} records`);
  const hasSaved = await watchSnapshots(cluster.members);
  await writer.call("startSteady", PER_SECOND);
  while (!(await hasSaved())) await sleep(500);
  const times = await writer.call<Omit<Figures, "memory">>("stopSteady").catch((cause: unknown) => {
    throw new WrongResult(`a call failed with ${records} records`, { cause });
  });
  return { ...times, memory: Math.max(...(await fromAll("peakMemoryMiB"))) };
}

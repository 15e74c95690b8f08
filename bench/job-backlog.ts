/** Measures what a backlog of a million jobs costs: the time to take a job, memory, and holds of the event loop. */
import { measure, type Plan, type Row, rowOf, warmUpMs } from "./harness.ts";
import type { Hosts } from "./hosts.ts";
import { type JobSide, startJobGroup } from "./job-sides.ts";

const FEW = 1_000;
const MANY = 1_000_000;
const MAX_BYTES = 2 ** 30;
const FILL_STEP = 50_000;
/** A round adds so many jobs and then takes as many, so the backlog stays within half of this number of its nominal size. */
const ROUND = 1_000;
const CONCURRENCY = 100;
const MAX_SLOWDOWN = 2;
const MAX_HEAP_SHARE = 1.5;
const MAX_HOLD_MS = 50;
const MiB = 2 ** 20;
const COMMON = { bench: "jobs", case: "backlog", better: "lower", layout: "processes" } as const;

type MemberMemory = Readonly<Record<"heap" | "buffers" | "resident" | "peak" | "counted", number>>;

export async function* backlog(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const many = plan.isQuick ? MANY / 20 : MANY;
  const rounds = plan.isQuick ? 2 : 20;
  const jobs = `${many.toLocaleString("en-US")} jobs`;
  // Separate groups, so that the small backlog does not pay for collecting the large one's heap.
  const large = await startJobGroup(hosts, "memory", MAX_BYTES);
  const small = await startJobGroup(hosts, "memory", MAX_BYTES);
  try {
    // The first job loads code, which has nothing to do with the backlog.
    await takeUs(large, 1);
    const empty = await memoryOf(large);
    yield await longestHold(large, `${jobs} added`, async () => {
      for (let left = many - ROUND / 2; left > 0; left -= FILL_STEP) await large.fill(Math.min(left, FILL_STEP));
    });
    yield* memoryRows(jobs, empty, await memoryOf(large));
    await small.fill(FEW - ROUND / 2);
    for (const endMs = performance.now() + warmUpMs(plan); performance.now() < endMs; ) {
      for (const side of [large, small]) await takeUs(side, 1);
    }
    const what = {
      ...COMMON,
      metric: `take one of ${jobs}, concurrency ${CONCURRENCY}`,
      unit: "us",
      peerName: `a backlog of ${FEW.toLocaleString("en-US")} jobs`,
      target: { ratio: 1 / MAX_SLOWDOWN },
      meters: { ours: large.meter, peer: small.meter },
      ours: () => takeUs(large, rounds),
      peer: () => takeUs(small, rounds),
    };
    yield await measure(what, plan.repeats);
    yield await longestHold(large, `working on ${jobs}`, () => takeUs(large, rounds));
  } finally {
    for (const side of [large, small]) await side.processes.close();
    await hosts.stop();
  }
}

/** The mean time per job of a worker, in microseconds. Refilling is not timed. */
async function takeUs(side: JobSide, rounds: number): Promise<number> {
  let sumUs = 0;
  for (let round = 0; round < rounds; round++) {
    await side.fill(ROUND);
    sumUs += 1e6 / (await side.timed(() => side.work(ROUND, CONCURRENCY, CONCURRENCY))).perSecond;
  }
  await side.check();
  return sumUs / rounds;
}

async function longestHold(side: JobSide, phase: string, step: () => Promise<unknown>): Promise<Row> {
  const { replicas } = side.processes;
  for (const member of replicas) await member.call("watchHolds");
  await step();
  const holds = await Promise.all(replicas.map((member) => member.call<number>("longestHoldMs")));
  const what = { ...COMMON, metric: `longest hold, ${phase}`, unit: "ms of CPU", target: { ratio: 1 } };
  return rowOf({ ...what, peerName: `the limit of ${MAX_HOLD_MS} ms` }, [Math.max(...holds)], [MAX_HOLD_MS]);
}

function memoryOf({ processes }: JobSide): Promise<MemberMemory[]> {
  return Promise.all(processes.replicas.map((member) => member.call<MemberMemory>("memory")));
}

/** Each row shows the member that uses the most. */
function memoryRows(jobs: string, empty: readonly MemberMemory[], full: readonly MemberMemory[]): Row[] {
  const mostMiB = (bytesOf: (after: MemberMemory, before: MemberMemory) => number): number =>
    Math.max(...full.map((after, member) => bytesOf(after, empty[member] as MemberMemory))) / MiB;
  const counted = mostMiB((after, before) => after.counted - before.counted);
  const row = (metric: string, ours: number, ratio?: number): Row => {
    const what = { ...COMMON, metric: `${metric}, ${jobs}`, unit: "MiB", peerName: "the counted bytes" };
    return rowOf({ ...what, target: ratio === undefined ? undefined : { ratio } }, [ours], [counted]);
  };
  const heap = mostMiB((after, before) => after.heap - before.heap);
  const withBuffers = mostMiB((after, before) => after.heap + after.buffers - before.heap - before.buffers);
  const [resident, peak] = [mostMiB((after) => after.resident), mostMiB((after) => after.peak)];
  return [
    row("heap", heap, 1 / MAX_HEAP_SHARE),
    row("heap and buffers", withBuffers),
    row("resident memory", resident),
    row("peak resident memory", peak),
  ];
}

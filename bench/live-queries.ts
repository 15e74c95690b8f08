/** Measures commands at a fixed rate on a follower that serves 1,000 live queries, next to no readers and to as many `watch` loops. */
import { closeCluster, makeCluster, rolesOf } from "./cluster.ts";
import { isChosen, type Plan, type Row, rowOf, WrongResult, warmUpMs } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";

export const NO_READERS = "no-readers";
export const WATCH = "watch";

const READERS = 1_000;
const PER_SECOND = 2_000;
/** The number of distinct queries in each case. The commands change all of their results. */
const CASES = { "one-query": 1, "distinct-queries": READERS } as const;
const SIDES = {
  ours: { readers: READERS, method: "subscribe" },
  [NO_READERS]: { readers: 0, method: "subscribe" },
  [WATCH]: { readers: READERS, method: "watch" },
} as const;
const METRICS = [
  { metric: "rate", unit: "commands/s", better: "higher", target: { ours: 0.98 * PER_SECOND } },
  { metric: "p99", unit: "ms", better: "lower", target: undefined },
] as const;

type Side = keyof typeof SIDES;
type Sample = Readonly<Record<"rate" | "p99" | "stale", number>>;

export async function* liveQueries(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const cases = Object.entries(CASES).filter(([name]) => isChosen(plan, name));
  if (!plan.layouts.includes("processes") || cases.length === 0) return;
  const peers = ([NO_READERS, WATCH] as const).filter((peer) => plan.peers?.includes(peer) ?? true);
  const cluster = await makeCluster(hosts.places(3, "processes"), () => ({
    module: "live-queries",
    part: "LiveMember",
  }));
  const [member] = (await rolesOf(cluster)).followers as [Part];
  for (const [name, shows] of cases) {
    await sample(member, "ours", shows, warmUpMs(plan));
    const samples: Record<Side, Sample[]> = { ours: [], [NO_READERS]: [], [WATCH]: [] };
    for (let repeat = 0; repeat < plan.repeats; repeat++)
      for (const side of ["ours", ...peers] as const)
        samples[side].push(await sample(member, side, shows, plan.isQuick ? 200 : 3_000));
    for (const peerName of peers) {
      for (const what of METRICS) {
        const figuresOf = (side: Side): number[] => samples[side].map((one) => one[what.metric]);
        const row = { ...what, bench: "live-queries", case: name, layout: "processes", peerName } as const;
        yield rowOf(row, figuresOf("ours"), figuresOf(peerName));
      }
    }
  }
  await closeCluster(cluster);
}

async function sample(member: Part, side: Side, shows: number, durationMs: number): Promise<Sample> {
  const result = await member.call<Sample>("run", { ...SIDES[side], shows, perSecond: PER_SECOND, durationMs });
  if (result.stale > 0) throw new WrongResult(`${result.stale} readers of \`${side}\` did not get the last result`);
  return result;
}

/** Measures the CPU time of `import "mosaik"` and of creating the first network, in otherwise idle processes. */
import { type Case, isChosen, measure, type Plan, type Row } from "./harness.ts";
import type { Hosts } from "./hosts.ts";

const TARGET = "the target";
const TARGET_MS = 60;
/** Our side should need a quarter of the other build's time. */
const TARGET_RATIO = 4;

export async function* importing(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const { otherBuild } = plan;
  if (!plan.layouts.includes("processes")) return;
  const timesOf = async (from: Hosts): Promise<(call: string) => Promise<number>> => {
    const importer = await from.start().make("import", "Importer");
    return (call) => importer.call<number>(call);
  };
  const ours = await timesOf(hosts);
  const theirs = otherBuild && (await timesOf(otherBuild.hosts));
  const common = { bench: "import", metric: "processor", unit: "ms", better: "lower", layout: "processes" } as const;
  const cases: Case[] = [
    {
      ...common,
      case: "import",
      peerName: otherBuild?.name ?? TARGET,
      target: theirs === undefined ? { ours: TARGET_MS } : { ratio: TARGET_RATIO },
      ours: () => ours("importMs"),
      peer: async () => theirs?.("importMs") ?? TARGET_MS,
    },
  ];
  if (otherBuild !== undefined && theirs !== undefined) {
    cases.push({
      ...common,
      case: "create",
      peerName: otherBuild.name,
      target: undefined,
      ours: () => ours("createMs"),
      peer: () => theirs("createMs"),
    });
  }
  for (const what of cases) {
    if (!isChosen(plan, what.case)) continue;
    // The first run reads the files from the disk.
    await what.ours();
    await what.peer();
    yield await measure(what, plan.repeats);
  }
}

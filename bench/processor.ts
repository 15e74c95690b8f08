/** Reports the CPU time of both sides when comparing two builds. Other load on the host barely affects it. */
import { type Case, measure, type Row, rowOf } from "./harness.ts";
import type { Hosts } from "./hosts.ts";

type Watched = Pick<Hosts, "usage">;

interface Sides {
  readonly repeats: number;
  readonly otherBuild: { readonly hosts: Watched } | undefined;
}

/**
 * Measures one row for the case. Against another build there is a second row, with the processor time of one operation in all processes of each side.
 */
export async function* measured(what: Case, { repeats, otherBuild }: Sides, hosts: Watched): AsyncGenerator<Row> {
  if (otherBuild === undefined) {
    yield await measure(what, repeats);
    return;
  }
  const ours: number[] = [];
  const peer: number[] = [];
  const watched: Case = {
    ...what,
    ours: () => watch(hosts, what.ours, ours),
    peer: () => watch(otherBuild.hosts, what.peer, peer),
  };
  yield await measure(watched, repeats);
  const metric = `${what.metric}: processor time`;
  yield rowOf({ ...what, metric, unit: "us", better: "lower", target: undefined }, ours, peer);
}

/** @param costs - gets the microseconds of processor time for each operation of this sample */
async function watch(hosts: Watched, sample: () => Promise<number>, costs: number[]): Promise<number> {
  const before = await hosts.usage();
  const figure = await sample();
  const after = await hosts.usage();
  costs.push((after.processorUs - before.processorUs) / (after.operations - before.operations));
  return figure;
}

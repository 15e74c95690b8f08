import type { StreamLinkSummary, StreamSummary } from "../../../inspection/index.ts";

/** One consumer of a stream, with all producers that it is linked to. */
export interface Consumption {
  readonly stream: string;
  /** Distinguishes nodes with the same name. Undefined if no link of the consumer is known. */
  readonly id: string | undefined;
  /** Undefined if the stream has no consumers. */
  readonly name: string | undefined;
  /** Undefined if the stream has some, and none is known to be linked to this consumer. */
  readonly producers: readonly string[] | undefined;
  /** The part of the values that the consumer got in the last half minute. Undefined if there were none. */
  readonly share: number | undefined;
  readonly missed: number;
  readonly queued: number;
}

/** Consumers by how much they miss, in steps of a tenth. A finer order would move the rows with each status. */
export function consumptionsOf(streams: readonly StreamSummary[]): readonly Consumption[] {
  const tenths = ({ share = 1 }: Consumption) => Math.floor(share * 10);
  return streams
    .flatMap((stream) => consumersOf(stream))
    .sort((a, b) => tenths(a) - tenths(b) || compare(a.stream, b.stream) || compare(a.name, b.name));
}

function consumersOf({ name: stream, producers, consumers, links }: StreamSummary): readonly Consumption[] {
  const known = new Map<string, StreamLinkSummary[]>();
  for (const link of links) known.set(link.consumerId, [...(known.get(link.consumerId) ?? []), link]);
  const linked = [...known].map(([id, own]) => ({
    ...{ stream, id, name: own[0]?.consumer, producers: [...new Set(own.map(({ producer }) => producer))].sort() },
    ...{ share: shareOf(own), missed: sumOf(own, "missed"), queued: sumOf(own, "queued") },
  }));
  const names = new Set(linked.map(({ name }) => name));
  const others = consumers.filter((name) => !names.has(name));
  const unlinked = { stream, id: undefined, share: undefined, missed: 0, queued: 0 };
  if (consumers.length === 0) return [{ ...unlinked, name: undefined, producers }];
  const none = producers.length === 0 ? producers : undefined;
  return [...linked, ...others.map((name) => ({ ...unlinked, name, producers: none }))];
}

function compare(a = "", b = ""): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Weights links by their total traffic, because the status has no rates. */
function shareOf(links: readonly StreamLinkSummary[]): number | undefined {
  let all = 0;
  let got = 0;
  for (const { share, sent, missed } of links) {
    if (share === null) continue;
    all += sent + missed;
    got += share * (sent + missed);
  }
  return all === 0 ? undefined : got / all;
}

function sumOf(links: readonly StreamLinkSummary[], field: "missed" | "queued"): number {
  return links.reduce((sum, link) => sum + link[field], 0);
}

import type { NodeReport, StreamPeerReport, StreamReport } from "./node-report-schema.ts";

export interface StreamSummary {
  readonly name: string;
  /** Names of the nodes that produce it, and of those that consume it. */
  readonly producers: readonly string[];
  readonly consumers: readonly string[];
  /**
   * Values sent, once for each consumer, and values that consumers missed. Only a consumer knows of those that it could
   * not read.
   */
  readonly sent: number;
  readonly missed: number;
  /** The slowest ones first, at most 256. There may be more. */
  readonly links: readonly StreamLinkSummary[];
}

/** What one node consumes of another one's values. */
export interface StreamLinkSummary extends Pick<StreamPeerReport, "missed" | "queued"> {
  readonly producer: string;
  readonly consumer: string;
  /** Nodes on the same host share its name by default. */
  readonly consumerId: string;
  readonly sent: number;
  /** The part of the values that the consumer got, over the last half minute, from 0 to 1. Null if there were none. */
  readonly share: number | null;
}

const LINKS_MAX = 256;

/** One node's report on a stream. */
interface NodeStreamReport {
  readonly by: string;
  readonly stream: StreamReport;
}

/** Merges the stream reports of all nodes. */
export function summarizeStreams(
  reports: readonly NodeReport[],
  nameOf: (id: string) => string,
): readonly StreamSummary[] {
  const streams = new Map<string, { readonly producers: NodeStreamReport[]; readonly consumers: NodeStreamReport[] }>();
  for (const { id: by, streams: reported = [] } of reports) {
    for (const stream of reported) {
      const known = streams.get(stream.name) ?? { producers: [], consumers: [] };
      streams.set(stream.name, known);
      known[stream.role === "producer" ? "producers" : "consumers"].push({ by, stream });
    }
  }
  return [...streams]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { producers, consumers }]) => {
      const links = linksOf(producers, consumers);
      const namesOf = (ids: readonly string[]): readonly string[] => [...new Set(ids)].map(nameOf).sort();
      const sum = (ends: readonly NodeStreamReport[], field: "values" | "missed"): number =>
        ends.reduce((all, { stream }) => all + stream[field], 0);
      return {
        name,
        producers: namesOf([...producers.map(({ by }) => by), ...links.map(({ producer }) => producer)]),
        consumers: namesOf([...consumers.map(({ by }) => by), ...links.map(({ consumer }) => consumer)]),
        sent: sum(producers, "values"),
        missed: Math.max(sum(producers, "missed"), sum(consumers, "missed")),
        links: links
          .sort((a, b) => (a.share ?? 1) - (b.share ?? 1) || b.queued - a.queued)
          .slice(0, LINKS_MAX)
          .map((link) => ({ ...link, producer: nameOf(link.producer), consumer: nameOf(link.consumer) })),
      };
    });
}

/**
 * The links, with the ids of both ends. Only producers know the queue length, so a consumer's report can only raise
 * their `missed`.
 */
function linksOf(producers: readonly NodeStreamReport[], consumers: readonly NodeStreamReport[]): StreamLinkSummary[] {
  const links = new Map<string, StreamLinkSummary>();
  const add = (producer: string, consumer: string, { values, missed, queued, share }: StreamPeerReport): void => {
    const key = `${producer} ${consumer}`;
    const known = links.get(key);
    if (known !== undefined) links.set(key, { ...known, missed: Math.max(known.missed, missed) });
    else
      links.set(key, { producer, consumer, consumerId: consumer, sent: values, missed, queued, share: share ?? null });
  };
  for (const { by, stream } of producers) for (const peer of stream.peers) add(by, peer.id, peer);
  for (const { by, stream } of consumers) for (const peer of stream.peers) add(peer.id, by, peer);
  return [...links.values()];
}

import type { PeerId } from "../../identity/index.ts";
import type { StreamPeerReport, StreamReport } from "../node-report-schema.ts";

/** The streams of a node, as `StreamRegistry` has them. */
export interface ReportedStreams {
  readonly channelsOfEach: readonly {
    readonly name: string;
    readonly role: "producer" | "consumer";
    readonly channels: readonly (Counts & { readonly peer: { readonly id: PeerId }; readonly queued: number })[];
  }[];
  readonly statsOfEach: ReadonlyMap<string, Readonly<Record<"itemsSent" | "itemsDropped" | "itemsReceived", number>>>;
}

/** Values that went over a link, and values that its consumer missed. */
interface Counts {
  readonly items: number;
  readonly missed: number;
}

interface Stream {
  readonly name: string;
  readonly role: "producer" | "consumer";
  /** Totals per peer, because a node may have several consumers of one stream. */
  readonly peers: Map<PeerId, { items: number; missed: number; queued: number }>;
}

/** A share covers this many samples, one per `LIMITS.historyIntervalMs`: half a minute. */
const NOTES_MAX = 6;
/** Peers of all streams that one note remembers. */
const RECORDED_PEERS_MAX = 4_096;
const STREAMS_MAX = 64;
const PEERS_MAX = 32;
const NONE: Counts = { items: 0, missed: 0 };

/**
 * Tracks how many values each consumer received in the last half minute, so that a report shows which one is slow now.
 */
export class RecentStreamCounts {
  /** Counts by stream and peer, the oldest note first. */
  readonly #notes: ReadonlyMap<string, Counts>[] = [];

  /** Called every `LIMITS.historyIntervalMs`. */
  record(streams: ReportedStreams): void {
    const counts = new Map<string, Counts>();
    for (const stream of joined(streams)) {
      for (const [id, { items, missed }] of stream.peers) {
        if (counts.size < RECORDED_PEERS_MAX) counts.set(keyOf(stream, id), { items, missed });
      }
    }
    this.#notes.push(counts);
    if (this.#notes.length > NOTES_MAX) this.#notes.shift();
  }

  /** The streams of this moment, for a report. */
  report(streams: ReportedStreams): { readonly streams: readonly StreamReport[]; readonly streamCount: number } {
    const all = joined(streams);
    const stats = streams.statsOfEach;
    const listed = all.slice(0, STREAMS_MAX).map((stream): StreamReport => {
      const { name, role, peers } = stream;
      const reported = [...peers].map(([id, { items: values, missed, queued }]): StreamPeerReport => {
        return {
          id,
          values,
          missed,
          queued,
          share: this.#recentDeliveryRatio(keyOf(stream, id), { items: values, missed }),
        };
      });
      const { itemsSent, itemsDropped, itemsReceived } = stats.get(name) ?? NO_STATS;
      const isProducer = role === "producer";
      return {
        name,
        role,
        values: isProducer ? itemsSent : itemsReceived,
        missed: isProducer ? itemsDropped : reported.reduce((sum, { missed }) => sum + missed, 0),
        peerCount: peers.size,
        peers: reported.sort(slowestFirst).slice(0, PEERS_MAX),
      };
    });
    return { streams: listed, streamCount: all.length };
  }

  #recentDeliveryRatio(key: string, { items, missed }: Counts): number | undefined {
    const recorded = this.#notes[0]?.get(key) ?? NONE;
    // A peer that came back has a new link, which counts from 0 on.
    const before = recorded.items > items || recorded.missed > missed ? NONE : recorded;
    const got = items - before.items;
    const all = got + missed - before.missed;
    return all === 0 ? undefined : got / all;
  }
}

const NO_STATS = { itemsSent: 0, itemsDropped: 0, itemsReceived: 0 };

function joined({ channelsOfEach }: ReportedStreams): readonly Stream[] {
  const streams = new Map<string, Stream>();
  for (const { name, role, channels } of channelsOfEach) {
    const key = `${role} ${name}`;
    const stream = streams.get(key) ?? { name, role, peers: new Map() };
    streams.set(key, stream);
    for (const { peer, items, missed, queued } of channels) {
      const sum = stream.peers.get(peer.id) ?? { items: 0, missed: 0, queued: 0 };
      stream.peers.set(peer.id, sum);
      sum.items += items;
      sum.missed += missed;
      sum.queued += queued;
    }
  }
  return [...streams.values()];
}

function keyOf({ role, name }: Stream, id: PeerId): string {
  return `${id} ${role} ${name}`;
}

function slowestFirst(a: StreamPeerReport, b: StreamPeerReport): number {
  return (a.share ?? 1) - (b.share ?? 1) || b.queued - a.queued;
}

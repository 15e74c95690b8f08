import { doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { UniqueId } from "../identity/index.ts";
import { NetworkMetrics } from "./metrics.ts";

const stats = { consumers: 1, itemsSent: 2, bytesSent: 3, itemsDropped: 4, itemsReceived: 5, itemsInvalid: 6 };

function metricsWith(streams: object): NetworkMetrics {
  const traffic = { sentBytes: 0, receivedBytes: 0 };
  const endpoint = { links: new Set(), secrets: [], traffic, punches: new Map(), counters: { refused: new Map() } };
  const discovery = { directory: { peers: () => [] }, neighbourCount: 0, clockOffsetMs: 0, admission: {} };
  const services = { statsOfEach: new Map() };
  const id = UniqueId.from("shop");
  const node = { network: "shop", networkId: id, name: "ada", peerId: id, endpoint, discovery, streams, services };
  return new NetworkMetrics({
    ...node,
    disk: undefined,
    heapUsage: () => undefined,
    problems: () => [],
    ticketEndMs: () => Number.POSITIVE_INFINITY,
  } as never);
}

test("the streams of a node are read once for each text", () => {
  let reads = 0;
  const metrics = metricsWith({
    stats,
    get statsOfEach() {
      reads++;
      return new Map([["prices", stats]]);
    },
  });
  match(metrics.text(), /^mosaik_stream_values_sent_total\{network="shop",stream="prices"\} 2$/m);
  equal(reads, 1);
});

test("calls that wait for locks are counted once for each text, and left out while they are unknown", () => {
  let counts = 0;
  const doors = {
    ...{ name: "doors", lost: 0 },
    get waiting() {
      counts++;
      return 3;
    },
  };
  const metrics = metricsWith({ stats, statsOfEach: new Map() });
  const lockStats = [doors, { name: "gates", lost: 0, waiting: undefined }];
  metrics.addCollections("carts", { bytes: 1, bytesMax: 2 }, { lockStats });
  const text = metrics.text();
  match(text, /^mosaik_lock_waiters\{group="carts",locks="doors",network="shop"\} 3$/m);
  match(text, /^mosaik_leases_lost_total\{group="carts",locks="gates",network="shop"\} 0$/m);
  doesNotMatch(text, /lock_waiters\{.*gates/);
  equal(counts, 1);
});

test("the queues of a hidden group are left out, and queues are read once per scrape", () => {
  let reads = 0;
  const counts = { waiting: 1, delayed: 0, blocked: 0, running: 0, done: 0, failed: 0, cancelled: 0 };
  const mail = {
    name: "mail",
    counts,
    workers: 0,
    isPaused: false,
    oldestWaitingMs: 5,
    attempts: { done: 0, failed: 0 },
    stalledMs: 0,
    oldestRunningMs: 0,
    problems: {
      "failed-jobs": 0,
      "queue-failing": 0,
      "queue-full": 0,
      "queue-stalled": 0,
      "schedule-abandoned": 0,
      "schedule-stopped": 0,
    },
  };
  const metrics = metricsWith({ stats, statsOfEach: new Map() });
  metrics.addCollections("carts", { bytes: 1, bytesMax: 2 }, { lockStats: [] }, () => {
    reads++;
    return [mail];
  });
  equal(reads, 0);
  match(metrics.text(), /queue="mail"/);
  equal(reads, 1);
  doesNotMatch(
    metrics.text(() => "3fa9c01b2e"),
    /mail/,
  );
});

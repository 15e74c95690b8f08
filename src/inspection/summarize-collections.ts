import type { CollectionsReport, LockReport, QueueReport } from "./node-report-schema.ts";

/** Statistics of a collection group. */
export interface CollectionsSummary extends Omit<CollectionsReport, "locks" | "gateway"> {
  /**
   * The most wanted locks come first, then those that have been held for longest. There may be more: see `lockCount`.
   */
  readonly locks: readonly LockSummary[];
  /** One for each node that has a gateway. Missing if none has. */
  readonly gateways?: readonly (NonNullable<CollectionsReport["gateway"]> & { readonly node: string })[];
}

/** A reported lock, with `sinceMs` converted to the local clock. */
export interface LockSummary extends Omit<LockReport, "holder"> {
  /** The name of the node that holds it. Of several holders the first one. */
  readonly holder: string;
}

/** One member's report. */
interface MemberView {
  readonly id: string;
  readonly collections: CollectionsReport | undefined;
  /** How far this host's clock is ahead of the member's. */
  readonly aheadMs: number;
}

/**
 * Uses one member's statistics. A restarted member has less history, so each lock gets the earliest time that any
 * member reports.
 *
 * @param views - the most credible one first
 */
export function summarizeCollections(
  views: readonly MemberView[],
  nameOf: (id: string) => string,
): CollectionsSummary | null {
  const collections = views.find((view) => view.collections !== undefined)?.collections;
  if (collections === undefined) return null;
  const times = new Map<string, number>();
  for (const view of views) {
    for (const lock of view.collections?.locks ?? []) {
      const sinceMs = lock.sinceMs + view.aheadMs;
      times.set(keyOf(lock), Math.min(sinceMs, times.get(keyOf(lock)) ?? sinceMs));
    }
  }
  const { listed, locks, queues, queueCount, gateway, sessions, ...numbers } = collections;
  return {
    ...numbers,
    ...summarizeGateways(views, nameOf),
    listed: [...listed].sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...(queues && { queueCount, queues: withStalls(queues, views, nameOf).sort((a, b) => (a.name < b.name ? -1 : 1)) }),
    locks: locks.map((lock) => ({ ...lock, holder: nameOf(lock.holder), sinceMs: times.get(keyOf(lock)) as number })),
  };
}

/** A member that has restarted does not know of a stall, so each queue gets the longest one reported. */
function withStalls(
  queues: readonly QueueReport[],
  views: readonly MemberView[],
  nameOf: (id: string) => string,
): QueueReport[] {
  const stalled = views.flatMap(({ collections }) => collections?.queues ?? []).filter(({ stall }) => stall);
  return queues.map(({ stall: _own, ...queue }) => {
    const stalls = stalled.flatMap(({ name, stall }) => (name === queue.name && stall) || []);
    const [longest] = stalls.sort((a, b) => b.lengthMs - a.lengthMs);
    if (longest === undefined) return queue;
    const { lengthMs, job } = longest;
    return { ...queue, stall: { lengthMs, job: job && { ...job, worker: nameOf(job.worker) } } };
  });
}

function summarizeGateways(views: readonly MemberView[], nameOf: (id: string) => string) {
  // The most credible view is listed twice.
  const reports = [...new Map(views.map(({ id, collections }) => [id, collections]))];
  const gateways = reports.flatMap(([id, report]) =>
    report?.gateway ? [{ node: nameOf(id), ...report.gateway }] : [],
  );
  const sessions = views.find(({ collections }) => collections?.sessions)?.collections?.sessions;
  return sessions && { sessions, gateways: gateways.sort((a, b) => (a.node < b.node ? -1 : 1)) };
}

function keyOf({ collection, token }: LockReport): string {
  return `${token} ${collection}`;
}

import { type Clock, LIMITS } from "../../env/index.ts";
import type { ServiceStats } from "../../services/index.ts";
import type { NodeReport, RecentCallsReport, ServiceReport } from "../node-report-schema.ts";

/** Rates cover this many samples, one per `LIMITS.historyIntervalMs`: half a minute. */
const SAMPLES_MAX = 6;
const SERVICES_MAX = 128;
/** The errors that no server counts. */
const UNANSWERED = ["no-reply", "no-server", "overloaded"];

type Sample = Pick<ServiceStats, "calls" | "callsUnserved" | "handled" | "handledFailed"> & {
  readonly atMs: number;
  readonly buckets: ServiceStats["callDurations"]["buckets"];
};

/** Reports the services of a node, with their rates and durations in the last half minute. */
export class RecentServiceCounts {
  readonly #clock: Clock;
  /** Oldest first. The key is the service's histogram, which is replaced whenever its counters restart. */
  readonly #samples = new WeakMap<object, readonly Sample[]>();
  #recordedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#recordedMs = clock.monotonicMs();
  }

  /** Called every `LIMITS.historyIntervalMs`. */
  record(statsOfEach: ReadonlyMap<string, ServiceStats>): void {
    const atMs = this.#clock.monotonicMs();
    for (const stats of statsOfEach.values()) {
      const { calls, callsUnserved, handled, handledFailed, callDurations } = stats;
      const sample = { atMs, calls, callsUnserved, handled, handledFailed, buckets: callDurations.buckets };
      this.#samples.set(callDurations, [...this.#samplesOf(stats), sample].slice(-SAMPLES_MAX));
    }
    this.#recordedMs = atMs;
  }

  /** Each service once for each role that this node has in it. */
  report(statsOfEach: ReadonlyMap<string, ServiceStats>): Pick<NodeReport, "services" | "serviceCount"> {
    const all: ServiceReport[] = [];
    for (const [name, stats] of statsOfEach) {
      const before = this.#samplesOf(stats)[0] as Sample;
      const seconds = Math.max(this.#clock.monotonicMs() - before.atMs, LIMITS.historyIntervalMs) / 1_000;
      const rateOf = (field: Exclude<keyof Sample, "atMs" | "buckets">): number =>
        (stats[field] - before[field]) / seconds;
      if (stats.servers.length > 0) {
        const { handled: calls, handledFailed: failed, running: inFlight } = stats;
        const recent = { perSecond: rateOf("handled"), failedPerSecond: rateOf("handledFailed"), durations: [] };
        all.push({ name, role: "server", calls, failed, inFlight, queued: 0, recent });
      }
      if (stats.clients.length > 0) {
        const { calls, sent: inFlight, waiting: queued } = stats;
        const failed = UNANSWERED.reduce((total, code) => total + (stats.callErrors.get(code) ?? 0), 0);
        const durations = durationsSince(before, stats);
        const recent = { perSecond: rateOf("calls"), failedPerSecond: rateOf("callsUnserved"), durations };
        all.push({ name, role: "caller", calls, failed, inFlight, queued, recent });
      }
    }
    return { services: all.slice(0, SERVICES_MAX), serviceCount: all.length };
  }

  /** A service without samples has opened since the last one was recorded. */
  #samplesOf({ callDurations }: ServiceStats): readonly Sample[] {
    const atMs = this.#recordedMs;
    return (
      this.#samples.get(callDurations) ?? [
        { atMs, calls: 0, callsUnserved: 0, handled: 0, handledFailed: 0, buckets: [] },
      ]
    );
  }
}

function durationsSince(before: Sample, { callDurations }: ServiceStats): RecentCallsReport["durations"] {
  const { buckets } = callDurations;
  const addedUpTo = (at: number): number => (buckets[at]?.[1] ?? 0) - (before.buckets[at]?.[1] ?? 0);
  return buckets
    .map(([seconds], at) => {
      const fromMs = (buckets[at - 1]?.[0] ?? 0) * 1_000;
      const toMs = Number.isFinite(seconds) ? seconds * 1_000 : fromMs;
      return { fromMs, toMs, count: addedUpTo(at) - addedUpTo(at - 1) };
    })
    .filter(({ count }) => count > 0);
}

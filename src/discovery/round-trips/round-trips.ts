import { type Env, type Logger, Scope, type Timer, withTimeout } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { DialError, type Endpoint, LinkRefused } from "../../transport/index.ts";
import type { DirectoryChange, PeerEntry } from "../catalog/index.ts";
import { describeFailure } from "../dialling/index.ts";
import { describePeer } from "../options/index.ts";
import { isNewRoundTrip, ProbePlan } from "./probe-plan.ts";
import { measureLink, PROBE_PROTOCOL, ProbeEnded, ProbeServer } from "./probes.ts";

/** The time limit for the dial and the pings of one probe. */
const PROBE_TIMEOUT_MS = 10_000;
/**
 * A peer is too far after this many measurements in a row above the node's limit, `CONFIRM_MS` apart. So a spike of
 * under 10 s has no effect.
 */
const SLOW_PROBES = 3;
const CONFIRM_MS = 5_000;

export interface RoundTripsInit {
  readonly env: Env;
  readonly logger: Logger;
  /** Must not be listening yet, because `RoundTrips` registers a protocol. */
  readonly endpoint: Endpoint;
  /** The entries of all other peers. */
  readonly entries: () => readonly PeerEntry[];
  readonly entryOf: (id: PeerId) => PeerEntry | undefined;
  /** Called when the round trip to a peer is known or has changed, and when `isTooFar` has changed. */
  readonly onMeasured: (entry: PeerEntry) => void;
  /** Called with an error that indicates a bug in mosaik. */
  readonly onFailure: (cause: unknown) => void;
}

/** The state of the measurements, as `inspect` shows it. */
export interface RoundTripReport {
  /** Callers of `measure` that need round trips now. */
  readonly needs: number;
  /** Peers that are measured. */
  readonly measured: number;
  /** Probes in flight. */
  readonly underWay: number;
  /** Probes since the start, and how many of them failed. */
  readonly probes: number;
  readonly failures: number;
  /** Open links on which other nodes probe this one, and the pings that it has answered. */
  readonly answering: number;
  readonly answered: number;
}

/** One call of `measure` that has not ended. */
interface Need {
  readonly wants: (entry: PeerEntry) => boolean;
}

/**
 * Measures the round trips to other peers, but only while a caller of `measure` or the node's limit needs them. Always
 * answers the probes of other nodes.
 *
 * With the node's limit, a peer is too far after three measurements above it, 5 seconds apart, and one result within it
 * brings the peer back. A peer is measured about every 30 seconds.
 */
export class RoundTrips {
  readonly #init: RoundTripsInit;
  readonly #scope: Scope;
  readonly #probeServer: ProbeServer;
  readonly #plan: ProbePlan;
  readonly #needs = new Set<Need>();
  /** The round trips that were reported to users. Each is kept until the peer leaves. */
  readonly #reportedMs = new Map<PeerId, number>();
  /** The `maxRttMs` of the whole node. */
  #limitMs = Number.POSITIVE_INFINITY;
  /** For each peer, how many of its latest measurements were above that limit, and the last of them. */
  readonly #slowProbes = new Map<PeerId, { readonly count: number; readonly lastMs: number }>();
  #timer: Timer | undefined;
  #probes = 0;
  #failures = 0;

  constructor(init: RoundTripsInit) {
    this.#init = init;
    this.#scope = new Scope(init.env, init.onFailure);
    this.#plan = new ProbePlan(init.env.random);
    this.#probeServer = new ProbeServer(this.#scope);
    this.#probeServer.offer(init.endpoint);
  }

  /** The round trip to a peer, in ms. Undefined if it was not measured. */
  of(id: PeerId): number | undefined {
    return this.#reportedMs.get(id);
  }

  /** Whether the peer's round trip has stayed above the node's limit. An unmeasured peer is not too far. */
  isTooFar(id: PeerId): boolean {
    return (this.#slowProbes.get(id)?.count ?? 0) >= SLOW_PROBES;
  }

  /**
   * Sets the `maxRttMs` of the whole node, and measures all peers now and for as long as it is finite. An excluded peer
   * stays excluded if its last measurement also exceeds the new limit.
   */
  limit(maxRttMs: number): void {
    if (maxRttMs === this.#limitMs) return;
    this.#limitMs = maxRttMs;
    const far = this.#init.entries().filter(({ id }) => this.isTooFar(id));
    for (const [id, { lastMs }] of this.#slowProbes) {
      if (!this.isTooFar(id) || lastMs <= maxRttMs) this.#slowProbes.delete(id);
    }
    // Dropping a peer discards its schedule, so the review probes it immediately.
    for (const { id } of this.#init.entries()) this.#plan.drop(id);
    this.#updateWantedPeers();
    for (const entry of far) if (!this.isTooFar(entry.id)) this.#init.onMeasured(entry);
  }

  measure(wants: (entry: PeerEntry) => boolean): () => void {
    const need: Need = { wants };
    this.#needs.add(need);
    this.#updateWantedPeers();
    return () => {
      if (this.#needs.delete(need)) this.#updateWantedPeers();
    };
  }

  /** Must be called for each change of the catalog, before other listeners learn of it. */
  onChange({ type, entry }: DirectoryChange): void {
    const { id } = entry;
    if (type !== "left") {
      this.#planProbeIfNeeded(entry);
      this.#startDueProbes();
      return;
    }
    this.#plan.drop(id);
    this.#reportedMs.delete(id);
    this.#slowProbes.delete(id);
  }

  /** Aborts the probes in flight. */
  async close(): Promise<void> {
    this.#needs.clear();
    await this.#scope.close();
  }

  /** The result is plain JSON. */
  inspect(): RoundTripReport {
    return {
      needs: this.#needs.size,
      measured: this.#plan.size,
      underWay: this.#plan.underWay,
      probes: this.#probes,
      failures: this.#failures,
      answering: this.#probeServer.size,
      answered: this.#probeServer.pings,
    };
  }

  get #nowMs(): number {
    return Math.floor(this.#init.env.clock.monotonicMs());
  }

  /** Recomputes which peers need their round trip measured. */
  #updateWantedPeers(): void {
    for (const entry of this.#init.entries()) this.#planProbeIfNeeded(entry);
    this.#startDueProbes();
  }

  #planProbeIfNeeded(entry: PeerEntry): void {
    if (Number.isFinite(this.#limitMs)) return this.#plan.want(entry.id, this.#nowMs);
    for (const { wants } of this.#needs) if (wants(entry)) return this.#plan.want(entry.id, this.#nowMs);
    this.#plan.drop(entry.id);
  }

  /** Starts the probes that are due, and sets the timer for the next ones. */
  #startDueProbes(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#scope.isClosed) return;
    for (let id = this.#plan.take(this.#nowMs); id !== undefined; id = this.#plan.take(this.#nowMs))
      this.#probePeer(id);
    const waitMs = this.#plan.waitMs(this.#nowMs);
    if (waitMs !== undefined) this.#timer = this.#scope.after(waitMs, () => this.#startDueProbes());
  }

  #probePeer(id: PeerId): void {
    this.#probes += 1;
    this.#scope.spawn(async (closing) => {
      const measuredMs = await this.#measureRoundTripMs(id, closing);
      if (measuredMs === undefined) this.#plan.failed(id, this.#nowMs);
      else this.#recordRoundTrip(id, measuredMs);
      this.#startDueProbes();
    });
  }

  async #measureRoundTripMs(id: PeerId, closing: AbortSignal): Promise<number | undefined> {
    const { endpoint, entryOf, env, logger } = this.#init;
    const limit = { timeoutMs: PROBE_TIMEOUT_MS, signal: closing, reason: () => new ProbeEnded("the probe timed out") };
    try {
      return await withTimeout(this.#scope, limit, async (signal) => {
        const target = { id, addresses: entryOf(id)?.addresses ?? [] };
        const link = await endpoint.dial(target, PROBE_PROTOCOL, { signal });
        return await measureLink(link, env.clock, signal);
      });
    } catch (cause) {
      if (!isExpected(cause) && !closing.aborted) throw cause;
      logger.debug({ peer: id, problem: describeFailure(cause) }, "a round trip could not be measured");
      this.#failures += 1;
      return undefined;
    }
  }

  #recordRoundTrip(id: PeerId, measuredMs: number): void {
    const entry = this.#init.entryOf(id);
    const wasTooFar = this.isTooFar(id);
    const isSlow = entry !== undefined && measuredMs > this.#limitMs;
    if (isSlow) this.#slowProbes.set(id, { count: (this.#slowProbes.get(id)?.count ?? 0) + 1, lastMs: measuredMs });
    else this.#slowProbes.delete(id);
    const isTooFar = this.isTooFar(id);
    this.#plan.succeeded(id, this.#nowMs, isSlow && !isTooFar ? CONFIRM_MS : undefined);
    if (entry === undefined) return;
    if (isTooFar !== wasTooFar) this.#logDistanceVerdict(entry, measuredMs);
    else if (!isNewRoundTrip(this.#reportedMs.get(id), measuredMs)) return;
    this.#reportedMs.set(id, measuredMs);
    this.#init.onMeasured(entry);
  }

  #logDistanceVerdict(entry: PeerEntry, rttMs: number): void {
    const { logger } = this.#init;
    const [peer, fields] = [describePeer(entry.id, entry), { rttMs, maxRttMs: this.#limitMs }];
    if (this.isTooFar(entry.id))
      logger.warn(fields, `${peer} exceeds the network's \`maxRttMs\`, so streams and services skip it`);
    else logger.info(fields, `${peer} is within the network's \`maxRttMs\` again`);
  }
}

/** Whether a probe failed because of the peer or the network. All other errors are bugs. */
function isExpected(cause: unknown): boolean {
  return cause instanceof ProbeEnded || cause instanceof DialError || cause instanceof LinkRefused;
}

import type { Env, Timer } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { FRAME_HEADER_BYTES, type Link } from "../wire/index.ts";
import { CarriedStream, type CarriedStreamHost } from "./multiplexer/carried-stream.ts";
import { GROUP_CARRIER } from "./multiplexer/carrier-kinds.ts";
import { SilenceDetector } from "./silence-detector.ts";
import type { Connection } from "./types.ts";

/** An idle node wakes once per second anyway. */
const CHECK_MS = 1_000;
/**
 * The checks without an answer after which the peer gets a trial. On a link that is not paced, a ping can wait behind
 * bulk data, but a peer that receives such data sends a sign of life at least every four seconds.
 */
const CHECKS = { trial: 2, trialBehindBulk: 5, betweenTrials: 2 } as const;
/** What a link of 1 Mbit/s delivers between two checks, and what a socket's buffer holds. */
const BULK_BYTES = { perCheck: 125_000, max: 4 * 1024 * 1024 } as const;
/** How long the old connection may still answer after the trial has succeeded. */
const GRACE_MS = 250;
/** A peer that has answered late may be silent for that long and a few more checks, during the next minute. */
const PATIENCE = { extraChecks: 2, lastsMs: 60_000 } as const;

export interface StallMonitorOptions {
  readonly env: Env;
  /** Whether the link's peer completes a TLS handshake on a new connection. Never rejects. */
  readonly answersTrial: (link: Link) => Promise<boolean>;
  /** See `ProtocolHandler.onStalled`. */
  readonly onStalled: (link: Link, hasAnswered: () => boolean) => void;
}

/** One connection: a link with a dedicated one, or a carrier. */
interface Watched {
  readonly link: Link;
  readonly carrier: CarriedStreamHost | undefined;
  /** The links that depend on it. */
  readonly users: Set<Link>;
  sentBytes: number;
  /** The sent bytes that a slow link would not have delivered yet. */
  bulkBytes: number;
  /** The number of quiet checks before which it gets no further trial. */
  nextTrialChecks: number;
}

/**
 * Finds the direct connections that a firewall has forgotten, long before their keep-alive would.
 *
 * Silence alone looks the same if the peer is frozen, busy or cut off. So a peer that does not answer gets a *trial*: a
 * new connection that closes after the TLS handshake. It carries no hello, so it replaces no link on any version. A
 * process that completes the handshake would also have answered a ping, so a connection that stays silent is *stalled*.
 *
 * - A peer has one trial at a time, however many links it has.
 * - A peer that often answers late gets none, because each takes a place in a busy process's listen backlog.
 * - A failed trial proves nothing, and no link is closed here.
 */
export class StallMonitor {
  readonly #options: StallMonitorOptions;
  /** Counts the checks since this side sent something that nothing has followed. */
  readonly #detector: SilenceDetector<Watched>;
  readonly #watched = new Map<Link, Watched>();
  /** The trials in flight, with the timer of their grace period. */
  readonly #trials = new Map<PeerId, Timer | undefined>();
  readonly #patience = new Map<PeerId, { readonly checks: number; readonly untilMs: number }>();

  constructor(options: StallMonitorOptions) {
    this.#options = options;
    this.#detector = new SilenceDetector(options.env, () => this.#check(), CHECK_MS);
  }

  /** Ignores relayed and punched links, which have their own monitors. */
  add(user: Link, connection: Connection): void {
    const carrier = connection instanceof CarriedStream ? connection.carrier : undefined;
    if (user.relay !== undefined || (carrier !== undefined && carrier.kind !== GROUP_CARRIER)) return;
    const link = carrier?.link ?? user;
    const { sentBytes } = link;
    const watched = this.#watched.get(link) ?? {
      link,
      carrier,
      users: new Set<Link>(),
      sentBytes,
      bulkBytes: 0,
      nextTrialChecks: 0,
    };
    this.#watched.set(link, watched);
    watched.users.add(user);
    void user.closed.then(() => {
      watched.users.delete(user);
      if (watched.users.size === 0) this.#watched.delete(link);
    });
    this.#detector.scheduleCheck();
  }

  close(): void {
    this.#watched.clear();
    this.#detector.cancelCheck();
    for (const timer of this.#trials.values()) timer?.cancel();
    this.#trials.clear();
  }

  #check(): void {
    const nowMs = this.#options.env.clock.monotonicMs();
    for (const [peer, { untilMs }] of this.#patience) if (untilMs <= nowMs) this.#patience.delete(peer);
    const quiet = [...this.#watched.values()].filter((watched) => this.#poll(watched));
    this.#detector.countCheck(quiet);
    const due = quiet.filter((watched) => this.#isTrialDue(watched));
    for (const { link } of due) {
      if (this.#trials.has(link.remoteId)) continue;
      const suspects = due.filter((other) => other.link.remoteId === link.remoteId);
      void this.#runTrial(link, suspects);
    }
    if (this.#watched.size > 0) this.#detector.scheduleCheck();
  }

  /**
   * Pings a connection that has just become quiet, because not every frame has an answer.
   *
   * @returns true if this side has sent something, and nothing has arrived since the last check
   */
  #poll(watched: Watched): boolean {
    const { link } = watched;
    const newBytes = link.sentBytes - watched.sentBytes;
    watched.sentBytes = link.sentBytes;
    watched.bulkBytes = Math.min(BULK_BYTES.max, Math.max(0, watched.bulkBytes - BULK_BYTES.perCheck) + newBytes);
    const checks = this.#detector.quietChecksOf(watched);
    if (!this.#detector.pollLink(link)) {
      // A frame without a payload is usually the keep-alive's own ping.
      if (checks === 0 && newBytes > FRAME_HEADER_BYTES) link.ping();
      return link.isOpen && (newBytes > 0 || checks > 0);
    }
    watched.nextTrialChecks = 0;
    if (checks >= CHECKS.trial) this.#extendPatience(link.remoteId, checks + PATIENCE.extraChecks);
    return false;
  }

  #extendPatience(peer: PeerId, checks: number): void {
    if (checks < (this.#patience.get(peer)?.checks ?? 0)) return;
    this.#patience.set(peer, { checks, untilMs: this.#options.env.clock.monotonicMs() + PATIENCE.lastsMs });
  }

  #isTrialDue(watched: Watched): boolean {
    const isBehindBulk = watched.link.windowBytes === undefined && watched.bulkBytes > BULK_BYTES.perCheck;
    const usualChecks = isBehindBulk ? CHECKS.trialBehindBulk : CHECKS.trial;
    const patientChecks = this.#patience.get(watched.link.remoteId)?.checks ?? 0;
    return this.#detector.quietChecksOf(watched) >= Math.max(usualChecks, patientChecks, watched.nextTrialChecks);
  }

  async #runTrial(link: Link, suspects: readonly Watched[]): Promise<void> {
    const peer = link.remoteId;
    const reports = suspects.map((watched) => {
      const { receivedBytes } = watched.link;
      watched.link.ping();
      watched.nextTrialChecks = this.#detector.quietChecksOf(watched) + CHECKS.betweenTrials;
      return () => this.#reportUnlessAnswered(watched, () => watched.link.receivedBytes !== receivedBytes);
    });
    this.#trials.set(peer, undefined);
    const isReachable = await this.#options.answersTrial(link);
    if (!this.#trials.delete(peer) || !isReachable) return;
    const timer = this.#options.env.after(GRACE_MS, () => {
      this.#trials.delete(peer);
      for (const report of reports) report();
    });
    this.#trials.set(peer, timer);
  }

  #reportUnlessAnswered({ carrier, users }: Watched, hasAnswered: () => boolean): void {
    if (hasAnswered()) return;
    carrier?.abandon();
    for (const user of users) if (user.isOpen) this.#options.onStalled(user, hasAnswered);
  }
}

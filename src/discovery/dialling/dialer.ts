import { backoffMs, type Env, type Logger, type Scope, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { LinkRefused, type PeerAddress } from "../../transport/index.ts";
import { CLOSE, type Link } from "../../wire/index.ts";
import type { PeerEntry } from "../catalog/index.ts";
import { STEADY_MS } from "./bootstrap-addresses.ts";
import { describeFailure } from "./bootstrap-error-texts.ts";
import { isRefusedWith, UNDECIDED_RETRY_MS } from "./retry-after-rejection.ts";

const RETRY_MS = { firstMs: 250, maxMs: 30_000 };
/** A lost neighbour is dialled more often, because the other layers need to know soon whether it is gone. */
const LOST_RETRY_MS = { firstMs: 200, maxMs: 2_000 };
/** A peer whose links break within `STEADY_MS`. */
const BROKEN_RETRY_MS = { firstMs: 500, maxMs: 30_000 };
/**
 * The peer with the higher id waits this long, so that the other one dials first. Otherwise most pairs would dial
 * twice.
 */
const HEAD_START_MS = 300;
/**
 * A node with one link gets all news. Further links only make the network robust, so they wait until no peer has joined
 * for `QUIET_MS`, but no longer than `QUIET_WAIT_MS_MAX`. Otherwise their handshakes would slow down a network that is
 * forming.
 */
const QUIET_MS = 300;
const QUIET_WAIT_MS_MAX = 5_000;
const SPREAD_MS = 500;
/** The number of dials for missing links that are planned at a time. */
const PLANS_MAX = 3;
/** A peer is not dialled for this long after it or this node has closed their link on purpose. */
const PENALTY_MS = 30_000;
/** A lost neighbour counts as lost to others, or as unreachable, only after this many failed dials. */
const FAILURES_MIN = 3;
/** After this time without success, other neighbours are asked to look for a lost one. */
const SUSPECT_AFTER_MS = 1_000;
/** A lost peer that is alive is usually linked again within this time. */
const RECONNECT_MS = 500;
/**
 * A suspicion makes each peer dial the lost one at least three times. In a larger network suspicions are ignored, and
 * dead peers expire.
 */
const SUSPECTED_PEERS_MAX = 1_024;

/** The state of one peer that this node dials, or has dialled without success. */
interface DialPlan {
  failures: number;
  isDialling: boolean;
  timer: Timer | undefined;
  /**
   * Since when the peer is lost: our link to it broke, or a neighbour reported that its link did. Undefined: it is not.
   */
  lostMs: number | undefined;
  /** A lost peer that stays unreachable for this long has left. */
  unreachableAfterMs: number;
  /** Whether other neighbours were asked to look for it. */
  hasSuspected: boolean;
  /** The last dial failed because of our tickets or our secret. */
  isRefused: boolean;
}

export interface DialerInit {
  readonly env: Env;
  readonly scope: Scope;
  readonly logger: Logger;
  readonly selfId: PeerId;
  readonly neighboursMax: number;
  /** A peer counts as unreachable after this time. See `DiscoverySettings`. */
  readonly unreachableAfterMs: number;
  readonly nowMs: () => number;
  readonly entries: () => readonly PeerEntry[];
  readonly peerCount: () => number;
  readonly entryOf: (id: PeerId) => PeerEntry | undefined;
  readonly isLinked: (id: PeerId) => boolean;
  readonly linkCount: () => number;
  /** @param isWanted - called when the dial gets a slot. If it returns false, the dial is abandoned. */
  readonly dial: (address: PeerAddress, isWanted: () => boolean) => Promise<Link>;
  readonly adopt: (link: Link) => void;
  /** Called after several failed dials to a lost neighbour. Other neighbours should look for it too. */
  readonly onSuspect: (id: PeerId) => void;
  /** Called when a lost peer has been unreachable for too long. */
  readonly onUnreachable: (id: PeerId) => void;
}

/**
 * Keeps this node linked: to all peers of a small network, to `neighboursMax` random peers of a large one. These links
 * are the active view of HyParView (Leitão et al. 2007), and the catalog is its passive view.
 *
 * A failed dial alone removes no peer from the catalog. Only a peer whose link was lost, here or at a neighbour, is
 * removed if it stays unreachable.
 */
export class Dialer {
  readonly #init: DialerInit;
  readonly #plans = new Map<PeerId, DialPlan>();
  /** The number of links in a row that broke within `STEADY_MS`, for each peer. */
  readonly #breaks = new Map<PeerId, number>();
  /** When a peer last joined. */
  #joinedMs = Number.NEGATIVE_INFINITY;
  /** Since when this node has too few links. Undefined: it has enough. */
  #missingMs: number | undefined;
  #isWaitingForQuiet = false;

  constructor(init: DialerInit) {
    this.#init = init;
  }

  /** Plans dials if this node has too few links. */
  dialMissing(): void {
    const { neighboursMax, linkCount, peerCount, entries, isLinked, env } = this.#init;
    let missing = Math.min(neighboursMax, peerCount()) - linkCount();
    const planned = missing <= 0 ? 0 : this.#countActivePlans();
    missing = Math.min(missing - planned, PLANS_MAX - planned);
    if (missing <= 0) this.#missingMs = undefined;
    if (missing <= 0 || this.#deferWhilePeersJoin()) return;
    const candidates = entries()
      .map((entry) => entry.id)
      .filter((id) => !isLinked(id) && !this.#plans.has(id));
    while (missing > 0 && candidates.length > 0) {
      const chosen = candidates.length <= missing ? 0 : env.random.below(candidates.length);
      const [id] = candidates.splice(chosen, 1);
      if (id !== undefined) this.#scheduleDial(id, this.#addPlan(id), this.#firstDelayMs(id));
      missing -= 1;
    }
  }

  /** Records that a peer has joined, so the network may still be forming. */
  onJoined(): void {
    this.#joinedMs = this.#init.nowMs();
  }

  /**
   * Looks for a neighbour whose link broke.
   *
   * @param livedMs - how long the link was open
   */
  onLost(id: PeerId, livedMs: number): void {
    const { env, selfId } = this.#init;
    const breaks = livedMs >= STEADY_MS ? 0 : (this.#breaks.get(id) ?? 0) + 1;
    if (breaks === 0) this.#breaks.delete(id);
    else this.#breaks.set(id, breaks);
    const plan = this.#plans.get(id) ?? this.#addPlan(id);
    plan.lostMs = this.#init.nowMs();
    plan.unreachableAfterMs = this.#init.unreachableAfterMs;
    plan.failures = 0;
    const soonMs = env.random.below(50) + (selfId < id ? 0 : 50);
    this.#scheduleDial(id, plan, breaks === 0 ? soonMs : backoffMs(breaks, BROKEN_RETRY_MS, env.random));
  }

  /** Looks for a peer that a neighbour can no longer reach. The peer is removed only if our own dials fail too. */
  onSuspected(id: PeerId): void {
    const { entries, env } = this.#init;
    if (entries().length > SUSPECTED_PEERS_MAX) return;
    const plan = this.#plans.get(id) ?? this.#addPlan(id);
    if (plan.lostMs !== undefined) return;
    plan.lostMs = this.#init.nowMs();
    // The neighbour has waited already, so half of the time is enough here.
    plan.unreachableAfterMs = Math.ceil(this.#init.unreachableAfterMs / 2);
    plan.failures = 0;
    this.#scheduleDial(id, plan, env.random.below(LOST_RETRY_MS.firstMs));
  }

  /** Does not dial a peer for some time, because it or this node has closed their link on purpose. */
  onClosedOnPurpose(id: PeerId): void {
    const plan = this.#plans.get(id) ?? this.#addPlan(id);
    plan.lostMs = undefined;
    plan.failures = 1;
    this.#scheduleDial(id, plan, PENALTY_MS);
  }

  /** Restarts the search for a lost peer, because a newer entry has arrived. */
  onNews(id: PeerId): void {
    const plan = this.#plans.get(id);
    if (plan?.lostMs === undefined) return;
    plan.lostMs = this.#init.nowMs();
    plan.failures = 0;
    plan.hasSuspected = false;
  }

  /** Ends the back-off for peers that have rejected our tickets or our secret. */
  retryRefused(): void {
    for (const [id, plan] of this.#plans) {
      if (!plan.isRefused) continue;
      plan.failures = 0;
      this.#scheduleDial(id, plan, this.#init.env.random.below(RETRY_MS.firstMs));
    }
  }

  /** Forgets all about a peer that has left the catalog. */
  onLeft(id: PeerId): void {
    this.#breaks.delete(id);
    this.forget(id);
  }

  /** Cancels the plan for a peer that is linked, or no longer listed. */
  forget(id: PeerId): void {
    this.#plans.get(id)?.timer?.cancel();
    this.#plans.delete(id);
  }

  /** The lost peers that this node is still looking for, except those that it has only just lost. */
  lostPeers(): readonly PeerId[] {
    const { nowMs, isLinked } = this.#init;
    return [...this.#plans]
      .filter(([id, { lostMs }]) => lostMs !== undefined && nowMs() - lostMs >= RECONNECT_MS && !isLinked(id))
      .map(([id]) => id);
  }

  inspect(): readonly object[] {
    return [...this.#plans]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([peer, plan]) => ({
        peer,
        failures: plan.failures,
        isDialling: plan.isDialling,
        isLost: plan.lostMs !== undefined,
      }));
  }

  /**
   * The number of plans that have not failed yet. Failing ones do not count, so other peers are tried in their place.
   */
  #countActivePlans(): number {
    let count = 0;
    for (const plan of this.#plans.values()) if (plan.failures === 0) count += 1;
    return count;
  }

  #deferWhilePeersJoin(): boolean {
    const { linkCount, nowMs, scope } = this.#init;
    const now = nowMs();
    this.#missingMs ??= now;
    const isQuiet = now - this.#joinedMs >= QUIET_MS || now - this.#missingMs >= QUIET_WAIT_MS_MAX;
    if (isQuiet || linkCount() === 0) return false;
    if (!this.#isWaitingForQuiet) {
      this.#isWaitingForQuiet = true;
      scope.after(QUIET_MS, () => {
        this.#isWaitingForQuiet = false;
        this.dialMissing();
      });
    }
    return true;
  }

  #addPlan(id: PeerId): DialPlan {
    const plan: DialPlan = {
      failures: 0,
      isDialling: false,
      timer: undefined,
      lostMs: undefined,
      unreachableAfterMs: 0,
      hasSuspected: false,
      isRefused: false,
    };
    this.#plans.set(id, plan);
    return plan;
  }

  #firstDelayMs(id: PeerId): number {
    const { selfId, env, linkCount } = this.#init;
    const headStartMs = selfId < id ? 0 : HEAD_START_MS;
    return linkCount() === 0 ? headStartMs / 3 : headStartMs + env.random.below(SPREAD_MS);
  }

  #scheduleDial(id: PeerId, plan: DialPlan, delayMs: number): void {
    plan.timer?.cancel();
    plan.timer = this.#init.scope.after(delayMs, () => {
      plan.timer = undefined;
      this.#onTimer(id, plan);
    });
  }

  #onTimer(id: PeerId, plan: DialPlan): void {
    const entry = this.#init.entryOf(id);
    if (entry === undefined || !this.#needsDial(id, plan) || entry.addresses.length === 0) {
      this.#plans.delete(id);
      return;
    }
    if (!plan.isDialling) this.#dialPeer(entry, plan);
  }

  /** Whether the dial is still needed. The other side may have dialled meanwhile. */
  #needsDial(id: PeerId, plan: DialPlan): boolean {
    const { isLinked, linkCount, neighboursMax } = this.#init;
    return !isLinked(id) && (plan.lostMs !== undefined || linkCount() < neighboursMax);
  }

  #dialPeer(entry: PeerEntry, plan: DialPlan): void {
    const { dial, adopt, scope } = this.#init;
    plan.isDialling = true;
    let isGivenUp = false;
    const isWanted = (): boolean => {
      isGivenUp = !this.#needsDial(entry.id, plan);
      return !isGivenUp;
    };
    scope.spawn(() =>
      dial({ id: entry.id, addresses: entry.addresses }, isWanted).then(
        (link) => {
          this.forget(entry.id);
          adopt(link);
        },
        (cause: unknown) => {
          plan.isDialling = false;
          if (scope.isClosed || this.#plans.get(entry.id) !== plan) return;
          if (isGivenUp) this.forget(entry.id);
          else this.#onDialFailed(entry.id, plan, cause);
        },
      ),
    );
  }

  #onDialFailed(id: PeerId, plan: DialPlan, cause: unknown): void {
    const { env, logger, nowMs, onSuspect, onUnreachable } = this.#init;
    logger.debug({ peer: id, problem: describeFailure(cause) }, "peer cannot be reached");
    plan.failures += 1;
    plan.isRefused = isRefusedWith(cause, CLOSE.notAdmitted, CLOSE.invalidProof);
    // A peer that rejects the link is alive. But without a common secret it is in another network now.
    if (cause instanceof LinkRefused && cause.close.code !== CLOSE.invalidProof) plan.lostMs = undefined;
    const lostForMs = plan.lostMs === undefined || plan.failures < FAILURES_MIN ? -1 : nowMs() - plan.lostMs;
    if (lostForMs >= SUSPECT_AFTER_MS && !plan.hasSuspected) {
      plan.hasSuspected = true;
      onSuspect(id);
    }
    if (lostForMs >= plan.unreachableAfterMs) {
      this.forget(id);
      onUnreachable(id);
      return;
    }
    const usual = plan.lostMs === undefined ? RETRY_MS : LOST_RETRY_MS;
    const bounds = isRefusedWith(cause, CLOSE.undecided) ? UNDECIDED_RETRY_MS : usual;
    this.#scheduleDial(id, plan, backoffMs(plan.failures, bounds, env.random));
  }
}

import type { PeerId } from "../../identity/index.ts";
import type { SessionIndex, SessionRecord } from "../log/session-table.ts";

export interface SessionView {
  /** All open sessions, the oldest first. */
  readonly open: ReadonlyMap<SessionIndex, Readonly<Pick<SessionRecord, "owner">>>;
  /** The owner is connected, or is this node. */
  isReachable(owner: PeerId): boolean;
}

/**
 * Finds the sessions that the leader should end. A log entry then ends them, so that all replicas agree.
 *
 * 1. A session ends when its owner has been disconnected for `ttlTicks`. Only ticks of a leader with a quorum count,
 *    starting at its election.
 * 2. A peer has one session. If it opens another, the process that had the previous one is gone, so that session ends.
 * 3. If there are too many sessions, the one whose owner has been disconnected longest ends.
 * Ending a session is always safe: its owner learns which of its commands were applied, and resends the rest in a new
 * session.
 */
export class SessionExpiry {
  readonly #ttlTicks: number;
  readonly #checkTicks: number;
  readonly #awayTicks = new Map<SessionIndex, number>();
  #untilCheck: number;

  constructor(timing: { readonly ttlTicks: number; readonly checkTicks: number }) {
    this.#ttlTicks = timing.ttlTicks;
    this.#checkTicks = timing.checkTicks;
    this.#untilCheck = timing.checkTicks;
  }

  /**
   * Counts ticks.
   *
   * @returns sessions that should end now
   */
  tick(count: number, view: SessionView): SessionIndex[] {
    this.#untilCheck -= count;
    if (this.#untilCheck > 0) return [];
    const passed = this.#checkTicks - this.#untilCheck;
    this.#untilCheck = this.#checkTicks;
    const latest = new Map<PeerId, SessionIndex>();
    for (const [session, { owner }] of view.open) latest.set(owner, session);
    const ended: SessionIndex[] = [];
    for (const [session, { owner }] of view.open) {
      const awayTicks = view.isReachable(owner) ? 0 : (this.#awayTicks.get(session) ?? 0) + passed;
      if (awayTicks > 0) this.#awayTicks.set(session, awayTicks);
      else this.#awayTicks.delete(session);
      if (latest.get(owner) !== session || awayTicks >= this.#ttlTicks) ended.push(session);
    }
    for (const session of [...this.#awayTicks.keys()]) if (!view.open.has(session)) this.#awayTicks.delete(session);
    return ended;
  }

  /**
   * Finds the session whose owner has been away longest. Undefined while all owners are connected.
   *
   * @param isEnding - skips sessions
   */
  oldest(view: SessionView, isEnding: (session: SessionIndex) => boolean): SessionIndex | undefined {
    let found: SessionIndex | undefined;
    let most = -1;
    for (const [session, { owner }] of view.open) {
      const awayTicks = this.#awayTicks.get(session) ?? 0;
      if (awayTicks <= most || view.isReachable(owner) || isEnding(session)) continue;
      found = session;
      most = awayTicks;
    }
    return found;
  }
}

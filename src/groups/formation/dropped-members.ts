import { describePeer, type PeerDirectory, type PeerEntry } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { LostMembers } from "./lost-members.ts";

const PROBE_EVERY_MS = 5_000;

type Context = Pick<MemberContext, "connections" | "groupId" | "env">;

/**
 * Remembers the members that discovery drops while the group has no leader. Discovery forgets an unresponsive peer, but
 * `AutoRecovery` must not, because that peer may have the newest log, or be recovering the group too.
 *
 * A dropped member stays in `names` until it is back or has provably exited. Only `probe` causes traffic, so an
 * ordinary election costs nothing.
 *
 * For example, a partition hides a learner until its discovery entry expires. The recovery still waits for it, and
 * continues once the learner reconnects or its last address refuses a connection.
 */
export class DroppedMembers {
  readonly #context: Context;
  readonly #directory: PeerDirectory;
  readonly #lost: LostMembers;
  /** The last entries of all members, because a connection may look open until discovery drops its peer. */
  readonly #entries = new Map<PeerId, PeerEntry>();
  #probedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, directory: PeerDirectory, lost: LostMembers) {
    this.#context = context;
    this.#directory = directory;
    this.#lost = lost;
  }

  /** The dropped members, formatted for problem messages. */
  get names(): readonly string[] {
    return this.#dropped.map((entry) => describePeer(entry.id, entry));
  }

  /**
   * Called at least once a second.
   *
   * @returns true if a member that discovery no longer lists has turned out to be gone
   */
  update(): boolean {
    const directory = this.#directory;
    let isAnyGone = false;
    for (const peer of this.#entries.keys()) {
      const isListed = directory.get(peer) !== undefined;
      const isGone = !isListed && (directory.hasDeparted(peer) || this.#lost.hasExited(peer));
      if (isListed || isGone) this.#entries.delete(peer);
      isAnyGone ||= isGone;
    }
    for (const entry of directory.inGroup(this.#context.groupId))
      if (this.#entries.size < LIMITS.memberConnectionsMax) this.#entries.set(entry.id, entry);
    return isAnyGone;
  }

  /** Dials their last addresses, where a refused connection or a different peer proves an exit. */
  probe(): void {
    const nowMs = this.#context.env.clock.monotonicMs();
    if (nowMs - this.#probedMs < PROBE_EVERY_MS) return;
    this.#probedMs = nowMs;
    for (const { id, addresses } of this.#dropped) this.#context.connections.probe(id, addresses);
  }

  get #dropped(): readonly PeerEntry[] {
    const isDropped = ({ id }: PeerEntry): boolean =>
      this.#directory.get(id) === undefined && this.#context.connections.get(id) === undefined;
    return [...this.#entries.values()].filter(isDropped);
  }
}

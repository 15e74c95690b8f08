import { type DirectoryChange, type DiscoveryService, describePeer, type PeerEntry } from "../discovery/index.ts";
import { type Clock, LIMITS, type ProblemReporter } from "../env/index.ts";
import { type JoinedMember, observersOf } from "../groups/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";

/** A group that was retired without a graceful shutdown looks like an outage, so the report has to expire. */
const REMEMBERED_MS = 3_600_000;
/** Leaves room for the node's other problems. */
const LOST_MAX = 64;
/** A process manager restarts a crashed member within this time. */
const QUIET_MS = 10_000;

interface LostGroup {
  readonly lastMember: PeerEntry;
  readonly sinceMs: number;
}

/**
 * Reports `group-lost` for each group whose last member became unreachable without a departure, because no member is
 * left to report that outage.
 *
 * Discovery has only the ids of groups. A node that knows the name is a member or an observer, and has its own problem
 * for the outage.
 */
export class LostGroups {
  readonly #clock: Clock;
  readonly #discovery: DiscoveryService;
  readonly #problems: ProblemReporter;
  readonly #lost = new Map<UniqueId, LostGroup>();
  /**
   * The advertised ids, the most recent last. Without `passiveGroups`, only a group's own id identifies the one that
   * its observers advertise.
   */
  readonly #seen = new Map<UniqueId, { readonly observers: UniqueId }>();
  /**
   * The unreachable peers of the previous check. Each failure counts once, because the group may have shut down
   * gracefully since.
   */
  #counted: ReadonlySet<PeerId> = new Set();
  /** The peers that discovery has dropped as unreachable since the previous check. */
  readonly #dropped: PeerEntry[] = [];
  #passive: readonly UniqueId[] = [];

  constructor(clock: Clock, discovery: DiscoveryService, problems: ProblemReporter) {
    this.#clock = clock;
    this.#discovery = discovery;
    this.#problems = problems;
    const { directory } = discovery;
    directory.onChange((change) => this.#onPeerChange(change));
    directory.onSelfChange(() => this.#recordGroupsOf(directory.self));
  }

  /**
   * Called once per second. Without this, a script that is killed while it waits for a mistyped group would look like
   * that group's last member.
   */
  advertisePassiveGroups(members: readonly JoinedMember[]): void {
    const active = new Set(members.filter(({ member }) => member.incarnation !== undefined).map(({ id }) => id));
    // An observer advertises a different id, so it is never active.
    const passive = this.#discovery.directory.self.groups.filter((group) => !active.has(group));
    if (passive.length === this.#passive.length && passive.every((group, at) => group === this.#passive[at])) return;
    this.#passive = passive;
    this.#discovery.directory.advertisePassiveGroups(passive);
  }

  /** Called once per second. */
  checkProblems(): void {
    const unreachable = this.#discovery.unreachablePeers();
    const failed = [...this.#dropped.splice(0), ...unreachable].filter(({ id }) => !this.#counted.has(id));
    this.#counted = new Set(unreachable.map(({ id }) => id));
    if (failed.length === 0 && this.#lost.size === 0) return;

    const { directory } = this.#discovery;
    const nowMs = this.#clock.monotonicMs();
    const exempt = this.#exemptIds();
    for (const lastMember of failed) {
      for (const group of lastMember.groups.filter((id) => !lastMember.passiveGroups?.includes(id)))
        if (!exempt.has(group) && this.#lost.size < LOST_MAX) this.#lost.set(group, { lastMember, sinceMs: nowMs });
    }
    for (const [group, { lastMember, sinceMs }] of this.#lost) {
      // A node that was cut off receives the departure late.
      const isOver = exempt.has(group) || directory.hasDeparted(lastMember.id) || nowMs - sinceMs >= REMEMBERED_MS;
      if (isOver) this.#lost.delete(group);
      // A node that is back without the group may have retired it, or may crash again before it joins.
      if (isOver || this.#reachableEntry(lastMember.id) !== undefined) this.#problems.end("group-lost", group);
      else this.#problems.begin("group-lost", group, lostText(group, lastMember), { quietMs: QUIET_MS });
    }
  }

  /**
   * The ids that are not reported: groups with a reachable member, groups that this node is in or observes, and the ids
   * of observers.
   */
  #exemptIds(): ReadonlySet<UniqueId> {
    const { directory } = this.#discovery;
    const own = new Set(directory.self.groups);
    const exempt = new Set(own);
    for (const { id } of directory.peers())
      for (const group of this.#reachableEntry(id)?.groups ?? []) exempt.add(group);
    for (const [group, { observers }] of this.#seen) {
      exempt.add(observers);
      if (own.has(observers)) exempt.add(group);
    }
    return exempt;
  }

  #reachableEntry(id: PeerId): PeerEntry | undefined {
    return this.#counted.has(id) ? undefined : this.#discovery.directory.get(id);
  }

  #onPeerChange({ type, entry }: DirectoryChange): void {
    if (type !== "left") this.#recordGroupsOf(entry);
    else if (this.#discovery.wasDroppedAsUnreachable(entry.id)) this.#dropped.push(entry);
  }

  #recordGroupsOf({ groups }: PeerEntry): void {
    for (const group of groups) {
      const known = this.#seen.get(group) ?? { observers: observersOf(group) };
      this.#seen.delete(group);
      this.#seen.set(group, known);
      if (this.#seen.size > LIMITS.seenGroupsMax) this.#seen.delete(this.#seen.keys().next().value as UniqueId);
    }
  }
}

function lostText(group: UniqueId, lastMember: PeerEntry): string {
  const cause = `the last one, ${describePeer(lastMember.id, lastMember)}, stopped responding without a graceful shutdown`;
  return `group ${UniqueId.short(group)} has no reachable member: ${cause}. Restart its members, or check the network to them`;
}

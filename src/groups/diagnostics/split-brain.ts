import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { isSucceeded } from "../formation/successor-rule.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";
import type { DiagnosedMember } from "./diagnosed-member.ts";
import { HOW_TO_DISCARD } from "./offline-reason.ts";

/** The maximum number of rival incarnations to report. */
const RIVALS_MAX = 16;

interface SplitBrainOptions extends Pick<MemberContext, "connections" | "logger" | "problems"> {
  readonly group: string;
  readonly member: DiagnosedMember;
}

/** Reports other incarnations of the group that serve next to this member's. */
export class SplitBrain {
  readonly #options: SplitBrainOptions;
  readonly #describe: (peer: PeerId) => string;
  readonly #logged = new Set<IncarnationId>();
  /** The rivals that have an open problem. */
  readonly #reported = new Set<IncarnationId>();

  constructor(options: SplitBrainOptions, describe: (peer: PeerId) => string) {
    this.#options = options;
    this.#describe = describe;
  }

  /**
   * Other open incarnations of this group that have a connected member. They can no longer merge, so an operator must
   * choose. An incarnation that was recovered from another one's log is not its rival.
   */
  get rivals(): readonly IncarnationId[] {
    const { member, connections } = this.#options;
    const { raftNode, formation } = member;
    const own = member.status();
    if (raftNode?.isOpen !== true) return [];
    if (isLeaderlessObserver(own) && !raftNode.seesVoter) return [];
    const isRival = (connection: MemberConnection): boolean =>
      connection.status.isOpen &&
      !isSucceeded(connection.status, own) &&
      !isSucceeded(own, connection.status) &&
      !formation.merging.isDue(connection);
    const witnesses = connections.all.filter(({ status }) => !isLeaderlessObserver(status));
    const incarnations = witnesses.filter(isRival).map(({ status }) => status.incarnation);
    const rivals = new Set(incarnations.filter((one) => one !== undefined && one !== raftNode.incarnation));
    // The opening may still be undone, unless it is applied or commands follow it. A restarted voter has applied nothing.
    if (rivals.size === 0 || !(raftNode.replica.isOpen || raftNode.hasCommands)) return [];
    return ([...rivals] as IncarnationId[]).sort().slice(0, RIVALS_MAX);
  }

  /** Logs each rival once, even if it reconnects. */
  logRivals(): void {
    const rivals = this.rivals.filter((rival) => !this.#logged.has(rival));
    for (const theirs of rivals.slice(0, RIVALS_MAX - this.#logged.size)) {
      this.#logged.add(theirs);
      const { logger, group, member, connections } = this.#options;
      const peers = connections.all
        .filter(({ status }) => status.incarnation === theirs)
        .map(({ peer }) => UniqueId.short(peer));
      logger.error(
        { group, ours: member.raftNode?.incarnation, theirs, peers: peers.slice(0, RIVALS_MAX) },
        "rival-incarnation: split brain, two groups with this name are serving; drop one of them with `mosaik discard`, which loses its writes, so back it up first",
      );
    }
  }

  /** Updates the `rival` problems. */
  refresh(): void {
    const { problems, group, connections } = this.#options;
    const { rivals } = this;
    for (const gone of [...this.#reported].filter((one) => !rivals.includes(one))) {
      this.#reported.delete(gone);
      problems.end("rival", gone);
    }
    for (const theirs of rivals) {
      this.#reported.add(theirs);
      const there = connections.all.find(({ status }) => status.incarnation === theirs);
      const who = there === undefined ? "elsewhere" : `on ${this.#describe(there.peer)}`;
      const both = `group \`${group}\` has a split brain, and both incarnations are serving: ${this.#options.member.raftNode?.incarnation} here, ${theirs} ${who}`;
      const fix = `choose an incarnation to drop, then ${HOW_TO_DISCARD}`;
      const hasLeader = connections.all.some(
        ({ status }) => status.incarnation === theirs && status.leader !== undefined,
      );
      const stale = `group \`${group}\` has a second incarnation ${who}, which has no leader (${theirs}): follow the advice of that node's \`no-quorum\` problem`;
      const isServing = this.#options.member.raftNode?.leader !== undefined;
      problems.begin("rival", theirs, isServing && !hasLeader ? stale : `${both}; ${fix}`, { isLogged: true });
    }
  }
}

/**
 * Such an observer does not prove that its group still serves. If the group is dead, the observer joins the new one
 * automatically.
 */
function isLeaderlessObserver({ role, canVote, leader }: MemberStatus): boolean {
  return role === "non-voter" && !canVote && leader === undefined;
}

import type { MemberContext, MemberOptions } from "../context/member-context.ts";
import { isNewer } from "../formation/successor-rule.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";

type Report = MemberFrame & { type: "last-voters" };

/**
 * Finds out which voters a group without a leader is waiting for. The log of a member that closed before the others
 * lists voters that have since been replaced, and only a leader could bring it up to date. This serves messages alone,
 * and decides nothing.
 */
export class LastVoters {
  readonly #context: Pick<MemberContext, "connections"> & Pick<MemberOptions, "knownVoters">;
  readonly #reports = new WeakMap<MemberConnection, Report>();
  #hadLeader = false;

  constructor(context: Pick<MemberContext, "connections"> & Pick<MemberOptions, "knownVoters">) {
    this.#context = context;
  }

  /**
   * Voters that were connected under a leader know each other, but a learner may still have been catching up when that
   * leader was lost.
   */
  onLeader(raftNode: DiagnosedNode | undefined): void {
    const hadLeader = this.#hadLeader;
    this.#hadLeader = raftNode?.leader !== undefined;
    if (!hadLeader || this.#hadLeader || raftNode?.role !== "voter") return;
    for (const connection of this.#context.connections.all)
      if (connection.status.canVote && !raftNode.voters.includes(connection.member)) this.sendTo(connection, raftNode);
  }

  /** Does nothing while there is a leader. */
  sendTo(connection: MemberConnection, raftNode: DiagnosedNode | undefined): void {
    if (raftNode === undefined || raftNode.leader !== undefined || !raftNode.isOpen) return;
    const voters = raftNode.voters.map((member) => {
      return { member, name: this.#context.knownVoters.get(peerOf(member))?.name ?? "" };
    });
    connection.send({
      type: "last-voters",
      incarnation: raftNode.incarnation,
      last: raftNode.driver.raft.last,
      voters,
    });
  }

  onReport(connection: MemberConnection, report: Report): void {
    this.#reports.set(connection, report);
  }

  /**
   * The voters in the newest log of a connected member. Undefined if there is a leader, or if this member's own log is
   * the newest.
   */
  newerThan({ incarnation, leader, driver }: DiagnosedNode): Report["voters"] | undefined {
    if (leader !== undefined) return undefined;
    let newest: Report | undefined;
    for (const connection of this.#context.connections.all) {
      const report = this.#reports.get(connection);
      if (report?.incarnation === incarnation && isNewer(report.last, newest?.last ?? driver.raft.last))
        newest = report;
    }
    return newest?.voters;
  }
}

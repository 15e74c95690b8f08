import type { MemberContext } from "../context/member-context.ts";
import { HOW_TO_DISCARD } from "../diagnostics/offline-reason.ts";
import type { GroupFormation } from "../formation/group-formation.ts";
import { isYielding } from "../formation/successors.ts";
import type { PrecedenceStatus } from "../peers/precedence-codec.ts";
import type { MemberView } from "../raft-node/member-view.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { DeployReadiness } from "./deploy-readiness.ts";

/** A member that has just joined sees a successor before it hears from its own leader. */
const QUIET_MS = 1_000;

interface PrecedenceOptions extends Pick<MemberContext, "name" | "connections" | "problems"> {
  readonly formation: Pick<GroupFormation, "seniority" | "merging">;
  readonly readiness: Pick<DeployReadiness, "isReached">;
}

/**
 * Takes this member out of service while a different incarnation has the data, and reports that to the other members
 * and as a problem.
 */
export class Precedence {
  readonly #options: PrecedenceOptions;
  #raftNode: RaftNode | undefined;
  #isYielding = false;
  /** This member has left the outranked incarnation, and is not ready in the other one yet. */
  #isRejoining = false;
  #isReported = false;

  constructor(options: PrecedenceOptions) {
    this.#options = options;
  }

  /** True if an older incarnation or a successor takes precedence over this member's. */
  get isOutranked(): boolean {
    return this.#isYielding || this.#options.formation.seniority.outrankedBy !== undefined;
  }

  /** Why this member is out of service, and what to do. Undefined if no other incarnation is the cause. */
  get reason(): string | undefined {
    const senior = this.#options.formation.seniority.outrankedBy;
    if (!this.#isYielding && !this.#isRejoining && senior === undefined) return undefined;
    const group = `group \`${this.#options.name}\``;
    if (this.#isYielding) return `${group} was recovered on another node, and this member is about to join it: wait`;
    if (senior === undefined) return `this member is joining the incarnation of ${group} that has the data: wait`;
    const cause = `this member is not ready, because its ${group} started empty while an older one with data (${senior}) was serving`;
    return `${cause}. Keep the older members running, and drop the newer group (${this.#raftNode?.incarnation}): ${HOW_TO_DISCARD}`;
  }

  /** @param raftNode - may be newer than the last view */
  statusOf(raftNode: RaftNode | undefined): PrecedenceStatus {
    const { seniority, merging } = this.#options.formation;
    const isCurrent = raftNode === this.#raftNode;
    return {
      ageMs: raftNode === undefined ? 0 : seniority.ages.minMs(raftNode),
      isAgeExact: raftNode !== undefined && seniority.ages.isExact(raftNode.incarnation),
      hasAnswered: raftNode?.hasAnswered === true,
      isYielding: isCurrent && this.#isYielding,
      senior: isCurrent ? seniority.senior : undefined,
      gaveWay: merging.gaveWay,
    };
  }

  onView({ raftNode, isClosed }: MemberView): void {
    if (isClosed) return;
    if (raftNode !== this.#raftNode) this.#isRejoining ||= this.isOutranked;
    this.#raftNode = raftNode;
    this.#options.formation.seniority.update(raftNode);
    this.#isYielding = raftNode !== undefined && isYielding(raftNode, this.#options.connections.all);
    this.updateProblem();
  }

  updateProblem(): void {
    const { problems, readiness } = this.#options;
    if (readiness.isReached) this.#isRejoining = false;
    const { reason } = this;
    if (reason !== undefined) problems.begin("outranked", "", reason, { quietMs: QUIET_MS });
    else if (this.#isReported) problems.end("outranked", "");
    this.#isReported = reason !== undefined;
  }
}

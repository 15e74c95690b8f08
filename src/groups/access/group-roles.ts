import {
  ADMITTED,
  type Credentials,
  isRestrictive,
  type PeerDirectory,
  type RuleWatch,
  type Standing,
} from "../../discovery/index.ts";
import { type MosaikError, mosaikError, type ProblemReporter } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type CheckedRule, GROUP_ROLES, type GroupRole, RULE_BIT } from "./group-rule.ts";

const CLOSED: Standing = Object.freeze({ type: "undecided", reason: "this node has left the group" });
const OPTIONS: Readonly<Record<GroupRole, string>> = {
  member: "`require`",
  write: "`require.write`",
  vote: "`require.vote`",
};

export interface GroupRolesOptions {
  /** The name of the group. */
  readonly name: string;
  readonly selfId: PeerId;
  readonly rule: CheckedRule;
  readonly directory: Pick<PeerDirectory, "watch">;
  readonly problems: ProblemReporter;
  /** Called when a peer, or this node, has gained or lost a role. */
  readonly onChange: (peer: PeerId) => void;
}

/** A connected member, as far as its vote depends on it. */
interface Candidate {
  readonly peer: PeerId;
  readonly status: { readonly isEligible: boolean; readonly isUnfit: boolean };
}

/**
 * What this node's `require` says of the members of one group, and of this node itself. Other members may have other rules, as during a deploy. So
 * the rules decide what is sent and appended, and never what a replica applies.
 *
 * A role without a rule has no watch, so a group without `require` costs nothing.
 */
export class GroupRoles {
  /**
   * Tells commands that keep the machine in order, such as the expiry of keys. A voter may send them without the role `write`, since no other member
   * would. Undefined if the machine has none.
   */
  isUpkeep: ((command: unknown) => boolean) | undefined;
  readonly #o: GroupRolesOptions;
  readonly #watches: Partial<Record<GroupRole, RuleWatch>> = {};
  #rule: CheckedRule;
  #bits: number;
  #isClosed = false;

  constructor(options: GroupRolesOptions) {
    this.#o = options;
    this.#rule = options.rule;
    this.#bits = bitsOf(options.rule);
    for (const role of GROUP_ROLES) if (this.has(role)) this.#open(role, options.rule[role]);
  }

  get rule(): CheckedRule {
    return this.#rule;
  }

  /** The `RULE_BIT` of each role whose rule keeps somebody out. 0 without `require`. */
  get bits(): number {
    return this.#bits;
  }

  has(role: GroupRole): boolean {
    return (this.#bits & RULE_BIT[role]) !== 0;
  }

  /** Whether a peer, or this node, has a role. */
  standingOf(role: GroupRole, peer: PeerId): Standing {
    if (this.#bits === 0) return ADMITTED;
    if (this.#isClosed) return CLOSED;
    const member = this.#watches.member?.standingOf(peer) ?? ADMITTED;
    if (role === "member" || member.type === "refused") return member;
    const own = this.#watches[role]?.standingOf(peer) ?? ADMITTED;
    return own.type === "admitted" ? member : own;
  }

  ownStanding(role: GroupRole): Standing {
    return this.standingOf(role, this.#o.selfId);
  }

  admits(role: GroupRole, peer: PeerId): boolean {
    return this.standingOf(role, peer).type === "admitted";
  }

  /** False while a validator cannot judge. */
  refuses(role: GroupRole, peer: PeerId): boolean {
    return this.standingOf(role, peer).type === "refused";
  }

  /** True if a member may found the group or get a vote, by its own rule and by that of this node. */
  mayVote({ peer, status }: Candidate): boolean {
    return status.isEligible && !status.isUnfit && this.admits("vote", peer);
  }

  /** Whether a peer may remove a voter or move the leadership. Writers may, and so may voters, who decide such things anyway. */
  standingToManage(peer: PeerId, isVoter: boolean): Standing {
    return isVoter ? ADMITTED : this.standingOf("write", peer);
  }

  /** Whether a visitor, which has no entry, may see what members see. */
  decide(shown: Credentials): Standing | Promise<Standing> {
    if (!this.has("member")) return ADMITTED;
    if (this.#isClosed) return CLOSED;
    return this.#watches.member?.decide(shown) ?? ADMITTED;
  }

  /** Asks the validators about a peer ahead of time, so that its first command does not wait for them. */
  prepare(peer: PeerId): void {
    this.standingOf("write", peer);
    this.standingOf("vote", peer);
  }

  /** @throws `not-allowed` if this node is refused the role. An undecided node passes */
  assertOwn(role: GroupRole, action: string): void {
    const standing = this.ownStanding(role);
    if (standing.type === "refused") throw notAllowed(action, standing.reason);
  }

  /**
   * Takes another rule, or asks the same one again. Resolves within `LIMITS.judgeMsMax`.
   *
   * @param holders - the peers that have each role now. They keep it until the new rule has answered
   */
  async update(rule: CheckedRule, holders: Readonly<Record<GroupRole, readonly PeerId[]>>): Promise<void> {
    this.#rule = rule;
    this.#bits = bitsOf(rule);
    const watched = GROUP_ROLES.filter((role) => this.has(role) || this.#watches[role] !== undefined);
    await Promise.all(
      watched.map((role) => (this.#watches[role] ?? this.#open(role, {})).replace(rule[role], holders[role])),
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const watch of Object.values(this.#watches)) watch.close();
  }

  #open(role: GroupRole, rule: CheckedRule[GroupRole]): RuleWatch {
    const { directory, problems, name, onChange } = this.#o;
    const watch = directory.watch({ rule, subject: `${OPTIONS[role]} of group \`${name}\``, problems, onChange });
    this.#watches[role] = watch;
    return watch;
  }
}

/**
 * @param action - what this node may not do, as in "write to this group"
 * @param reason - what the rule says of this node
 */
export function notAllowed(
  action: string,
  reason: string,
  rejected: readonly unknown[] = [],
): MosaikError<"not-allowed"> {
  return mosaikError("not-allowed", `this node may not ${action}: ${reason}`, {
    outcome: "not-applied",
    details: { reason },
    hidden: { rejected },
  });
}

function bitsOf(rule: CheckedRule): number {
  return GROUP_ROLES.reduce((bits, role) => (isRestrictive(rule[role]) ? bits | RULE_BIT[role] : bits), 0);
}

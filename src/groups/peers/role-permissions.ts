import {
  ADMITTED,
  type Credentials,
  isRestrictive,
  type PeerDirectory,
  type PeerVerdict,
  type RuleWatch,
} from "../../discovery/index.ts";
import { type MosaikError, mosaikError, type ProblemReporter } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type CheckedRule, GROUP_ROLES, type GroupRole, RULE_BIT } from "./access-rule-options.ts";

const CLOSED: PeerVerdict = Object.freeze({ type: "undecided", reason: "this node has left the group" });
const OPTIONS: Readonly<Record<GroupRole, string>> = {
  member: "`require`",
  write: "`require.write`",
  vote: "`require.vote`",
};

export interface RolePermissionsOptions {
  readonly name: string;
  readonly selfId: PeerId;
  readonly rule: CheckedRule;
  readonly directory: Pick<PeerDirectory, "watch">;
  readonly problems: ProblemReporter;
  /** Called when a peer, or this node, has gained or lost a role. */
  readonly onChange: (peer: PeerId) => void;
}

/** The fields of a connected member that determine whether it may vote. */
interface Candidate {
  readonly peer: PeerId;
  readonly status: { readonly canVote: boolean; readonly isUnfit: boolean };
}

/**
 * Evaluates this node's `require` for the members of one group, including this node. Other members may have different
 * rules, for example during a deploy, so rules only control what is sent and appended, never what a replica applies.
 *
 * A role without a rule has no watch, so a group without `require` costs nothing.
 */
export class RolePermissions {
  readonly #options: RolePermissionsOptions;
  readonly #watches: Partial<Record<GroupRole, RuleWatch>> = {};
  #rule: CheckedRule;
  #bits: number;
  #isClosed = false;

  constructor(options: RolePermissionsOptions) {
    this.#options = options;
    this.#rule = options.rule;
    this.#bits = bitsOf(options.rule);
    for (const role of GROUP_ROLES) if (this.has(role)) this.#watchRoleRule(role, options.rule[role]);
  }

  get rule(): CheckedRule {
    return this.#rule;
  }

  /** The `RULE_BIT` of each role that has a restrictive rule. 0 without `require`. */
  get bits(): number {
    return this.#bits;
  }

  /** A verdict can change with time alone, as when a ticket expires. */
  get needsCheck(): boolean {
    return this.#bits !== 0;
  }

  has(role: GroupRole): boolean {
    return (this.#bits & RULE_BIT[role]) !== 0;
  }

  /** Whether a peer, or this node, has a role. */
  verdictOf(role: GroupRole, peer: PeerId): PeerVerdict {
    if (this.#bits === 0) return ADMITTED;
    if (this.#isClosed) return CLOSED;
    const member = this.#watches.member?.verdictOf(peer) ?? ADMITTED;
    if (role === "member" || member.type === "refused") return member;
    const own = this.#watches[role]?.verdictOf(peer) ?? ADMITTED;
    return own.type === "admitted" ? member : own;
  }

  ownVerdict(role: GroupRole): PeerVerdict {
    return this.verdictOf(role, this.#options.selfId);
  }

  admits(role: GroupRole, peer: PeerId): boolean {
    return this.verdictOf(role, peer).type === "admitted";
  }

  /** False while a validator is undecided. */
  refuses(role: GroupRole, peer: PeerId): boolean {
    return this.verdictOf(role, peer).type === "refused";
  }

  /** True if both the member's own rule and this node's rule allow it to form the group or vote. */
  mayVote({ peer, status }: Candidate): boolean {
    return status.canVote && !status.isUnfit && this.admits("vote", peer);
  }

  /**
   * Whether a peer may remove a voter or transfer leadership. Writers may, and so may voters, which control both
   * anyway.
   */
  managementVerdict(peer: PeerId, isVoter: boolean): PeerVerdict {
    return isVoter ? ADMITTED : this.verdictOf("write", peer);
  }

  /** Whether an inspection client, which has no discovery entry, satisfies the rule of this one role. */
  decide(shown: Credentials, role: GroupRole = "member"): PeerVerdict | Promise<PeerVerdict> {
    if (!this.has(role)) return ADMITTED;
    if (this.#isClosed) return CLOSED;
    return this.#watches[role]?.decide(shown) ?? ADMITTED;
  }

  onConnected({ peer }: { readonly peer: PeerId }): void {
    this.prepare(peer);
  }

  /** Asks the validators about a peer ahead of time, so that its first command does not wait for them. */
  prepare(peer: PeerId): void {
    this.verdictOf("write", peer);
    this.verdictOf("vote", peer);
  }

  /** @throws `not-allowed` if this node is denied the role. An undecided node passes */
  assertOwn(role: GroupRole, action: string): void {
    const verdict = this.ownVerdict(role);
    if (verdict.type === "refused") throw notAllowed(action, verdict.reason);
  }

  /**
   * Replaces the rule, or evaluates the same one again. Resolves within `LIMITS.evaluateMsMax`.
   *
   * @param holders - the peers that currently have each role. They keep it until the new rule has decided
   */
  async update(rule: CheckedRule, holders: Readonly<Record<GroupRole, readonly PeerId[]>>): Promise<void> {
    this.#rule = rule;
    this.#bits = bitsOf(rule);
    const watched = GROUP_ROLES.filter((role) => this.has(role) || this.#watches[role] !== undefined);
    await Promise.all(
      watched.map((role) => (this.#watches[role] ?? this.#watchRoleRule(role, {})).replace(rule[role], holders[role])),
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const watch of Object.values(this.#watches)) watch.close();
  }

  #watchRoleRule(role: GroupRole, rule: CheckedRule[GroupRole]): RuleWatch {
    const { directory, problems, name, onChange } = this.#options;
    const watch = directory.watch({ rule, subject: `${OPTIONS[role]} of group \`${name}\``, problems, onChange });
    this.#watches[role] = watch;
    return watch;
  }
}

/**
 * @param action - what this node may not do, as in "write to this group"
 * @param reason - why the rule denies it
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

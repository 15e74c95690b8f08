import { type AdmissionRule, asList, checkAdmissionRule } from "../../discovery/index.ts";
import { mosaikError, type Options } from "../../env/index.ts";

/**
 * Controls which nodes may join a group, and which members may write and vote. The member that receives a call and the
 * leader each enforce their own rule, so configure the same rule on all members.
 */
export type GroupRule = AdmissionRule &
  Options<{
    /** Which members may send commands. The others can only read and watch. Default: all members. */
    write: AdmissionRule;
    /** Which members may form the group, vote and lead. Default: all members. */
    vote: AdmissionRule;
  }>;

/** What a peer may do in a group. `write` and `vote` each need `member` as well. */
export type GroupRole = "member" | "write" | "vote";

export const GROUP_ROLES: readonly GroupRole[] = ["member", "write", "vote"];

/** The bits with which a member's status reports its rules. They must never change. */
export const RULE_BIT: Readonly<Record<GroupRole, number>> = { member: 1, write: 2, vote: 4 };

/** The option `require`, as one rule for each role. */
export type CheckedRule = Readonly<Record<GroupRole, AdmissionRule>>;

/** @throws `bad-option` */
export function checkGroupRule(rule: GroupRule | undefined): CheckedRule {
  return {
    member: checkAdmissionRule("require", rule, ["write", "vote"]),
    write: checkAdmissionRule("require.write", rule?.write),
    vote: checkAdmissionRule("require.vote", rule?.vote),
  };
}

/**
 * Rejects a second `join` with a different rule. Functions and validators are compared by identity, because the same source text may trust different keys.
 *
 * @throws `definition-conflict`
 */
export function assertSameRule(name: string, known: CheckedRule, given: CheckedRule): void {
  if (GROUP_ROLES.every((role) => isSame(known[role], given[role]))) return;
  const fix = "pass the same functions and validators, omit `require`, or change it with `group.update`";
  throw mosaikError(
    "definition-conflict",
    `group \`${name}\` is already open on this node with a different \`require\`: ${fix}`,
    {
      details: { name },
    },
  );
}

function isSame(a: AdmissionRule, b: AdmissionRule): boolean {
  return (
    a.where === b.where &&
    hasSameItems(asList(a.tags), asList(b.tags)) &&
    hasSameItems(asList(a.ticket), asList(b.ticket))
  );
}

function hasSameItems<T>(a: readonly T[], b: readonly T[]): boolean {
  return a.every((item) => b.includes(item)) && b.every((item) => a.includes(item));
}

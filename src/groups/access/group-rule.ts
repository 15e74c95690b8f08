import { type AdmissionRule, asList, checkAdmissionRule } from "../../discovery/index.ts";
import { mosaikError, type Options } from "../../env/index.ts";

/**
 * Who may be in a group, and which of those members may write and vote. The member that is asked checks it, and so does
 * the leader, each by its own rule. So give all members the same one.
 */
export type GroupRule = AdmissionRule &
  Options<{
    /** Who may send commands. Other members read and watch. Default: all members. */
    write: AdmissionRule;
    /** Who may found the group, vote and lead. Default: all members. */
    vote: AdmissionRule;
  }>;

/** What a peer may do in a group. `write` and `vote` each need `member` as well. */
export type GroupRole = "member" | "write" | "vote";

export const GROUP_ROLES: readonly GroupRole[] = ["member", "write", "vote"];

/** The bits by which a member's status tells which rules it has. They never change. */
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
 * Refuses a second `join` with another rule. Functions and validators are compared by identity, since equal source text may trust other keys.
 *
 * @throws `definition-conflict`
 */
export function assertSameRule(name: string, known: CheckedRule, given: CheckedRule): void {
  if (GROUP_ROLES.every((role) => isSame(known[role], given[role]))) return;
  const fix = "pass the same functions and validators, omit `require`, or change it with `group.update`";
  throw mosaikError("definition-conflict", `group \`${name}\` is already open on this node with a different \`require\`: ${fix}`, {
    details: { name },
  });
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

import { type AdmissionRule, asList, checkAdmissionRule } from "../../discovery/index.ts";
import { fieldsOf, mosaikError, type Options } from "../../env/index.ts";

/**
 * Controls which nodes may join a group, and which members may write and vote. The member that receives a call and the
 * leader each enforce their own rule, so configure the same rule on all members.
 *
 * Rules are re-evaluated when a node's tickets or tags change, when a ticket expires, and on `update`. While a
 * validator cannot decide, members keep their roles until their tickets expire, and new nodes wait.
 *
 * - A node that loses its membership is disconnected immediately, but keeps its data. If it was a voter, a learner
 *   replaces it.
 * - If it loses `write`, each in-flight call is either applied or fails with `not-allowed`. Its locks and leased keys
 *   expire with their leases. A voter without `write` still removes expired keys and reports its `maxBytes`.
 * - If it loses `vote`, it transfers leadership, and keeps its vote until an eligible learner has been promoted.
 *
 * A write is checked by the member that receives it and by the leader, each with its own rule. Every member forwards
 * the log to those that its own rule admits. Observers do this too, but `not-enforced` lists only voters.
 *
 * A new group waits to form until every joining node can be validated. It also waits for a rejected node, which might
 * be serving the group, unless that node reports that it is not. So a stray node with a different rule or secret can
 * block a first start or a restore, and `recover` then requires `force`. The `waiting` problem names that node. A node
 * that joins and then becomes unresponsive delays the start by 5 seconds.
 *
 * If you `join` a group that is already open on this node, you can omit `require`, and `secret` is ignored. Passing a
 * different rule throws `definition-conflict`.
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
    member: checkAdmissionRule("require", rule, fieldsOf<Omit<GroupRule, keyof AdmissionRule>>()(["write", "vote"])),
    write: checkAdmissionRule("require.write", rule?.write),
    vote: checkAdmissionRule("require.vote", rule?.vote),
  };
}

/**
 * Rejects a second `join` with a different rule. Functions and validators are compared by identity, because the same
 * source text may trust different keys.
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

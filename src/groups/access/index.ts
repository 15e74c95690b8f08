/** Access: who may be in a group, who may write, and who may vote, by this node's `require`. */

export { GroupRoles, notAllowed } from "./group-roles.ts";
export {
  assertSameRule,
  type CheckedRule,
  checkGroupRule,
  GROUP_ROLES,
  type GroupRole,
  type GroupRule,
  RULE_BIT,
} from "./group-rule.ts";

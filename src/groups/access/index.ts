/** Access control: which nodes may join a group, write and vote, according to this node's `require`. */

export { GroupRoles, type GroupRolesOptions, notAllowed } from "./group-roles.ts";
export {
  assertSameRule,
  type CheckedRule,
  checkGroupRule,
  GROUP_ROLES,
  type GroupRole,
  type GroupRule,
  RULE_BIT,
} from "./group-rule.ts";

/** The public API of groups: `groups.join`, the `Group` handle, its types and options, and the translation of calls into commands and reads. */

export { CallPacker } from "./call-packer.ts";
export { type GroupCode, GroupRegistry, type JoinedMember, THIS_CODE } from "./groups.ts";
export type {
  Consistency,
  Group,
  GroupStatus,
  Groups,
  GroupTuning,
  GroupUpdate,
  GroupWhen,
  LeadershipPreference,
  Member,
  OpenOptions,
  RecoverOptions,
  ReplicaWhen,
  Reset,
  RoleOptions,
} from "./types.ts";
export { allowUnhandledIn, mayStayUnhandledIn } from "./unhandled-errors.ts";

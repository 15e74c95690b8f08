import type { GroupMember } from "./group-member.ts";

/**
 * True if the application has closed a group or is closing it, but keeps others open. A node that shuts down announces
 * the close of all its members first, so this is false for each of them.
 *
 * @param member - undefined if the node no longer has the group
 */
export function isClosedByApplication(
  member: GroupMember | undefined,
  joined: readonly { readonly member: GroupMember }[],
): boolean {
  const isGone = member === undefined || (!isOpen(member) && member.shutdown.failure === undefined);
  return isGone && joined.some((other) => isOpen(other.member));
}

function isOpen({ isClosed, closeProtocol }: GroupMember): boolean {
  return !isClosed && closeProtocol.stage === "open";
}

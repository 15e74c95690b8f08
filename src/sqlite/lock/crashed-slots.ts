import type { JoinedMember } from "../../groups/index.ts";
import type { LockLine } from "./lock-line.ts";
import type { LockOwners } from "./lock-owners.ts";
import type { LockSlot } from "./writer-lock.ts";

/**
 * Makes the leader remove the slots of crashed processes, so that no write waits for their lease. Only the leader does,
 * because a process needs no other connection to use the lock.
 *
 * It sends the steps that the owner would have sent, once each. If one is lost, the lease still expires. If the owner
 * is alive after all, it asks again, and its commit is validated like any other.
 */
export function freeCrashedSlots(member: JoinedMember["member"], line: LockLine, owners: LockOwners): void {
  const { crashedPeers } = member;
  const freed = new WeakSet<LockSlot>();
  const isDue = (): boolean => !crashedPeers.isEmpty && member.isLeader;
  member.conditions.listen(() => isDue() && line.checkSoon());
  line.users.push(() => {
    for (const slot of isDue() ? line.state.tickets : []) {
      const peer = owners.peerOf(slot);
      if (peer === undefined || !crashedPeers.has(peer) || freed.has(slot)) continue;
      freed.add(slot);
      void line.send({ kind: slot.isTransaction ? "release" : "leave", id: slot.id }, slot.owner);
    }
    return false;
  });
}

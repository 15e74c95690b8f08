import type { JoinedMember } from "../../groups/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { LockLine } from "./lock-line.ts";
import type { LockOwners } from "./lock-owners.ts";
import type { LockSlot } from "./writer-lock.ts";

/**
 * Makes the leader remove the slots of crashed processes, so that no write waits for their lease. Only the leader does,
 * because a process needs no other connection to use the lock. While the first slot belongs to a suspect, the leader
 * dials it at each check of the line.
 *
 * It sends the steps that the owner would have sent, once each. If one is lost, the lease still expires.
 */
export function freeCrashedSlots(member: JoinedMember["member"], line: LockLine, owners: LockOwners): void {
  const { crashedPeers } = member;
  const freed = new WeakSet<LockSlot>();
  const findSuspect = (): PeerId | undefined => {
    const [first] = line.state.tickets;
    const peer = first === undefined || freed.has(first) || !member.isLeader ? undefined : owners.peerOf(first);
    return peer !== undefined && crashedPeers.suspects(peer) ? peer : undefined;
  };
  let dialled: PeerId | undefined;
  member.conditions.listen(() => findSuspect() !== dialled && line.checkSoon());
  line.users.push(() => {
    dialled = findSuspect();
    if (dialled !== undefined) member.connections.dialNow(dialled);
    return dialled !== undefined;
  });
  crashedPeers.onCrash = (peer) => {
    for (const slot of member.isLeader ? line.state.tickets : []) {
      if (owners.peerOf(slot) !== peer || freed.has(slot)) continue;
      freed.add(slot);
      void line.send({ kind: slot.isTransaction ? "release" : "leave", id: slot.id }, slot.owner);
    }
  };
}

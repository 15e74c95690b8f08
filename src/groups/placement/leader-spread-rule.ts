import { hashBytes, type PeerId, type UniqueId } from "../../identity/index.ts";

/** One of a node's groups, as that node sees it. */
export interface Placement {
  readonly id: UniqueId;
  readonly leader: PeerId;
  /** Sorted. */
  readonly voters: readonly PeerId[];
  /** The voters that may take over. Empty unless the node leads the group and may move it. */
  readonly candidates: readonly PeerId[];
}

export interface Move<G extends Placement> {
  readonly group: G;
  readonly to: PeerId;
  /** How many more groups the node leads than `to`, among those in which both vote. */
  readonly surplus: number;
}

/**
 * Lists the leadership transfers that would even out the load between `self` and another voter, best first. The list is
 * outdated after any one of them.
 *
 * A transfer needs a surplus of at least two over its target, among the groups in which both vote. That rule could
 * cycle, because each pair of nodes counts different groups. So a transfer must also make progress among the groups
 * that have the same voters as the moved one: it either makes them more even, or leaves them equally even and moves up
 * a ranking that all nodes share. Both can happen only a finite number of times.
 */
export function movesOf<G extends Placement>(self: PeerId, groups: readonly G[]): Move<G>[] {
  const surplusOver = new Map<PeerId, number>();
  const ledByVoters = new Map<string, Map<PeerId, number>>();
  for (const { leader, voters } of groups) {
    if (!voters.includes(self)) continue;
    if (leader === self) for (const voter of voters) add(surplusOver, voter, 1);
    else if (voters.includes(leader)) add(surplusOver, leader, -1);
    const key = voters.join();
    const led = ledByVoters.get(key) ?? new Map<PeerId, number>();
    ledByVoters.set(key, led);
    add(led, leader, 1);
  }
  const moves: Move<G>[] = [];
  for (const group of groups) {
    for (const to of group.candidates) {
      const surplus = surplusOver.get(to) ?? 0;
      if (surplus < 2) continue;
      const led = ledByVoters.get(group.voters.join());
      const gap = (led?.get(self) ?? 0) - (led?.get(to) ?? 0);
      if (gap >= 2 || (gap === 1 && rankOf(group, to) > rankOf(group, self))) moves.push({ group, to, surplus });
    }
  }
  return moves.sort((a, b) => b.surplus - a.surplus);
}

function add(counts: Map<PeerId, number>, peer: PeerId, amount: number): void {
  counts.set(peer, (counts.get(peer) ?? 0) + amount);
}

/** Every version must rank alike, or nodes of two versions could pass a group back and forth. */
function rankOf({ id }: Placement, peer: PeerId): number {
  return Buffer.from(hashBytes(`mosaik/leader-rank/1/${id}/${peer}`)).readUIntBE(0, 6);
}

import { describePeer } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type MemberId, majority } from "../../raft/index.ts";
import type { Storage } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { StoreSlot } from "../formation/store-slot.ts";
import { isNewer } from "../formation/successor-rule.ts";
import { peerOf } from "../log/member-id.ts";
import { isQuarantineReason } from "../peers/known-stores.ts";

/** A member that rejects this store does so again at each dial, which is at most five seconds later. */
const REJECTION_MS = 15_000;
/** A dialer rejects a store only after this member has adopted the link, so a younger connection proves nothing. */
const ACCEPTED_AFTER_MS = 1_000;
/**
 * A store that this process created is given up only after it has been rejected this long. The time doubles, because a
 * copy may keep displacing it.
 */
const OWN_CREATION_MS = 30_000;

/**
 * Reacts when other members reject this member's store as stale.
 *
 * Since 0.5.0 they have checked that the other voters are a quorum (`StaleStores`). Earlier versions reject the store
 * regardless, so this member checks that itself. Until then it stays out of elections, because two stale stores could
 * elect each other.
 */
export class OwnStoreRejections {
  readonly #context: MemberContext;
  readonly #store: StoreSlot;
  readonly #rejections = new Map<
    PeerId,
    { readonly storage: Storage; readonly sinceMs: number; readonly lastMs: number }
  >();
  #ownCreationMs = OWN_CREATION_MS;

  constructor(context: MemberContext, store: StoreSlot) {
    this.#context = context;
    this.#store = store;
  }

  /**
   * False if this member must ignore the peer in elections. A member that has rejected this store knows better, and may
   * be elected once it connects.
   */
  mayElectWith(peer: PeerId): boolean {
    return this.#rejections.size === 0 || !this.#mayBeCopy || this.#rejections.has(peer);
  }

  /** A store that this process created is no copy. Its rejection may be a late one, for the previous store. */
  get #mayBeCopy(): boolean {
    return (this.#store.storage?.openingCount ?? 0) > 1;
  }

  onRejected(by: PeerId, reason: string): void {
    const { storage } = this.#store;
    if (storage === undefined) return;
    if (isQuarantineReason(reason, storage.storeId)) return this.#store.quarantineAsStale(by);
    if (isQuarantineReason(reason)) return;
    const lastMs = this.#context.env.clock.monotonicMs();
    const known = this.#rejections.get(by);
    this.#rejections.set(by, { storage, sinceMs: known?.storage === storage ? known.sinceMs : lastMs, lastMs });
    this.tick();
  }

  tick(): void {
    if (this.#rejections.size === 0) return;
    const { connections, problems } = this.#context;
    for (const [peer, { storage }] of this.#rejections)
      if (storage !== this.#store.storage || this.#isSettledWith(peer)) this.#rejections.delete(peer);
    const [first] = this.#rejections;
    if (first === undefined) return problems.end("store-rolled-back", "");
    if ([...this.#rejections.keys()].some((peer) => connections.get(peer) !== undefined)) return;
    const [by, { sinceMs, lastMs }] = first;
    if (!this.#mayBeCopy && lastMs - sinceMs < this.#ownCreationMs) return;
    if (!this.#areOthersQuorum) return this.#report(by);
    if (!this.#mayBeCopy) this.#ownCreationMs *= 2;
    problems.withdraw("store-rolled-back", "");
    this.#store.quarantineAsStale(by);
  }

  /**
   * True once the peer has accepted this store, and no election can lose its entries. Its silence settles nothing for a
   * store that may be a copy.
   */
  #isSettledWith(peer: PeerId): boolean {
    const connection = this.#context.connections.get(peer);
    if (connection === undefined) return !this.#mayBeCopy && !this.#isRejectedBy(peer);
    if (this.#context.env.clock.monotonicMs() - connection.sinceUs / 1_000 < ACCEPTED_AFTER_MS) return false;
    const own = this.#store.raftNode?.driver.raft.last;
    return own === undefined || connection.status.leader !== undefined || !isNewer(connection.status.last, own);
  }

  #isRejectedBy(peer: PeerId): boolean {
    return (
      this.#context.env.clock.monotonicMs() - (this.#rejections.get(peer)?.lastMs ?? Number.NEGATIVE_INFINITY) <
      REJECTION_MS
    );
  }

  /**
   * Counts the voters that reject this store, and those that have a leader without it. A stale store that is rejected
   * too has none.
   */
  get #areOthersQuorum(): boolean {
    const { raftNode } = this.#store;
    if (raftNode?.role !== "voter") return true;
    const { connections, selfId } = this.#context;
    const isServing = (voter: MemberId): boolean => {
      const connection = connections.get(peerOf(voter));
      return connection?.member === voter && (connection.status.leader ?? selfId) !== selfId;
    };
    const others = raftNode.voters.filter((voter) => this.#isRejectedBy(peerOf(voter)) || isServing(voter));
    return others.length >= majority(raftNode.voters.length);
  }

  #report(by: PeerId): void {
    const { name, directory, problems } = this.#context;
    const who = describePeer(by, directory.get(by));
    const what = `this node's store of group \`${name}\` is an older copy, which ${who} rejects although the group needs its vote`;
    problems.begin("store-rolled-back", "", `${what}: start the missing voters, and upgrade or restart that node`, {
      quietMs: ACCEPTED_AFTER_MS,
    });
  }
}

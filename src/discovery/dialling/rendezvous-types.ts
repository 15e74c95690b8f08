import type { PeerId } from "../../identity/index.ts";
import type { RendezvousItem } from "../options/index.ts";
import type { FoundAddress } from "./find-addresses.ts";

/**
 * A place where nodes announce themselves and find each other without an address: the local network, or the DHT.
 * `src/rendezvous` implements it.
 */
export interface Rendezvous {
  /**
   * The other nodes that are announced now. Each has an id, so that only this node can answer there. The list is
   * bounded.
   */
  readonly found: readonly FoundAddress[];
  /**
   * The search works and shows no sign of a live node. So this node may form a group by itself, unless one of `found`
   * answers.
   */
  readonly isSettled: boolean;
  /** Why the search cannot work, and what to do about it. It completes "this node cannot find others: ". */
  readonly problem: string | undefined;
  /** Searches again. Called about every 5 s while this node has no neighbours, and at each check for unknown peers. */
  look(): void;
  /**
   * Called every 5 s and after `network.update`, because the node's addresses, interfaces or secrets may have changed.
   */
  refresh(): void;
  /** Withdraws the announcement. Resolves within 700 ms, and never rejects. */
  close(): Promise<void>;
}

/**
 * @param onChange - called after `found`, `isSettled` or `problem` has changed, but not during this call or after
 * `close`
 * @param isUnreachable - whether the last dial of each address that was found for this peer has failed
 */
export type OpenRendezvous = (
  item: RendezvousItem,
  onChange: () => void,
  isUnreachable?: (peer: PeerId) => boolean,
) => Rendezvous;

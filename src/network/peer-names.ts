import { describePeer, type PeerDirectory } from "../discovery/index.ts";
import type { PeerId } from "../identity/index.ts";

/** How many peers are remembered after they have left. The most recent are kept. */
const DEPARTED_MAX = 1_024;

/**
 * The names of this node and its peers, including those that have left, because records such as jobs outlast the nodes
 * that they refer to. Nothing is stored, so a node knows only the peers that it has seen since its start.
 */
export class PeerNames {
  readonly #directory: PeerDirectory;
  /** In the order in which they left. */
  readonly #departed = new Map<PeerId, string>();

  constructor(directory: PeerDirectory) {
    this.#directory = directory;
    directory.onChange(({ type, entry: { id, name } }) => {
      this.#departed.delete(id);
      if (type !== "left" || name === "") return;
      this.#departed.set(id, name);
      if (this.#departed.size > DEPARTED_MAX) this.#departed.delete(this.#departed.keys().next().value as PeerId);
    });
  }

  nameOf(peer: PeerId): string | undefined {
    return this.#find(peer).name || undefined;
  }

  /** Never says "this node", so that all nodes word a shared problem alike, and the status shows it once. */
  describe(peer: PeerId): string {
    return describePeer(peer, this.#find(peer));
  }

  #find(peer: PeerId): { readonly name: string; readonly addresses: readonly string[] } {
    const entry = peer === this.#directory.selfId ? this.#directory.self : this.#directory.get(peer);
    return entry ?? { name: this.#departed.get(peer) ?? "", addresses: [] };
  }
}

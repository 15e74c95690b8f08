import type { PeerDirectory } from "../discovery/index.ts";
import { LIMITS } from "../env/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import type { TopicMesh } from "./mesh.ts";

/**
 * Decides whether a node that has just opened a topic is still connecting. A quick refusal ends that, but silence does
 * not.
 */
export class FirstLinks {
  readonly #directory: PeerDirectory;
  readonly #mesh: Pick<TopicMesh, "links" | "pending">;
  readonly #topic: UniqueId;
  /** The peers whose dial was in flight for long. */
  readonly #slow = new Set<PeerId>();
  /** How long the node took to get an answer from a bootstrap address. */
  #joiningMs = 0;

  constructor(directory: PeerDirectory, mesh: Pick<TopicMesh, "links" | "pending">, topic: UniqueId) {
    this.#directory = directory;
    this.#mesh = mesh;
    this.#topic = topic;
  }

  /**
   * Must be called every few milliseconds.
   *
   * @param ageMs - the time since the topic was opened
   */
  arePending(ageMs: number): boolean {
    const { isJoining, isBootstrapped } = this.#directory;
    const { links, pending } = this.#mesh;
    if (isJoining) this.#joiningMs = ageMs;
    if (ageMs >= LIMITS.subscribeWaitMs) for (const peer of pending) this.#slow.add(peer);
    if (isJoining || pending.length > 0) return true;
    if (!isBootstrapped && this.#joiningMs >= LIMITS.subscribeWaitMs) return true;
    if (this.#directory.producing(this.#topic).some(({ id }) => this.#slow.has(id) && !links.has(id))) return true;
    return [...links.values()].some(({ sender }) => !sender.hasInterests);
  }
}

import { LIMITS } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { LinkSender } from "./link-sender.ts";

/**
 * What a node publishes while it is still connecting to the peers of a topic that it has just opened. Each of them gets
 * these messages once it has sent its interests, so that a script can publish and close without waiting for its links.
 */
export class EarlyMessages {
  readonly #messages: { readonly channel: string; readonly encoded: Uint8Array }[] = [];
  /** The peers that have got all messages so far, and get the later ones directly. */
  readonly #served = new Set<PeerId>();
  #bytes = 0;
  /** False once a message did not fit. Peers that connect later then get none, and report a loss. */
  isComplete = true;

  get isEmpty(): boolean {
    return this.isComplete && this.#messages.length === 0;
  }

  /** Whether the peer is still to get all messages so far. */
  awaits(peer: PeerId): boolean {
    return this.isComplete && !this.#served.has(peer);
  }

  add(channel: string, encoded: Uint8Array): void {
    this.#bytes += encoded.length;
    this.isComplete &&= this.#messages.length < LIMITS.topicQueuedMax && this.#bytes <= LIMITS.topicQueuedBytesMax;
    if (this.isComplete) this.#messages.push({ channel, encoded });
    else this.#messages.length = 0;
  }

  serve(peer: PeerId, sender: LinkSender): void {
    if (!sender.hasInterests || !this.awaits(peer)) return;
    this.#served.add(peer);
    for (const { channel, encoded } of this.#messages) sender.offer(channel, encoded);
    sender.flush();
  }
}

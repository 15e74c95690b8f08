import { LIMITS } from "../env/index.ts";
import type { PeerLink } from "../matching/index.ts";
import { DecodeError } from "../wire/index.ts";
import type { LinkReceiver } from "./link-receiver.ts";
import type { LinkSender } from "./link-sender.ts";
import {
  decodeChanges,
  decodeConfirm,
  decodeSequences,
  encodeChanges,
  encodeConfirm,
  type Interest,
  TOPIC_FRAME,
} from "./messages.ts";

export interface TopicLinkOptions {
  readonly link: PeerLink;
  readonly sender: LinkSender;
  readonly receiver: LinkReceiver;
  readonly sinceMs: number;
  /** The current interests of this node. */
  readonly interests: ReadonlyMap<number, Interest>;
  readonly hasPublished: () => boolean;
  readonly onConfirmed: () => void;
  /** Called when the peer's interests have changed, or the link has drained. */
  readonly onProgress: () => void;
}

/**
 * The admitted link to one peer. It keeps the peer informed of this node's interests, which bypass the queue of
 * messages and are never dropped.
 */
export class TopicLink {
  readonly sender: LinkSender;
  readonly receiver: LinkReceiver;
  readonly sinceMs: number;
  readonly #options: TopicLinkOptions;
  /**
   * The changes that are not sent yet. A removal cancels its addition, so a stalled link holds no more than the
   * interests themselves.
   */
  readonly #added: Map<number, Interest>;
  readonly #removed: number[] = [];
  /** The first frame is sent even without interests, because the peer's first `publish` waits for it. */
  #hasChanges = true;
  #isFull = false;

  constructor(options: TopicLinkOptions) {
    this.#options = options;
    this.sender = options.sender;
    this.receiver = options.receiver;
    this.sinceMs = options.sinceMs;
    this.#added = new Map(options.interests);
  }

  add(interest: Interest): void {
    this.#added.set(interest.id, interest);
    this.#hasChanges = true;
  }

  remove({ id }: Interest): void {
    this.receiver.forget(id);
    if (this.#added.delete(id)) return;
    this.#removed.push(id);
    this.#hasChanges = true;
  }

  /** Sends the changes and messages of this tick. */
  flush(): void {
    this.#sendChanges();
    this.sender.flush();
  }

  /** @throws DecodeError */
  onFrame(kind: number, payload: Uint8Array): void {
    if (kind === TOPIC_FRAME.values) this.receiver.onValues(payload);
    else if (kind === TOPIC_FRAME.changes) this.#onChanges(payload);
    else if (kind === TOPIC_FRAME.sequences) this.receiver.onSkipped(decodeSequences(payload));
    else if (kind === TOPIC_FRAME.confirm) {
      this.receiver.onConfirm(decodeConfirm(payload));
      this.#options.onConfirmed();
    } else throw new DecodeError(`unexpected frame kind ${kind}`);
  }

  onDrain(): void {
    this.#isFull = false;
    this.#sendChanges();
    this.sender.onDrain();
    this.#options.onProgress();
  }

  /** @returns whether all messages that it received were delivered */
  end(): boolean {
    this.sender.end();
    return this.receiver.end();
  }

  #onChanges(payload: Uint8Array): void {
    const { link, hasPublished, onProgress } = this.#options;
    const changes = decodeChanges(payload);
    this.sender.apply(changes);
    const id = changes.added.at(-1)?.id;
    if (id !== undefined) link.send(TOPIC_FRAME.confirm, encodeConfirm({ id, hasPublished: hasPublished() }));
    onProgress();
  }

  #sendChanges(): void {
    while (this.#hasChanges && !this.#isFull) {
      // Removals go first, because a channel may have been subscribed again.
      const removed = this.#removed.splice(0, LIMITS.topicChangesMax);
      const added: Interest[] = [];
      for (const interest of this.#added.values()) {
        if (removed.length + added.length === LIMITS.topicChangesMax) break;
        added.push(interest);
        this.#added.delete(interest.id);
      }
      this.#hasChanges = this.#removed.length + this.#added.size > 0;
      const payload = encodeChanges({ removed, added, isComplete: !this.#hasChanges });
      this.#isFull = !this.#options.link.send(TOPIC_FRAME.changes, payload);
    }
  }
}

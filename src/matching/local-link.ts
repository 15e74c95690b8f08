import { LIMITS, type Scope } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import {
  CLOSE,
  DecodeError,
  type Frame,
  type Link,
  type LinkClose,
  type LinkHandlers,
  splitFrame,
} from "../wire/index.ts";

/** The part of a link that streams and services use. Links to other nodes and links within this node both have it. */
export type PeerLink = Pick<
  Link,
  | "remoteId"
  | "remoteAddress"
  | "relay"
  | "isOpen"
  | "isSilent"
  | "sentBytes"
  | "queuedBytes"
  | "isMidFrame"
  | "start"
  | "send"
  | "sendEncoded"
  | "flush"
  | "pause"
  | "resume"
  | "close"
>;

export interface LocalLinkOptions {
  /** The id of this node, which is at both ends. */
  readonly peerId: PeerId;
  /** The scope's timers deliver the frames, each time in a later tick. */
  readonly scope: Scope;
  /** Reports an error of a handler that is not a `DecodeError`. */
  readonly onBug: (cause: unknown) => void;
}

/** Creates a link within this node. The two ends behave like a link over the network. */
export function localLinks(options: LocalLinkOptions): readonly [PeerLink, PeerLink] {
  const a = new LocalEnd(options);
  const b = new LocalEnd(options);
  a.other = b;
  b.other = a;
  return [a, b];
}

/**
 * One end of a link within this node.
 *
 * 1. Frames arrive in order, each once, in a later tick than they were sent in.
 * 2. `onClose` follows the last frame, once, in a later tick. Nothing follows it.
 */
class LocalEnd implements PeerLink {
  other!: LocalEnd;
  readonly remoteId: PeerId;
  readonly isMidFrame = false;
  readonly remoteAddress = "this node";
  readonly isSilent = false;
  readonly #scope: Scope;
  readonly #onBug: (cause: unknown) => void;
  #handlers: LinkHandlers | undefined;
  /** Frames on their way to this end. */
  #frames: Frame[] = [];
  #bytes = 0;
  sentBytes = 0;
  #end: LinkClose | undefined;
  #isPaused = false;
  #isScheduled = false;
  #isReported = false;
  /** Whether `send` returned false, and `onDrain` has not been called since. */
  #awaitsDrain = false;

  constructor({ peerId, scope, onBug }: LocalLinkOptions) {
    this.remoteId = peerId;
    this.#scope = scope;
    this.#onBug = onBug;
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }
  get queuedBytes(): number {
    return this.other.#bytes;
  }

  start(handlers: LinkHandlers): void {
    this.#handlers = handlers;
    this.#scheduleDelivery();
  }

  send(kind: number, payload: Uint8Array): boolean {
    return this.#sendFrame({ kind, payload });
  }

  sendEncoded(frame: Uint8Array): boolean {
    // A copy, because the receiver keeps values that point into the frame, and the sender may reuse its buffer.
    return this.#sendFrame(splitFrame(new Uint8Array(frame)));
  }

  #sendFrame(frame: Frame): boolean {
    const { payload } = frame;
    if (!this.isOpen) return false;
    const { other } = this;
    other.#frames.push(frame);
    other.#bytes += payload.length;
    this.sentBytes += payload.length;
    other.#scheduleDelivery();
    this.#awaitsDrain = other.#bytes >= LIMITS.consumerLinkBytes;
    return !this.#awaitsDrain;
  }

  /** Frames are always delivered in the next tick. */
  flush(): void {}

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#scheduleDelivery();
  }

  async close(code: number, reason: string): Promise<void> {
    if (this.#isReported || this.#end?.by === "us") return;
    // This also holds if the other end closed first. Frames that it sent before are dropped then.
    this.#end = { code, reason, by: "us" };
    this.#frames = [];
    this.#bytes = 0;
    this.#scheduleDelivery();
    this.other.#endWithReason({ code, reason, by: "peer" });
  }

  #endWithReason(end: LinkClose): void {
    this.#end ??= end;
    this.#scheduleDelivery();
  }

  #scheduleDelivery(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#scope.after(0, () => {
      this.#isScheduled = false;
      this.#deliverFrames();
    });
  }

  #deliverFrames(): void {
    const handlers = this.#handlers;
    if (handlers === undefined) return;
    // Frames that arrive meanwhile wait for the next tick, so that other work can run in between.
    for (let left = this.#frames.length; left > 0 && !this.#isPaused; left--) {
      const frame = this.#frames.shift();
      if (frame === undefined) break;
      this.#bytes -= frame.payload.length;
      this.#runGuarded(() => handlers.onFrame(frame.kind, frame.payload));
    }
    if (this.#frames.length === 0 && this.other.#awaitsDrain && this.other.isOpen) {
      this.other.#awaitsDrain = false;
      this.#runGuarded(() => this.other.#handlers?.onDrain?.());
    }
    const end = this.#end;
    if (end === undefined || this.#isReported || (this.#isPaused && end.by !== "us") || this.#frames.length > 0) return;
    this.#isReported = true;
    this.#runGuarded(() => handlers.onClose(end));
  }

  #runGuarded(handler: () => void): void {
    try {
      handler();
    } catch (cause) {
      if (cause instanceof DecodeError) void this.close(cause.closeCode, cause.message);
      else {
        void this.close(CLOSE.cancelled, "a handler failed");
        this.#onBug(cause);
      }
    }
  }
}

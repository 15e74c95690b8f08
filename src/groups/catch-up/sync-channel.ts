import { LIMITS, type Scope, type Timer } from "../../env/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { SnapshotOffer } from "../peers/frame-codecs.ts";
import type { SyncFrame, SyncRefusal } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { bytesOf, sessionBytesMax } from "./sync-messages.ts";

const REFUSALS: Readonly<Record<SyncRefusal, string>> = {
  failed: "the provider failed; see its log",
  unsupported: "the provider has no `sync` for this version of the state machine",
  gone: "the provider no longer has the snapshot",
  busy: "the provider serves too many sessions",
};

/**
 * Why a session ended.
 *
 * - `provider`: a different provider may succeed.
 * - `unsupported`: the same, but it does not count as an attempt.
 * - `session`: the application's code on this member is at fault.
 * - `declined`, `over`: nothing is wrong.
 */
export class SyncEnd extends Error {
  override readonly name = "AbortError";
  readonly kind: "provider" | "unsupported" | "session" | "declined" | "over";

  constructor(kind: SyncEnd["kind"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}

interface Call {
  readonly frame: SyncFrame;
  readonly resolve: (reply: Uint8Array) => void;
}

export interface SyncChannelOptions {
  readonly scope: Scope;
  readonly connection: MemberConnection;
  readonly session: number;
  readonly incarnation: IncarnationId;
  readonly offer: SnapshotOffer;
}

/** One session's connection to its provider. It matches replies to requests, and enforces the session's limits. */
export class SyncChannel {
  readonly connection: MemberConnection;
  /** Bytes of requests and replies so far. */
  bytes = 0;
  readonly #options: SyncChannelOptions;
  readonly #controller = new AbortController();
  readonly #deadline: Timer;
  readonly #inFlight: Call[] = [];
  /** Calls from `#next` on wait until fewer are in flight. The limit on the session's bytes bounds them. */
  #queue: Call[] = [];
  #next = 0;
  #idleTimer: Timer | undefined;
  #isSessionRunning = false;

  constructor(options: SyncChannelOptions) {
    const { scope, connection, session, incarnation, offer } = options;
    this.#options = options;
    this.connection = connection;
    this.#deadline = scope.after(LIMITS.syncSessionMsMax, () =>
      this.end(new SyncEnd("session", `the session took more than ${LIMITS.syncSessionMsMax} ms`)),
    );
    connection.send({ type: "sync-open", session, incarnation, index: offer.index });
  }

  /** Aborts with a `SyncEnd`. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** While the application's session runs, it must keep making requests. */
  set isSessionRunning(isRunning: boolean) {
    this.#isSessionRunning = isRunning;
    this.#restartTimeout();
  }

  /**
   * Sends a request, or asks for the next part of the snapshot's head if there is no data. After the end, calls never
   * settle: a rejection would reach promises that the application derived from them and no longer awaits, and end the
   * process.
   */
  call(data?: Uint8Array): Promise<Uint8Array> {
    const { session } = this.#options;
    const frame: SyncFrame =
      data === undefined ? { type: "sync-head", session } : { type: "sync-request", session, data };
    return new Promise((resolve) => {
      if (!this.#countBytesOrEndSession(frame)) return;
      this.#queue.push({ frame, resolve });
      this.#sendQueuedRequests();
      if (this.#inFlight.length === 1) this.#restartTimeout();
    });
  }

  onFrame(connection: MemberConnection, frame: SyncFrame & { type: "sync-reply" | "sync-refused" }): void {
    if (connection !== this.connection || frame.session !== this.#options.session) return;
    if (frame.type === "sync-refused")
      return this.end(new SyncEnd(frame.reason === "unsupported" ? "unsupported" : "provider", REFUSALS[frame.reason]));
    if (!this.#countBytesOrEndSession(frame)) return;
    const call = this.#inFlight.shift();
    if (call === undefined) return this.end(new SyncEnd("provider", "the provider sent a reply without a request"));
    call.resolve(frame.data);
    this.#sendQueuedRequests();
    this.#restartTimeout();
  }

  /** Only the first call has an effect. */
  end(end: SyncEnd): void {
    if (this.signal.aborted) return;
    this.#deadline.cancel();
    this.#idleTimer?.cancel();
    if (this.connection.isOpen) this.connection.send({ type: "sync-close", session: this.#options.session });
    this.#inFlight.length = 0;
    this.#queue = [];
    this.#controller.abort(end);
  }

  /** @returns false if the session has ended, possibly because of this frame */
  #countBytesOrEndSession(frame: SyncFrame): boolean {
    if (this.signal.aborted) return false;
    this.bytes += bytesOf(frame);
    const max = sessionBytesMax(this.#options.offer.bytes);
    if (this.bytes <= max) return true;
    this.end(new SyncEnd("session", `the session transferred more than ${max} bytes, which exceeds the snapshot`));
    return false;
  }

  #sendQueuedRequests(): void {
    while (this.#next < this.#queue.length && this.#inFlight.length < LIMITS.syncRequestsInFlightMax) {
      const call = this.#queue[this.#next++] as Call;
      this.#inFlight.push(call);
      this.connection.send(call.frame);
    }
    if (2 * this.#next < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#next);
    this.#next = 0;
  }

  /** Restarts the timeout of the side that must act next. */
  #restartTimeout(): void {
    this.#idleTimer?.cancel();
    const isWaiting = this.#inFlight.length > 0;
    if (this.signal.aborted || !(isWaiting || this.#isSessionRunning)) return;
    const ms = LIMITS.syncIdleMs;
    this.#idleTimer = this.#options.scope.after(ms, () => {
      if (isWaiting) this.end(new SyncEnd("provider", `the provider did not reply within ${ms} ms`));
      else this.end(new SyncEnd("session", `the session neither finished nor made a request for ${ms} ms`));
    });
  }
}

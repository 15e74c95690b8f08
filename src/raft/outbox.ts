import type { Envelope, MemberId, RaftMessage, Ready } from "./types.ts";

/** The outgoing messages of one step, grouped by what they must wait for. */
export class Outbox {
  readonly #self: MemberId;
  #now: Envelope[] = [];
  #afterHardState: Envelope[] = [];
  #afterPersist: Envelope[] = [];

  constructor(self: MemberId) {
    this.#self = self;
  }

  send(to: MemberId, message: RaftMessage): void {
    this.#now.push({ from: this.#self, to, message });
  }

  /** For a message that promises only the current term or vote, and no entries. */
  sendAfterHardState(to: MemberId, message: RaftMessage): void {
    this.#afterHardState.push({ from: this.#self, to, message });
  }

  /** For a message that promises entries or a snapshot. */
  sendAfterPersist(to: MemberId, message: RaftMessage): void {
    this.#afterPersist.push({ from: this.#self, to, message });
  }

  /** Returns the messages once the step's write is known. Those that need no pending write can be sent immediately. */
  take({ isHardStateDurable, isIdle }: { readonly isHardStateDurable: boolean; readonly isIdle: boolean }): Sendings {
    const afterHardState = this.#afterHardState;
    const afterPersist = this.#afterPersist;
    const send = this.#now;
    if (isHardStateDurable) send.push(...afterHardState);
    if (isIdle) send.push(...afterPersist);
    // The driver keeps the returned arrays until its write is done, so later messages go to new ones.
    if (send.length > 0) this.#now = [];
    if (afterHardState.length > 0) this.#afterHardState = [];
    if (afterPersist.length > 0) this.#afterPersist = [];
    return {
      send: send.length > 0 ? send : NONE,
      sendAfterHardState: isHardStateDurable || afterHardState.length === 0 ? NONE : afterHardState,
      sendAfterPersist: isIdle || afterPersist.length === 0 ? NONE : afterPersist,
    };
  }
}

type Sendings = Pick<Ready, "send" | "sendAfterHardState" | "sendAfterPersist">;

const NONE: readonly Envelope[] = Object.freeze([]);

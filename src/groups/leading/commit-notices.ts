import type { Env, Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Entry, Envelope, MemberId, Raft } from "../../raft/index.ts";
import { peerOf, sessionOf } from "../entries/index.ts";
import type { Replica } from "../replica/index.ts";

/** The longest time by which a follower learns of a commit late. */
const DELAY_MS = 5;
/** If commits are further apart than this, the next entry rarely comes in time, and a delay would only add a timer. */
const BUSY_GAP_US = 2_000 * DELAY_MS;

export interface CommitNoticesOptions {
  readonly env: Pick<Env, "clock" | "after">;
  readonly raft: Pick<Raft, "role" | "voters">;
  readonly replica: Pick<Replica, "index" | "position" | "awaitedPosition" | "sessions">;
  readonly send: (envelopes: readonly Envelope[]) => void;
}

/**
 * Delays the messages that only announce a commit to a follower that does not wait for it. In a busy group the next append carries the commit index
 * anyway, which saves that follower a wake-up. To Raft this is a message that is delayed or lost, so safety does not depend on it.
 */
export class CommitNotices {
  readonly #o: CommitNoticesOptions;
  readonly #delayed = new Map<MemberId, Envelope>();
  #timer: Timer | undefined;
  /** The peers that wait for the commit of this step. Undefined if any may. */
  #waiting: readonly PeerId[] | undefined;
  /** The round of the last append. An empty append with a later round is a heartbeat, and needs a reply. */
  #round = 0;
  #commitUs = Number.NEGATIVE_INFINITY;
  #position = 0;

  constructor(options: CommitNoticesOptions) {
    this.#o = options;
  }

  /** Called after the entries were passed to the replica, and before the messages of their step are sent. */
  onCommitted(entries: readonly Entry[]): void {
    if (this.#o.raft.role !== "leader") return;
    const nowUs = this.#o.env.clock.monotonicUs();
    this.#waiting = nowUs - this.#commitUs <= BUSY_GAP_US ? this.#waitingFor(entries) : undefined;
    this.#commitUs = nowUs;
    this.#position = this.#o.replica.position;
  }

  /** Sends the messages of a step, except for the notices that can wait. */
  send(envelopes: readonly Envelope[]): void {
    const waiting = this.#waiting;
    const round = this.#round;
    this.#waiting = undefined;
    const due: Envelope[] = [];
    for (const envelope of envelopes) {
      const { to, message } = envelope;
      if (message.type === "append") {
        this.#round = message.round;
        if (message.entries.length === 0 && message.round === round && waiting?.includes(peerOf(to)) === false) {
          this.#delayed.set(to, envelope);
          continue;
        }
        this.#delayed.delete(to);
      } else if (this.#delayed.size > 0) this.release(to);
      due.push(envelope);
    }
    if (due.length > 0) this.#o.send(due);
    if (this.#delayed.size > 0) this.#timer ??= this.#o.env.after(DELAY_MS, () => this.#releaseAll());
    else this.stop();
  }

  /** Sends the delayed notice to a member, because it now waits for the commit index. */
  release(member: MemberId): void {
    const notice = this.#delayed.get(member);
    if (notice === undefined) return;
    this.#delayed.delete(member);
    this.#o.send([notice]);
    if (this.#delayed.size === 0) this.stop();
  }

  /** Drops the delayed notices, and cancels the timer. */
  stop(): void {
    if (this.#timer === undefined) return;
    this.#delayed.clear();
    this.#timer.cancel();
    this.#timer = undefined;
  }

  #releaseAll(): void {
    for (const member of [...this.#delayed.keys()]) this.release(member);
  }

  /** The voters whose commands these are. Undefined if other members may wait for them too. */
  #waitingFor(entries: readonly Entry[]): readonly PeerId[] | undefined {
    const { replica } = this.#o;
    if (replica.index !== entries.at(-1)?.index || replica.awaitedPosition > this.#position) return undefined;
    const owners: PeerId[] = [];
    for (const entry of entries) {
      const owner = replica.sessions.open.get(sessionOf(entry))?.owner;
      // A member without a vote may fetch its entries from any follower.
      if (owner === undefined || !this.#o.raft.voters.some((voter) => peerOf(voter) === owner)) return undefined;
      owners.push(owner);
    }
    return owners;
  }
}

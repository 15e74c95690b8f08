import type { Env, Timer } from "../../env/index.ts";
import {
  bytesOf,
  type Entry,
  type Envelope,
  type MemberId,
  majority,
  type ProgressStatus,
  type Raft,
} from "../../raft/index.ts";
import { sessionOf } from "../log/entry-codec.ts";
import type { Replica } from "../replica/replica.ts";

/** The longest time by which a follower gets an append late. */
const DELAY_MS = 5;
/** If commits are further apart than this, the next entry rarely comes in time, and a delay would only add a timer. */
const BUSY_GAP_US = 2_000 * DELAY_MS;
/** A delay saves nothing once this much is due to one follower. */
const DELAYED_BYTES_MAX = 64 * 1024;
const DELAYED_APPENDS_MAX = 64;

export interface DelayedAppendsOptions {
  readonly env: Pick<Env, "clock" | "after">;
  readonly raft: Pick<Raft, "role" | "voters" | "commit" | "durable" | "progress" | "isHandingOver">;
  readonly replica: Pick<Replica, "index" | "position" | "awaitedPosition" | "sessions">;
  readonly send: (envelopes: readonly Envelope[]) => void;
}

interface Delayed {
  readonly envelopes: Envelope[];
  bytes: number;
}

/**
 * In a busy group, collects the appends to followers that no write waits for. A write needs only its author and a majority, so each other follower gets
 * several entries and their commit at the cost of one wake-up and one sync. To Raft these messages are delayed or lost, so safety does not depend on it.
 */
export class DelayedAppends {
  readonly #o: DelayedAppendsOptions;
  readonly #delayed = new Map<MemberId, Delayed>();
  #timer: Timer | undefined;
  /** The authors of what this step committed. */
  #waiting: readonly MemberId[] = [];
  /** Appends may be delayed until then. */
  #busyUntilUs = Number.NEGATIVE_INFINITY;
  /** Every follower learns of this step's commit immediately. */
  #isCommitUrgent = false;
  /** The round of the last append. An empty append with a later round is a heartbeat, and needs a reply. */
  #round = 0;
  #position = 0;
  /** The followers that a commit overtook although they got its entries in time, and that have been part of no majority since. */
  readonly #slow = new Set<MemberId>();
  #isOwnDiskSlow = false;

  constructor(options: DelayedAppendsOptions) {
    this.#o = options;
  }

  /** Called after the entries were passed to the replica, and before the messages of their step are sent. */
  onCommitted(entries: readonly Entry[]): void {
    const { env, raft, replica } = this.#o;
    if (raft.role !== "leader") return;
    const nowUs = env.clock.monotonicUs();
    const authors: MemberId[] = [];
    const isPrivate =
      replica.index === entries.at(-1)?.index &&
      replica.awaitedPosition <= this.#position &&
      this.#addAuthors(entries, authors);
    this.#waiting = authors;
    this.#isCommitUrgent = !isPrivate || nowUs > this.#busyUntilUs;
    this.#busyUntilUs = isPrivate ? nowUs + BUSY_GAP_US : Number.NEGATIVE_INFINITY;
    this.#position = replica.position;
    if (isPrivate) this.#updateSlowMembers();
  }

  /** Sends the messages of a step, except for the appends that can wait. */
  send(envelopes: readonly Envelope[]): void {
    if (this.#o.raft.role !== "leader" && this.#delayed.size === 0) return this.#o.send(envelopes);
    const needed = this.#urgentRecipients(envelopes);
    this.#waiting = [];
    this.#isCommitUrgent = false;
    const due: Envelope[] = [];
    for (const envelope of envelopes) {
      const { to, message } = envelope;
      if (message.type === "append") this.#round = message.round;
      if (needed?.includes(to) === false && this.#tryDelayAppend(envelope)) continue;
      due.push(...this.#takeDelayedFor(to), envelope);
    }
    if (due.length > 0) this.#o.send(due);
    if (this.#delayed.size > 0) this.#timer ??= this.#o.env.after(DELAY_MS, () => this.#releaseAll());
    else this.stop();
  }

  /** Sends the delayed appends to a member, because it now waits for the commit index. */
  release(member: MemberId): void {
    const envelopes = this.#takeDelayedFor(member);
    if (envelopes.length > 0) this.#o.send(envelopes);
    if (this.#delayed.size === 0) this.stop();
  }

  /** Drops the delayed appends, and cancels the timer. */
  stop(): void {
    if (this.#timer === undefined) return;
    this.#delayed.clear();
    this.#timer.cancel();
    this.#timer = undefined;
  }

  #updateSlowMembers(): void {
    const { raft } = this.#o;
    this.#isOwnDiskSlow = raft.durable < raft.commit;
    for (const member of this.#slow) if (!raft.voters.includes(member)) this.#slow.delete(member);
    for (const { member, match } of raft.progress()) {
      if (match >= raft.commit) this.#slow.delete(member);
      else if (!this.#delayed.has(member)) this.#slow.add(member);
    }
  }

  /** @returns false if the message must be sent now */
  #tryDelayAppend(envelope: Envelope): boolean {
    const { to, message } = envelope;
    if (message.type !== "append") return false;
    const delayed = this.#delayed.get(to) ?? { envelopes: [], bytes: 0 };
    for (const entry of message.entries) delayed.bytes += bytesOf(entry);
    if (delayed.bytes > DELAYED_BYTES_MAX || delayed.envelopes.length >= DELAYED_APPENDS_MAX) return false;
    delayed.envelopes.push(envelope);
    this.#delayed.set(to, delayed);
    return true;
  }

  #takeDelayedFor(member: MemberId): readonly Envelope[] {
    const envelopes = this.#delayed.get(member)?.envelopes ?? [];
    this.#delayed.delete(member);
    return envelopes;
  }

  #releaseAll(): void {
    for (const member of [...this.#delayed.keys()]) this.release(member);
  }

  /** The members that must get this step's appends now. Undefined if all must. */
  #urgentRecipients(envelopes: readonly Envelope[]): readonly MemberId[] | undefined {
    const { env, raft } = this.#o;
    if (this.#isCommitUrgent || raft.role !== "leader" || raft.isHandingOver) return undefined;
    if (env.clock.monotonicUs() > this.#busyUntilUs) return undefined;
    const needed = [...this.#waiting];
    let needsMajority = false;
    for (const { message } of envelopes) {
      if (message.type !== "append" || !this.#addAuthors(message.entries, needed)) return undefined;
      needsMajority ||= message.entries.length > 0 || message.round !== this.#round;
    }
    return !needsMajority || this.#addMajority(needed) ? needed : undefined;
  }

  /** Adds the voters whose commands these are. @returns false if other members may wait for them too */
  #addAuthors(entries: readonly Entry[], members: MemberId[]): boolean {
    const { raft, replica } = this.#o;
    for (const entry of entries) {
      const owner = replica.sessions.open.get(sessionOf(entry))?.owner;
      // A member without a vote may fetch its entries from any follower.
      const author = owner && raft.voters.find((voter) => voter.startsWith(owner));
      if (author === undefined) return false;
      if (!members.includes(author)) members.push(author);
    }
    return true;
  }

  /**
   * Adds followers until the members can commit with the leader. Only those count that are not slow, and have stored all that is committed.
   *
   * @returns false if there are too few of them
   */
  #addMajority(members: MemberId[]): boolean {
    const { voters, commit } = this.#o.raft;
    const followers = this.#o.raft.progress();
    const isVoter = followers.length < voters.length;
    let missing = majority(voters.length) - (isVoter && !this.#isOwnDiskSlow ? 1 : 0);
    const counts = ({ member, match }: ProgressStatus): boolean => match >= commit && !this.#slow.has(member);
    for (const follower of followers) if (counts(follower) && members.includes(follower.member)) missing--;
    for (const follower of followers) {
      if (members.includes(follower.member)) continue;
      if (follower.state !== "replicate" || (counts(follower) && missing-- > 0)) members.push(follower.member);
    }
    return missing <= 0;
  }
}

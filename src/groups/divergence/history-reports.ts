import type { PeerId } from "../../identity/index.ts";
import type { Entry, Index } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { peerOf } from "../log/member-id.ts";
import { lastTakeoverIn, type Takeover } from "../log/takeover-record.ts";
import type { HistoryStatus } from "../peers/history-status-codec.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { Replica } from "../replica/replica.ts";
import { takeoverSource, type VoterHistory } from "./takeover-rule.ts";

/** Once an operator has accepted a change, an absent voter still gets this long, because it may have the best state. */
const ABSENT_MS = 10_000;
const NO_HISTORY = { takeoverIndex: 0, keptIndex: 0, isExact: false, accepts: false } as const;

export interface HistoryReportsOptions {
  readonly context: Pick<MemberContext, "env" | "selfId" | "connections">;
  readonly incarnation: IncarnationId;
  readonly driver: RaftDriver;
  readonly replica: Pick<Replica, "restoredIndex">;
}

/** What the members report about their replays, and what follows from that for this member. */
export class HistoryReports {
  readonly #options: HistoryReportsOptions;
  readonly #own: () => HistoryStatus;
  /** Since when this leader has seen a voter that differs. */
  #waitingSinceMs: number | undefined;
  /** The last one that was committed. */
  #takeover: Takeover | undefined;

  constructor(options: HistoryReportsOptions, own: () => HistoryStatus) {
    this.#options = options;
    this.#own = own;
  }

  get isVoter(): boolean {
    const { driver, context } = this.#options;
    return driver.raft.voters.some((voter) => peerOf(voter) === context.selfId);
  }

  get hasSoundVoter(): boolean {
    return this.#voters.some(({ stage }) => stage === "sound");
  }

  isSound(connection: MemberConnection): boolean {
    return this.#historyOf(connection).stage === "sound";
  }

  /** The highest index that this member or a sound one knows to be committed. Undefined if none is sound. */
  get soundCommit(): Index | undefined {
    const { context, driver } = this.#options;
    const sound = context.connections.all.filter((connection) => this.isSound(connection));
    return sound.length === 0 ? undefined : Math.max(driver.raft.commit, ...sound.map(({ status }) => status.index));
  }

  /**
   * True if it is known that a member whose replay differed at this index needs an operator or a deploy. Silence
   * proves nothing, because the other members may be restarting too.
   */
  isStuck(index: Index): boolean {
    const others = this.#options.context.connections.all.map((connection) => this.#historyOf(connection));
    if (others.some(({ takeoverIndex }) => takeoverIndex > index)) return false;
    const voters = this.#voters;
    const isAccepted = voters.some(({ accepts }) => accepts) && !voters.some(({ isOld }) => isOld === true);
    if (isAccepted || (this.#own().accepts === true && !this.isVoter)) return false;
    if ((this.isVoter ? voters : others).some(({ stage }) => stage === "sound" || stage === "halted")) return true;
    if (voters.some(({ stage }) => stage === "checking")) return false;
    if (!this.#own().isExact && !voters.some(({ isExact }) => isExact)) return true;
    const isComplete = voters.length === this.#options.driver.raft.voters.length;
    return isComplete && this.#isLogCurrent && this.#sourceAmong(voters, false) === undefined;
  }

  onTakeover(takeover: Takeover): void {
    this.#takeover = takeover;
    this.#waitingSinceMs = undefined;
  }

  /** The voter that this leader's takeover names, if one is due. A pending one is replaced only if its source is gone. */
  chooseSource(): PeerId | undefined {
    const { context, driver, replica } = this.#options;
    const voters = this.#voters;
    if (!voters.some(({ stage }) => stage === "differs")) {
      this.#waitingSinceMs = undefined;
      return undefined;
    }
    const pending = (this.#takeover?.index ?? 0) > replica.restoredIndex ? this.#takeover : undefined;
    const nowMs = context.env.clock.monotonicMs();
    this.#waitingSinceMs ??= nowMs;
    const hasWaited = nowMs - this.#waitingSinceMs >= ABSENT_MS;
    if (!this.#isLogCurrent || lastTakeoverIn(this.#entriesAfter(driver.raft.commit) ?? []) !== undefined)
      return undefined;
    if (pending === undefined) return this.#sourceAmong(voters, hasWaited);
    const canSupply = ({ peer, stage, takeoverIndex }: VoterHistory): boolean =>
      (peer === pending.source && stage !== "halted") || takeoverIndex >= pending.index;
    const isLost = hasWaited && !voters.some(canSupply) && voters.some(({ accepts }) => accepts);
    return isLost ? this.#sourceAmong(voters, hasWaited) : undefined;
  }

  #sourceAmong(voters: readonly VoterHistory[], hasWaited: boolean): PeerId | undefined {
    const isAnyAbsent = voters.length < this.#options.driver.raft.voters.length;
    return takeoverSource({ voters, isAnyAbsent, hasWaited, entriesAfter: (index) => this.#entriesAfter(index) });
  }

  /** No entry of an earlier term can be truncated any more. */
  get #isLogCurrent(): boolean {
    const { raft } = this.#options.driver;
    return raft.termAt(raft.commit) === raft.term;
  }

  #entriesAfter(index: Index): readonly Entry[] | undefined {
    const { raft } = this.#options.driver;
    if (index >= raft.last.index) return [];
    return index < raft.base.index ? undefined : raft.entriesFrom(index + 1, raft.last.index, Number.MAX_SAFE_INTEGER);
  }

  get #voters(): readonly VoterHistory[] {
    const { context, driver } = this.#options;
    return driver.raft.voters.flatMap((voter) => {
      if (peerOf(voter) === context.selfId) return { peer: context.selfId, ...this.#own() };
      const connection = context.connections.ofMember(voter);
      return connection === undefined ? [] : this.#historyOf(connection);
    });
  }

  /** A member that has not loaded its store yet reports no incarnation. */
  #historyOf({ peer, status }: MemberConnection): VoterHistory {
    if (status.incarnation !== this.#options.incarnation) return { peer, ...NO_HISTORY, stage: "checking" };
    return status.history === undefined
      ? { peer, ...NO_HISTORY, stage: "sound", isOld: true }
      : { peer, ...status.history };
  }
}

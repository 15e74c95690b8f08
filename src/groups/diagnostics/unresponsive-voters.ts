import { type Clock, LIMITS } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { Timing } from "../driver/raft-driver.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";

/** Voters answer every heartbeat. One counts as unresponsive after both this time and this many heartbeats. */
const HEARTBEATS_SILENT = { ms: 2_000, count: 4 };
/**
 * On a slow link, heartbeats queue behind megabytes of entries, so a voter that was slow gets extra time, which decays
 * each second.
 */
const SLOW_LINE_FACTOR = 1.5;
const LONGEST_MS_MAX = 5_000;
const FORGETTING = 0.9;
/**
 * Without a leader, a member requests votes again within two election timeouts. A voter counts as unresponsive after
 * two requests.
 */
const ELECTION_TIMEOUTS_SILENT = 4;
/**
 * A longer gap between two checks means that this process was frozen or the group hibernated, which proves nothing
 * about the others.
 */
const CHECKS_MAX_US = 2_000_000;
/**
 * A connection that is still open this long after the last response has a live peer, because keep-alives would have
 * closed it.
 */
const KEPT_ALIVE_US = (2 * LIMITS.keepAliveIntervalMs + LIMITS.keepAliveTimeoutMs) * 1_000;

interface Heard {
  readonly atUs: number;
  /** The total bytes received on the connection by then. */
  readonly bytes: number;
  /** The longest recent gap between two responses. */
  readonly longestMs: number;
  /** The voter counts as unresponsive after this time. */
  readonly graceMs: number;
  /** True if this member measured heartbeat responses as the leader. */
  readonly asLeader: boolean;
}

/**
 * Detects voters that are connected but unresponsive. A frozen process keeps its connections for up to ten seconds.
 *
 * A leader uses heartbeat responses. Without a leader, a member that may lead requests votes, so any byte is a sign of
 * life. Other members expect no traffic from each other and detect nothing.
 */
export class UnresponsiveVoters {
  readonly #clock: Clock;
  readonly #timing: Timing;
  readonly #heard = new Map<MemberId, Heard>();
  /** Until when `isInDoubt` holds at most. */
  readonly #doubts = new Map<MemberId, number>();
  #checkedUs = 0;

  constructor(clock: Clock, timing: Timing) {
    this.#clock = clock;
    this.#timing = timing;
  }

  has(voter: MemberId): boolean {
    const heard = this.#heard.get(voter);
    return heard !== undefined && this.#checkedUs - heard.atUs > heard.graceMs * 1_000;
  }

  /** True if the voter was unresponsive when this member's role changed, and has shown no sign of life since. */
  isInDoubt(voter: MemberId): boolean {
    return this.#doubts.has(voter);
  }

  /** Called at least once a second, unless the group hibernates. */
  refresh(raftNode: DiagnosedNode | undefined, connections: readonly MemberConnection[]): void {
    const nowUs = this.#clock.monotonicUs();
    const wasFrozen = nowUs - this.#checkedUs > CHECKS_MAX_US;
    const wereSilent = [...this.#heard.keys()].filter((voter) => this.has(voter));
    this.#checkedUs = nowUs;
    const voters = connections.filter(({ member }) => raftNode?.voters.includes(member) === true);
    for (const voter of this.#heard.keys())
      if (!voters.some(({ member }) => member === voter)) this.#heard.delete(voter);
    for (const [voter, untilUs] of this.#doubts)
      if (nowUs >= untilUs || !this.#heard.has(voter)) this.#doubts.delete(voter);
    const { heartbeatIntervalMs, electionTimeoutMs, electionFactor, neverLeads = false } = this.#timing;
    const progress = raftNode?.isLeader === true ? raftNode.driver.raft.progress() : [];
    const isAsking = raftNode?.role === "voter" && raftNode.leader === undefined && !neverLeads;
    for (const { member, link } of voters) {
      const before = this.#heard.get(member);
      const bytes = link.receivedBytes;
      const answer = progress.find((one) => one.member === member);
      const wasUnresponsive = wereSilent.includes(member);
      if (before?.bytes !== bytes || (wasUnresponsive && before.asLeader && answer !== undefined))
        this.#doubts.delete(member);
      else if (wasUnresponsive) this.#doubts.set(member, before.atUs + KEPT_ALIVE_US);
      if (answer !== undefined) {
        const atUs = nowUs - answer.silentTicks * TICK_MS * 1_000;
        const gapMs = before === undefined || wasFrozen ? 0 : (atUs - before.atUs) / 1_000;
        const longestMs = Math.min(LONGEST_MS_MAX, Math.max(gapMs, (before?.longestMs ?? 0) * FORGETTING));
        const heartbeatsMs = HEARTBEATS_SILENT.count * heartbeatIntervalMs;
        const graceMs = Math.max(HEARTBEATS_SILENT.ms, heartbeatsMs, longestMs * SLOW_LINE_FACTOR);
        this.#heard.set(member, { atUs, bytes, longestMs, graceMs, asLeader: true });
      } else if (wasFrozen || !isAsking || before?.bytes !== bytes) {
        const graceMs = ELECTION_TIMEOUTS_SILENT * electionTimeoutMs * electionFactor;
        this.#heard.set(member, { atUs: nowUs, bytes, longestMs: 0, graceMs, asLeader: false });
      }
    }
  }
}

import type { HealthOptions } from "./health.ts";

/** A node may win an election shortly before its program reaches `whileLeader`. */
const WAITING_SECONDS = 20;

type Options = Pick<
  HealthOptions,
  "group" | "selfId" | "isObserver" | "problems" | "connections" | "member" | "onStatusChange"
>;

/**
 * Reports that this member has a `whileLeader` call open, and the leader has none. Only the leader's own statement counts,
 * so a leader that makes none, such as one of 0.13.0, raises nothing.
 */
export class WaitingLeaderWork {
  readonly #options: Options;
  #calls = 0;
  /** Seconds without a leader neither count nor start it again. */
  #waitedSeconds = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /** See `MemberStatus.leaderLacksWork`. */
  get leaderLacksWork(): boolean {
    const { member, selfId, isObserver, connections } = this.#options;
    const leader = member.raftNode?.leader;
    if (leader === selfId) return this.#calls === 0;
    if (leader === undefined || isObserver) return false;
    const status = connections.get(leader)?.status;
    if (status?.leaderLacksWork !== true || status.leader !== leader) return false;
    return connections.all.some((connection) => !connection.status.canVote);
  }

  /** Counts a `whileLeader` call until it has settled. */
  async countDuring(call: () => Promise<void>): Promise<void> {
    this.#count(1);
    try {
      await call();
    } finally {
      this.#count(-1);
    }
  }

  /** Called once a second. */
  check(): void {
    const { member, selfId, isObserver, problems, connections, group } = this.#options;
    const leader = member.raftNode?.leader;
    if (this.#calls === 0 || leader === selfId) return this.#reset();
    if (leader === undefined) return;
    const sources = connections.all.filter(
      ({ peer, status }) => status.leader === leader && (isObserver || peer === leader),
    );
    if (sources.length === 0) return;
    if (!sources.some(({ status }) => status.leaderLacksWork)) return this.#reset();
    if (++this.#waitedSeconds < WAITING_SECONDS) return;
    const text = `no node runs the \`whileLeader\` work of group \`${group}\`, because its leader has no such call open`;
    const fix = "call `whileLeader` on every member that may lead, or use a group that only this program joins";
    problems.begin("leader-work-waiting", "", `${text}: ${fix}`);
  }

  #reset(): void {
    if (this.#waitedSeconds >= WAITING_SECONDS) this.#options.problems.end("leader-work-waiting", "");
    this.#waitedSeconds = 0;
  }

  #count(change: 1 | -1): void {
    this.#calls += change;
    const { member, selfId, onStatusChange } = this.#options;
    if (!member.isClosed && member.raftNode?.leader === selfId) onStatusChange();
  }
}

import { describePeer, type PeerDirectory } from "../../discovery/index.ts";
import { MosaikError, whenAborted } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { isStaying, type MemberStatus } from "../peers/member-status-codec.ts";
import type { MemberView } from "../raft-node/member-view.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import { DroppedMembers } from "./dropped-members.ts";
import type { PeerStatus } from "./formation-rules.ts";
import { Inquiry } from "./inquiry.ts";
import type { LostMembers } from "./lost-members.ts";
import { isOnDisk } from "./on-disk-rule.ts";
import type { Recovery } from "./recovery.ts";
import { isNewer } from "./successor-rule.ts";

/** The time that an attempt has to search for other members, and the pause after one that failed. */
const ATTEMPT_MS = 10_000;
/** How long the node reports that writes may be missing. */
const REPORTED_MS = 300_000;

export interface AutoRecoveryOptions {
  readonly context: MemberContext;
  readonly directory: PeerDirectory;
  readonly lost: LostMembers;
  readonly recovery: Recovery;
  readonly status: () => MemberStatus;
}

/** A period without a leader. */
interface Outage {
  readonly raftNode: RaftNode;
  readonly sinceMs: number;
  readonly dropped: DroppedMembers;
}

/**
 * Implements `autoRecover`. An in-memory group that has lost its majority can never elect a leader again, because the
 * votes and logs died with the processes. After `removeDeadAfterMs` without a leader, this class runs `recover`.
 *
 * A recovery during a partition would cause a split brain, so a timeout never counts as proof of an exit. Every voter,
 * bootstrap address and advertised member must answer or be known to be gone. Until then, the node waits without a time
 * limit, and reports what it is waiting for. Of several survivors, `recoversBefore` picks one.
 *
 * For example, A survives B and C. If their addresses refuse connections, A recovers the group. If C's address only
 * times out, A keeps waiting, because C may still be running.
 */
export class AutoRecovery {
  readonly #options: AutoRecoveryOptions;
  #leaderless: Outage | undefined;
  #inquiry: Inquiry | undefined;
  /** The bytes that each of `#membersOf` had sent when the inquiry started. */
  #receivedBytes = new Map<MemberConnection, number>();
  #attempt: AbortController | undefined;
  #failure: { readonly message: string; readonly atMs: number } | undefined;

  constructor(options: AutoRecoveryOptions) {
    this.#options = options;
    whenAborted(options.context.scope.signal, () => this.#endInquiry());
  }

  /** Called on every change, and once a second while there is no leader. */
  onView({ raftNode, leader, isClosed }: MemberView): void {
    const { context, directory, lost } = this.#options;
    const { problems, name, timing } = context;
    const isDown =
      raftNode?.isOpen === true && leader === undefined && !isClosed && isCandidate(this.#options.status());
    if (!isDown) this.#leaderless = undefined;
    else if (this.#leaderless?.raftNode !== raftNode)
      this.#leaderless = { raftNode, sinceMs: this.#nowMs, dropped: new DroppedMembers(context, directory, lost) };
    // An inquiry would keep waiting for a member that has exited.
    if (this.#leaderless?.dropped.update() === true) this.#endInquiry();
    if (this.#leaderless === undefined || this.#nowMs - this.#leaderless.sinceMs < timing.removeDeadAfterMs) {
      this.#endInquiry();
      this.#attempt?.abort();
      return problems.end("waiting", "recovery");
    }
    this.#leaderless.dropped.probe();
    const obstacle = this.#findObstacle(this.#leaderless);
    if (obstacle === undefined) return this.#startAttempt();
    this.#attempt?.abort();
    const text = `group \`${name}\` is not recovered automatically yet, because ${obstacle}`;
    problems.begin("waiting", "recovery", text, { quietMs: ATTEMPT_MS });
  }

  #findObstacle({ raftNode, dropped }: Outage): string | undefined {
    const objection = this.#objectionOfMembers(raftNode);
    // The inquiry starts over later, because answers from before the loss of the majority are outdated.
    if (objection !== undefined) this.#endInquiry();
    if (objection !== undefined) return objection;
    this.#inquiry ??= this.#startInquiry(raftNode);
    const silent = [...new Set([...this.#inquiry.unanswered, ...dropped.names, ...this.#silentConnections])];
    if (silent.length > 0) return noAnswerFrom(silent);
    const failure = this.#failure;
    return failure && this.#nowMs - failure.atMs < ATTEMPT_MS
      ? `the last attempt failed: ${failure.message}`
      : undefined;
  }

  #startInquiry(raftNode: RaftNode): Inquiry {
    const { context, directory, lost } = this.#options;
    this.#receivedBytes = new Map(this.#membersOf(raftNode).map((one) => [one, one.link.receivedBytes]));
    return new Inquiry({ context, directory, lost, onChange: () => context.onChange() });
  }

  /**
   * The members that have sent nothing since the inquiry started, not even a keep-alive. A connection looks open for
   * seconds after a partition, and its last status may understate the member's log, so both sides could go first.
   */
  get #silentConnections(): readonly string[] {
    return [...this.#receivedBytes]
      .filter(([{ isOpen, link }, bytes]) => isOpen && link.receivedBytes === bytes)
      .map(([{ peer }]) => this.#describe(peer));
  }

  /** The connected members that could recover this incarnation too. */
  #membersOf({ incarnation }: RaftNode): readonly MemberConnection[] {
    const { connections, roles } = this.#options.context;
    return connections.all.filter((one) => one.status.incarnation === incarnation && roles.mayVote(one));
  }

  #objectionOfMembers(raftNode: RaftNode): string | undefined {
    const { voters, self } = raftNode;
    const { context, lost, recovery, status } = this.#options;
    const { connections, selfId } = context;
    const refusal = recovery.refusal();
    if (refusal !== undefined) return refusal.message;
    if (isOnDisk(raftNode, connections.all))
      return "a member keeps it on disk: run `mosaik recover` on its host, with `--data-dir`";
    const isKnown = (voter: (typeof voters)[number]): boolean =>
      voter === self || connections.get(peerOf(voter))?.member === voter || lost.has(voter);
    const silent = voters.filter((voter) => !isKnown(voter));
    if (silent.length > 0) return noAnswerFrom(silent.map((voter) => this.#describe(peerOf(voter))));
    const own = { peer: selfId, status: status() };
    const first = this.#membersOf(raftNode).find((one) => isCandidate(one.status) && recoversBefore(one, own));
    return first && `${this.#describe(first.peer)} recovers it`;
  }

  #startAttempt(): void {
    if (this.#attempt !== undefined) return;
    const { context, recovery } = this.#options;
    const attempt = new AbortController();
    this.#attempt = attempt;
    context.scope.spawn(async () => {
      try {
        await recovery.run("none", ATTEMPT_MS, attempt.signal);
        this.#report();
      } catch (cause) {
        if (attempt.signal.aborted || context.scope.isClosed) return;
        if (!MosaikError.is(cause)) throw cause;
        this.#failure = { message: cause.message, atMs: this.#nowMs };
      } finally {
        this.#attempt = undefined;
      }
    });
  }

  #report(): void {
    const { problems, name } = this.#options.context;
    const cause = `group \`${name}\` lost most of its voters and was recovered automatically from this node`;
    const text = `${cause}, so its last acknowledged writes may be missing: find out why those voters exited`;
    problems.begin("auto-recovered", "", text, { lastsMs: REPORTED_MS });
  }

  #endInquiry(): void {
    this.#inquiry?.end();
    this.#inquiry = undefined;
    this.#receivedBytes.clear();
  }

  #describe(peer: PeerId): string {
    return describePeer(peer, this.#options.directory.get(peer) ?? this.#options.context.knownVoters.get(peer));
  }

  get #nowMs(): number {
    return this.#options.context.env.clock.monotonicUs() / 1_000;
  }
}

/** True if the member would recover its group automatically. */
export function isCandidate(status: MemberStatus): boolean {
  return status.autoRecovers === true && status.isOpen && !status.isUnfit && isStaying(status);
}

/**
 * The member with the newest log goes first. On a tie, voters go before learners, because all candidates are connected
 * to the voters, and then the lowest id wins.
 */
function recoversBefore(a: PeerStatus, b: PeerStatus): boolean {
  if (isNewer(a.status.last, b.status.last)) return true;
  if (isNewer(b.status.last, a.status.last)) return false;
  return a.status.role === b.status.role ? a.peer < b.peer : a.status.role === "voter";
}

function noAnswerFrom(names: readonly string[]): string {
  return `there is no answer from ${names.join(", ")}: if nothing runs there, run \`mosaik recover\``;
}

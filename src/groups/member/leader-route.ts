import { MosaikError, queueMicrotask } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Term } from "../../raft/index.ts";
import type { Link } from "../../wire/index.ts";
import type { Proposer } from "../calls/proposer.ts";
import type { ReadRequests } from "../calls/read-requests.ts";
import type { NumberedBatch } from "../log/batch-codec.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MemberConnections } from "../peers/member-connections.ts";
import type { MemberView } from "../raft-node/member-view.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

type Connections = Pick<MemberConnections, "all" | "get" | "ofMember">;

/**
 * Routes this node's commands and strong reads to the current leader, which may be this member. Sends nothing while
 * there is no leader.
 */
export class LeaderRoute {
  readonly #selfId: PeerId;
  readonly #connections: Connections;
  readonly #proposer: Proposer;
  readonly #reads: ReadRequests;
  /** The current route. A new term or connection creates a new route, because commands on the old one may be lost. */
  #to: RaftNode | MemberConnection | undefined;
  #term: Term = 0;

  constructor(selfId: PeerId, connections: Connections, proposer: Proposer, reads: ReadRequests) {
    this.#selfId = selfId;
    this.#connections = connections;
    this.#proposer = proposer;
    this.#reads = reads;
  }

  /** Points the route at the current leader. */
  onView({ raftNode, isServing, term, leader }: MemberView): void {
    if (raftNode !== undefined && isServing)
      return this.#switchRouteIfChanged(raftNode, term, () => this.#routeToSelf(raftNode));
    const connection = leader === undefined || leader === this.#selfId ? undefined : this.#connections.get(leader);
    if (
      connection === undefined ||
      !connection.status.isServing ||
      connection.status.incarnation !== raftNode?.incarnation
    ) {
      return this.#switchRouteIfChanged(undefined, 0, () => this.#clearRoute());
    }
    this.#switchRouteIfChanged(connection, connection.status.term, () => this.#routeToPeer(connection, raftNode));
  }

  /** Accepts a reply if it comes from the member that was asked. */
  onFrame(connection: MemberConnection, frame: MemberFrame): void {
    if (connection === this.#to) this.#onLeaderReply(frame);
  }

  #onLeaderReply(frame: MemberFrame): void {
    if (frame.type === "commands-refused") this.#proposer.onRefused(frame.session, frame.expected);
    else if (frame.type === "commands-unsupported")
      this.#proposer.onUnsupported(frame.session, frame.number, frame.members);
    else if (frame.type === "write-refused") this.#proposer.onWriteRefused(frame.reason);
    else if (frame.type === "read-reply") this.#reads.onReply(frame.request, frame.index);
  }

  #switchRouteIfChanged(to: RaftNode | MemberConnection | undefined, term: Term, follow: () => void): void {
    if (to === this.#to && term === this.#term) return;
    this.#to = to;
    this.#term = term;
    follow();
  }

  #routeToSelf(raftNode: RaftNode): void {
    this.#reads.setRoute((request) => raftNode.duties.read((index) => this.#reads.onReply(request, index)));
    const connections = this.#connections;
    this.#proposer.setConnection({
      isFull: false,
      get windowBytes() {
        return widestOfQuorum(raftNode, connections, (link) => link.windowBytes ?? Number.POSITIVE_INFINITY);
      },
      get busyWindowBytes() {
        return widestOfQuorum(raftNode, connections, (link) => link.busyWindowBytes ?? 0);
      },
      get peerCount() {
        return connections.all.length;
      },
      get noRoomAt() {
        return raftNode.duties.hasRoom ? undefined : pathOf(raftNode.driver.refusal);
      },
      get isHeld() {
        return raftNode.writeHold.holder !== undefined;
      },
      openSession: (key) => {
        if (this.#mayWrite(raftNode)) raftNode.duties.openSession(key, this.#selfId);
      },
      closeSession: (key) => raftNode.duties.closeSession(key, this.#selfId),
      send: (session, batches) => {
        if (!this.#mayWrite(raftNode, batches)) return false;
        const answer = raftNode.commands.fromSelf(session, batches);
        // The proposer is still sending, so the reply is deferred.
        if (answer !== undefined) queueMicrotask(() => this.#onLeaderReply(answer));
        return answer === undefined;
      },
    });
  }

  /** Applies the leader's write check to this node itself. The rule may have changed since the call started. */
  #mayWrite(raftNode: RaftNode, batches?: readonly NumberedBatch[]): boolean {
    const verdict = raftNode.authors.authorize(this.#selfId, batches);
    if (typeof verdict === "object") queueMicrotask(() => this.#onLeaderReply(verdict));
    return verdict === "allowed";
  }

  #routeToPeer(connection: MemberConnection, raftNode: RaftNode | undefined): void {
    this.#reads.setRoute((request) => connection.send({ type: "read", request }));
    this.#proposer.setConnection({
      get isFull() {
        return connection.isSlow;
      },
      get windowBytes() {
        return connection.link.windowBytes;
      },
      get busyWindowBytes() {
        return connection.link.busyWindowBytes;
      },
      get noRoomAt() {
        return connection.status.isFull ? "" : undefined;
      },
      get isHeld() {
        return raftNode?.writeHold.holder !== undefined;
      },
      openSession: (key) => connection.send({ type: "open-session", key }),
      closeSession: (key) => connection.send({ type: "close-session", key }),
      send: (session, batches) => connection.send({ type: "commands", session, batches }),
    });
  }

  #clearRoute(): void {
    this.#proposer.setConnection(undefined);
    this.#reads.setRoute(undefined);
  }
}

/** The widest window that the links to enough followers for a quorum have. Undefined for a single voter. */
function widestOfQuorum(
  { self, driver }: RaftNode,
  connections: Connections,
  windowOf: (link: Link) => number,
): number | undefined {
  const { voters } = driver.raft;
  if (voters.length <= 1) return undefined;
  const windows = voters.map((voter) => {
    if (voter === self) return Number.POSITIVE_INFINITY;
    const connection = connections.ofMember(voter);
    return connection === undefined ? 0 : windowOf(connection.link);
  });
  return windows.sort((a, b) => b - a)[Math.floor(voters.length / 2)];
}

function pathOf(refusal: MosaikError | undefined): string {
  return MosaikError.is(refusal, "storage-full") ? refusal.details.path : "";
}

import { describePeer } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberContext, MemberOptions } from "../context/member-context.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { MemberView } from "../raft-node/member-view.ts";

/** How long calls may wait in total for a connection to the leader. One call waits as long by default. */
const WAIT_TICKS_MAX = 10_000 / TICK_MS;

type Context = Pick<MemberContext, "connections" | "isObserver" | "onChange"> &
  Pick<MemberOptions, "directory" | "knownVoters" | "name" | "problems">;

/**
 * Detects that an observer cannot connect to the leader. Its replica stays current through other members, so only its
 * calls show that. An observer that makes none never dials the leader, and is not affected. The wait restarts when a
 * connection opens, or the leader changes.
 */
export class UnreachableLeader {
  readonly #context: Context;
  readonly #hasPendingCalls: () => boolean;
  /** The leader, while this observer has no connection to it. */
  #leader: PeerId | undefined;
  #waitedTicks = 0;

  constructor(context: Context, hasPendingCalls: () => boolean) {
    this.#context = context;
    this.#hasPendingCalls = hasPendingCalls;
  }

  get isDetected(): boolean {
    return this.#waitedTicks >= WAIT_TICKS_MAX;
  }

  /** The text for errors and the problem. Undefined unless `isDetected`. */
  get reason(): string | undefined {
    if (this.#leader === undefined || !this.isDetected) return undefined;
    const { directory, knownVoters, name } = this.#context;
    const who = describePeer(this.#leader, directory.get(this.#leader) ?? knownVoters.get(this.#leader));
    const cause = `this observer cannot connect to ${who}, the leader of group \`${name}\`, so its writes and strong reads fail`;
    return `${cause}: check the network to that node, or transfer leadership to a different voter`;
  }

  onView({ leader, isClosed }: MemberView): void {
    const { isObserver, connections, problems } = this.#context;
    if (!isObserver || isClosed) return;
    const unconnected = leader === undefined || connections.get(leader) !== undefined ? undefined : leader;
    if (unconnected === this.#leader) return;
    if (this.#leader !== undefined && this.isDetected) problems.end("unreachable", this.#leader);
    this.#leader = unconnected;
    this.#waitedTicks = 0;
  }

  tick(_count: number, seenCount: number): void {
    if (this.#leader === undefined) return;
    const { connections, problems, onChange } = this.#context;
    // A load balancer sends no more calls to this node, so only this dial can bring it back.
    if (this.isDetected) return connections.connectToLeader(this.#leader);
    if (this.#hasPendingCalls()) this.#waitedTicks += seenCount;
    const { reason } = this;
    if (reason === undefined) return;
    problems.begin("unreachable", this.#leader, reason);
    onChange();
  }
}

import { LIMITS, LinkedList, type Scope, type Timer } from "../env/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import type { StreamContext } from "../streams/index.ts";
import type { TopicMesh } from "./mesh.ts";

/** Time for gossip to show which peers have opened the topic at about the same moment as this node. */
const GOSSIP_MS = 250;
/** Nothing reports the end of a node's bootstrap, so it is polled. */
const POLL_MS = 10;

interface Waiting {
  readonly id: number;
  readonly untilMs: number;
  readonly resolve: () => void;
}

export interface ConfirmationsOptions {
  readonly context: StreamContext;
  readonly scope: Scope;
  readonly topic: UniqueId;
  readonly mesh: Pick<TopicMesh, "links" | "pending">;
  /** Called for a peer whose link has not opened in time. */
  readonly onLate: (peer: PeerId) => void;
}

/** Decides which peers `subscribe` and the first `publish` wait for, and holds the waiting calls of `subscribe`. */
export class Confirmations {
  readonly #options: ConfirmationsOptions;
  /** Oldest first. They share one timer. */
  readonly #waiting = new LinkedList<Waiting>();
  #timer: Timer | undefined;
  /**
   * The peers that were late or lost their link. They are not waited for, because one dead node would delay every call
   * by a second.
   */
  readonly #overdue = new Set<PeerId>();
  #startedId = 0;
  #isDiscovering = true;

  constructor(options: ConfirmationsOptions) {
    this.#options = options;
  }

  /** Waits until the catalog probably has the peers of a topic that was just opened. */
  start(onDiscovered: () => void): void {
    const { context, scope, topic } = this.#options;
    const { directory } = context;
    const openedMs = this.#nowMs;
    const poll = (): void => {
      const ageMs = this.#nowMs - openedMs;
      this.#isDiscovering = directory.isBootstrapped
        ? ageMs < GOSSIP_MS && directory.producing(topic).length < directory.peers().length
        : ageMs < LIMITS.subscribeWaitMs;
      if (this.#isDiscovering) scope.after(POLL_MS, poll);
      else onDiscovered();
    };
    poll();
  }

  /** Whether the known peers have sent their interests. */
  get hasPeerInterests(): boolean {
    const { links } = this.#options.mesh;
    return !this.#awaitsLinks && [...links].every(([id, { sender }]) => sender.hasInterests || this.#overdue.has(id));
  }

  /**
   * Calls `resolve` when the peers have confirmed this interest, or are late. The returned function ends the wait
   * early.
   */
  wait(id: number, resolve: () => void): () => void {
    const waiting = { id, resolve, untilMs: this.#nowMs + LIMITS.subscribeWaitMs };
    if (id <= this.#confirmedId) {
      this.#release(waiting);
      return () => {};
    }
    const node = this.#waiting.push(waiting);
    this.#armTimer();
    return () => {
      if (this.#waiting.remove(node)) resolve();
    };
  }

  /** The highest interest for which `subscribe` has resolved. */
  get startedId(): number {
    return this.#startedId;
  }

  onLinked(peer: PeerId): void {
    this.#overdue.delete(peer);
  }

  /** Gossip may still show peers that have opened the topic at about the same moment. */
  get awaitsGossip(): boolean {
    return this.#isDiscovering && this.#options.context.directory.isBootstrapped;
  }

  onConfirmed(peer: PeerId): void {
    this.#overdue.delete(peer);
    this.check();
  }

  markOverdue(peer: PeerId): void {
    this.#overdue.add(peer);
    if (this.#overdue.size > LIMITS.streamProgressMax)
      this.#overdue.delete(this.#overdue.values().next().value as PeerId);
  }

  /** Resolves the calls that no longer have to wait. */
  check(): void {
    if (this.#waiting.size === 0) return;
    const confirmedId = this.#confirmedId;
    while (this.#waiting.first !== undefined && this.#waiting.first.id <= confirmedId)
      this.#release(this.#waiting.shift() as Waiting);
  }

  /** The highest interest that all awaited peers have confirmed. */
  get #confirmedId(): number {
    if (this.#awaitsLinks) return 0;
    let id = Number.POSITIVE_INFINITY;
    for (const [peer, { receiver }] of this.#options.mesh.links) {
      if (!this.#overdue.has(peer)) id = Math.min(id, receiver.confirmedId);
    }
    return id;
  }

  get #awaitsLinks(): boolean {
    return this.#isDiscovering || this.#options.mesh.pending.some((peer) => !this.#overdue.has(peer));
  }

  #release({ id, resolve }: Waiting): void {
    this.#startedId = Math.max(this.#startedId, id);
    for (const { receiver } of this.#options.mesh.links.values()) receiver.onStarted(id);
    resolve();
  }

  #armTimer(): void {
    const { first } = this.#waiting;
    if (first === undefined) return;
    this.#timer ??= this.#options.scope.after(Math.max(0, first.untilMs - this.#nowMs), () => {
      this.#timer = undefined;
      if (this.#waiting.first === first) this.#onTimeout(first);
      this.#armTimer();
    });
  }

  #onTimeout({ id }: Waiting): void {
    const { links, pending } = this.#options.mesh;
    this.#isDiscovering = false;
    for (const peer of pending) {
      this.markOverdue(peer);
      this.#options.onLate(peer);
    }
    for (const [peer, { receiver }] of links) if (receiver.confirmedId < id) this.markOverdue(peer);
    this.check();
  }

  get #nowMs(): number {
    return this.#options.context.env.clock.monotonicMs();
  }
}

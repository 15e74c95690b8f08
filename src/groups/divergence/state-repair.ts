import type { PeerId } from "../../identity/index.ts";
import type { Index, SnapshotMark } from "../../raft/index.ts";
import type { IncarnationId, SnapshotWriter, Storage } from "../../storage/index.ts";
import type { FileProgress } from "../catch-up/file-source.ts";
import { SnapshotFetcher, type SnapshotFetcherOptions } from "../catch-up/snapshot-fetcher.ts";
import type { FetchedSnapshot } from "../catch-up/snapshot-transfer.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { SnapshotFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { Applier } from "../replica/applier.ts";
import type { Replica } from "../replica/replica.ts";
import type { ReplicaState } from "../replica/snapshot-format.ts";

const ASK_TICKS = 1_000 / TICK_MS;
/**
 * The first repair starts immediately. Each further one within this time waits twice as long as the last, from a second
 * up to a minute.
 */
const CALM_TICKS = 600_000 / TICK_MS;
/**
 * A repair is abandoned after this long without a source, because the member with the correct state may be gone
 * permanently.
 */
const UNREPAIRABLE_TICKS = 30_000 / TICK_MS;
const WAIT_TICKS = { first: 1_000 / TICK_MS, max: 60_000 / TICK_MS } as const;

export interface StateRepairOptions
  extends Omit<SnapshotFetcherOptions, "storage" | "commit" | "onFetched" | "onFailure"> {
  readonly incarnation: IncarnationId;
  readonly driver: RaftDriver;
  readonly replica: Replica;
  readonly applier: Applier;
  readonly storage: Pick<Storage, "snapshot">;
  /**
   * Replaces the state.
   *
   * @param storedFrom - stored snapshots before this index hold the previous one
   */
  readonly replace: (place: SnapshotMark, state: ReplicaState, storedFrom: Index) => void;
  /** A file is being copied because Raft needs a snapshot. That replaces the state too. */
  readonly isCopyingAnyway: () => boolean;
  /** No member provided a state. The repair has stopped, and may be restarted. */
  readonly onUnrepairable: () => void;
}

/**
 * Copies another member's state after the local one has turned out to be wrong. The log is unchanged. Until the repair
 * is done, this member answers no queries and avoids leadership.
 */
export class StateRepair {
  readonly #options: StateRepairOptions;
  readonly #fetcher: SnapshotFetcher;
  #isInFlight = false;
  /** The members with the correct state. Undefined if all others have it. */
  #sources: ReadonlySet<PeerId> | undefined;
  #tick = 0;
  #lastTick = Number.NEGATIVE_INFINITY;
  #waitTicks = 0;
  #askAtTick = 0;
  #firstAskTick = 0;
  /**
   * The last tick at which a source was possible: no member had been asked yet or was connected, or one was sending its
   * state.
   */
  #hopefulTick = 0;
  #proceed: (() => void) | undefined;

  constructor(options: StateRepairOptions) {
    this.#options = options;
    this.#fetcher = new SnapshotFetcher({
      ...options,
      connections: () => this.#sourceConnections,
      isRepair: true,
      // The fetched state is not stored as it arrives. Only snapshots of the local log are stored.
      storage: { createSnapshot: () => Promise.resolve(NOT_KEPT) },
      commit: () => this.#options.replica.index - 1,
      onFetched: (fetched) => this.#onFetched(fetched),
      onFailure: () => {},
    });
  }

  get isInFlight(): boolean {
    return this.#isInFlight;
  }

  get fileProgress(): FileProgress | undefined {
    return this.#fetcher.fileProgress;
  }

  /**
   * Pauses the replica and fetches another state.
   *
   * @param sources - the members with the correct state. Default: all
   */
  begin(sources?: ReadonlySet<PeerId>): void {
    if (this.#isInFlight) return;
    this.#sources = sources;
    this.#isInFlight = true;
    this.#proceed = this.#options.applier.pause();
    this.#hopefulTick = this.#tick;
    const isCalm = this.#tick - this.#lastTick > CALM_TICKS;
    this.#waitTicks = isCalm ? 0 : Math.min(Math.max(2 * this.#waitTicks, WAIT_TICKS.first), WAIT_TICKS.max);
    this.#lastTick = this.#tick;
    this.#askAtTick = this.#tick + this.#waitTicks;
    this.#firstAskTick = this.#askAtTick;
    this.#requestSnapshots();
  }

  tick(count: number): void {
    this.#tick += count;
    if (!this.#isInFlight) return;
    if (this.#fetcher.isFetching || !this.#isSeekingSource) this.#hopefulTick = this.#tick;
    // A damaged file is no state to continue with.
    const mayAbandon = this.#sources === undefined && this.#options.runtime.file?.damage === undefined;
    if (mayAbandon && this.#tick - this.#hopefulTick > UNREPAIRABLE_TICKS) this.#abandonRepair();
    else this.#requestSnapshots();
  }

  onFrame(connection: MemberConnection, frame: SnapshotFrame): void {
    if (frame.type === "snapshot-offer" && this.#sourceConnections.includes(connection))
      this.#fetcher.onOffer(connection, frame);
    if (frame.type === "snapshot-chunk") this.#fetcher.onChunk(connection, frame);
  }

  onDisconnected(connection: MemberConnection): void {
    this.#fetcher.onDisconnected(connection);
  }

  /** The state was replaced, by this repair or because Raft needed a snapshot. */
  onRestored(): void {
    this.#isInFlight = false;
    this.#fetcher.stop();
  }

  stop(): void {
    this.#fetcher.stop();
  }

  #abandonRepair(): void {
    this.onRestored();
    this.#proceed?.();
    this.#options.onUnrepairable();
  }

  get #sourceConnections(): readonly MemberConnection[] {
    const connections = this.#options.connections();
    const sources = this.#sources;
    return sources === undefined ? connections : connections.filter(({ peer }) => sources.has(peer));
  }

  /**
   * True while the timeout for finding a source is running. It also runs for a group's only voter, which has no other
   * member to wait for.
   */
  get #isSeekingSource(): boolean {
    const { incarnation, driver } = this.#options;
    const isInReach = this.#sourceConnections.some(({ status }) => status.incarnation === incarnation);
    return this.#tick >= this.#firstAskTick && (isInReach || driver.raft.voters.length === 1);
  }

  /** Asks members to take a snapshot now, because their last one may be older than this state. */
  #requestSnapshots(): void {
    if (this.#options.isCopyingAnyway()) return this.#fetcher.stop();
    if (this.#tick < this.#askAtTick) return;
    this.#askAtTick = this.#tick + ASK_TICKS;
    const { incarnation, replica } = this.#options;
    // A file can be damaged before the first entry is applied, and no snapshot has index 0.
    const index = Math.max(replica.index, 1);
    for (const connection of this.#sourceConnections) {
      if (connection.status.incarnation === incarnation)
        connection.send({ type: "snapshot-wanted", incarnation, index });
    }
    this.#fetcher.want(index);
  }

  #onFetched({ mark, state }: FetchedSnapshot): void {
    const { applier, driver, storage } = this.#options;
    if (!this.#isInFlight) return;
    // The stored snapshot does not lead to the new state, so neither a rebuild nor the next start may use it.
    const from = Math.max(mark.index, (storage.snapshot?.index ?? 0) + 1);
    this.#options.replace(mark, state, from);
    const { raft } = driver;
    applier.takeSnapshot(from, mark.index <= raft.commit ? mark : undefined);
    applier.push(raft.entriesFrom(mark.index + 1, raft.commit, Number.MAX_SAFE_INTEGER));
  }
}

const nothing = (): Promise<void> => Promise.resolve();
const NOT_KEPT: SnapshotWriter = { write: nothing, seal: nothing, save: nothing, install: nothing, discard: nothing };

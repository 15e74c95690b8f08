import { MosaikError } from "../../env/index.ts";
import type { Index, SnapshotMark } from "../../raft/index.ts";
import type { IncarnationId, SnapshotWriter, Storage } from "../../storage/index.ts";
import {
  loadSnapshot,
  readSnapshot,
  type SavedState,
  type StoreContent,
  type StoreLoaderOptions,
} from "../catch-up/load-store.ts";
import { SnapshotFetcher } from "../catch-up/snapshot-fetcher.ts";
import type { FetchedSnapshot } from "../catch-up/snapshot-transfer.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { encodeConfiguration } from "../log/entry-codec.ts";
import { ChunkList } from "../machine/plain/plain-chunks.ts";
import type { SnapshotFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { FailedCommands } from "../replica/failed-commands.ts";
import type { Replica } from "../replica/replica.ts";
import type { ReplicaState } from "../replica/snapshot-format.ts";
import { Pause } from "../replica/time-slicing.ts";
import { emptyReplica, recordedIn, replay } from "./replay-store.ts";
import { inSlices, readSavedState } from "./saved-state.ts";

const ASK_AGAIN_MS = 1_000;
const BUILD_AGAIN_MS = 5_000;

/** Where the state comes from. It includes all entries up to `index`. */
export type Plan =
  /** From the saved state, or else the stored snapshot, and the log after it. */
  | {
      readonly type: "build";
      readonly index: Index;
      readonly saved: SavedState | undefined;
      readonly isTakeover: boolean;
    }
  | { readonly type: "copy"; readonly index: Index; readonly isSource: (connection: MemberConnection) => boolean };

export interface StateReplacementOptions {
  readonly context: MemberContext;
  readonly incarnation: IncarnationId;
  readonly driver: RaftDriver;
  readonly storage: Storage;
  readonly replica: Replica;
  readonly failures: FailedCommands;
  /** Replaces the replica's state, and continues with the log after it. */
  readonly replace: (place: SnapshotMark, state: ReplicaState) => void;
  /** It is tried again unless the plan is dropped. */
  readonly onBuildFailed: (cause: unknown) => void;
}

/**
 * Replaces a state that came from a changed replay. Unlike `StateRepair`, it stores the new state before it is used, so
 * a crash cannot bring back the old one. It stores the bytes as it gets them, so the previous build can still read them
 * after a migration. It then drops the earlier log, which a new member would otherwise replay.
 */
export class StateReplacement {
  readonly #options: StateReplacementOptions;
  readonly #fetcher: SnapshotFetcher;
  #plan: Plan | undefined;
  /** A snapshot that waits until this member has committed its entries. */
  #fetched: FetchedSnapshot | undefined;
  #isWriting = false;
  #nextTryMs = 0;

  constructor(options: StateReplacementOptions) {
    this.#options = options;
    const { context } = options;
    this.#fetcher = new SnapshotFetcher({
      ...context,
      incarnation: options.incarnation,
      storage: options.storage,
      connections: () => this.#sources,
      leader: () => undefined,
      commit: () => (this.#plan?.index ?? 0) - 1,
      onFetched: (fetched) => {
        this.#fetched = fetched;
        this.tick();
      },
      onFailure: (cause) => context.onStorageFailure(cause),
    });
  }

  get plan(): Plan | undefined {
    return this.#plan;
  }

  /** Drops the previous plan. */
  follow(plan: Plan | undefined): void {
    this.#fetcher.stop();
    this.#fetched?.writer.discard().catch(() => undefined);
    this.#fetched = undefined;
    this.#plan = plan;
    this.#nextTryMs = 0;
  }

  tick(): void {
    const { context, driver } = this.#options;
    const [plan, fetched] = [this.#plan, this.#fetched];
    if (plan === undefined || this.#isWriting) return;
    if (fetched !== undefined) {
      if (driver.raft.commit < fetched.mark.index) return;
      this.#fetched = undefined;
      return this.#write(plan, () => this.#store(plan, fetched.writer, fetched.mark, fetched.state));
    }
    const nowMs = context.env.clock.monotonicMs();
    if (nowMs < this.#nextTryMs) return;
    this.#nextTryMs = nowMs + (plan.type === "copy" ? ASK_AGAIN_MS : BUILD_AGAIN_MS);
    if (plan.type === "build") return this.#write(plan, () => this.#build(plan));
    const sources = this.#sources;
    const { incarnation } = this.#options;
    for (const connection of sources) connection.send({ type: "snapshot-wanted", incarnation, index: plan.index });
    if (sources.length > 0) this.#fetcher.want(plan.index);
    else this.#nextTryMs = 0;
  }

  onFrame(connection: MemberConnection, frame: SnapshotFrame): void {
    if (frame.type === "snapshot-offer" && this.#sources.includes(connection)) this.#fetcher.onOffer(connection, frame);
    if (frame.type === "snapshot-chunk") this.#fetcher.onChunk(connection, frame);
  }

  onDisconnected(connection: MemberConnection): void {
    this.#fetcher.onDisconnected(connection);
  }

  get #sources(): readonly MemberConnection[] {
    const { context, incarnation } = this.#options;
    const plan = this.#plan;
    if (plan?.type !== "copy") return [];
    return context.connections.all.filter((one) => one.status.incarnation === incarnation && plan.isSource(one));
  }

  #write(plan: Plan, work: () => Promise<void>): void {
    const { context, onBuildFailed } = this.#options;
    this.#isWriting = true;
    context.scope.spawn(async () => {
      try {
        await work();
      } catch (cause) {
        if (this.#plan !== plan || context.scope.isClosed) return;
        if (MosaikError.is(cause, "storage-failed")) context.onStorageFailure(cause);
        else if (plan.type === "build") onBuildFailed(cause);
        else if (!MosaikError.is(cause, "storage-full", "closed")) throw cause;
      } finally {
        this.#isWriting = false;
      }
    });
  }

  async #build(plan: Plan & { type: "build" }): Promise<void> {
    const { context, driver, storage } = this.#options;
    const pause = new Pause(context.env, context.scope.signal);
    const { index, saved } = plan;
    const replica = await this.#replayUpTo(index, saved, pause);
    const term = driver.raft.termAt(index);
    if (replica === undefined || term === undefined) return;
    if (plan.isTakeover) replica.takeoverIndex = index;
    const hasCommands = replica.position !== replica.restoredFrom?.position;
    const runtime = { intake: () => new ChunkList() };
    const unchanged = hasCommands ? undefined : await this.#loadStart(saved, { env: context.env, runtime });
    const isSame = unchanged?.state.position === replica.position;
    const pieces = isSame ? replica.encodeSnapshotWith(unchanged.state) : replica.encodeSnapshot();
    if (pieces === undefined) throw new Error("the state has no snapshot");
    const mark = { index, term, voters: replica.voters };
    const writer = await storage.createSnapshot({ index, term, configuration: encodeConfiguration(mark.voters) });
    try {
      for await (const chunk of inSlices(pieces, pause)) await writer.write(chunk);
    } catch (cause) {
      await writer.discard().catch(() => undefined);
      throw cause;
    }
    await this.#store(plan, writer, mark);
  }

  /** Undefined if the log was compacted meanwhile. */
  async #replayUpTo(index: Index, saved: SavedState | undefined, pause: Pause): Promise<Replica | undefined> {
    const { context, driver } = this.#options;
    const { raft } = driver;
    const failures = this.#options.failures.copy();
    for (;;) {
      const snapshot = await this.#loadStart(saved, context);
      const start = snapshot?.mark.index ?? 0;
      if (raft.base.index > start || start > index) return undefined;
      const entries = raft.entriesFrom(start + 1, index, Number.MAX_SAFE_INTEGER);
      for (const place of recordedIn(entries)) failures.add(place, "recorded");
      const replica = emptyReplica(context, { failures, former: this.#options.replica });
      await replay(replica, { base: raft.base, entries, snapshot }, pause, index);
      // Otherwise a command has damaged the state. It is now known to fail, so the next attempt gets further.
      if (replica.damage === undefined) return replica;
    }
  }

  async #loadStart(saved: SavedState | undefined, loader: StoreLoaderOptions): Promise<StoreContent["snapshot"]> {
    const { storage, context } = this.#options;
    if (saved === undefined) return loadSnapshot(storage, loader);
    const state = await readSavedState(storage, (reader) => readSnapshot(reader, loader, context.scope.signal));
    return { mark: saved, state };
  }

  async #store(plan: Plan, writer: SnapshotWriter, mark: SnapshotMark, fetched?: ReplicaState): Promise<void> {
    const { context, driver, storage, replace } = this.#options;
    try {
      if (this.#plan === plan) await driver.saveSnapshot(writer, mark.index);
    } finally {
      await writer.discard().catch(() => undefined);
    }
    if (this.#plan !== plan) return;
    const stored = fetched === undefined ? await loadSnapshot(storage, context) : { mark, state: fetched };
    if (this.#plan !== plan || stored === undefined) return;
    driver.compact(mark.index, mark.index);
    replace(stored.mark, stored.state);
  }
}

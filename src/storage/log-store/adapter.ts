import { isError, type MosaikError, mosaikError } from "../../env/index.ts";
import type { Entry, HardState, Index, LogPosition, Term } from "../../raft/index.ts";
import { heldSnapshot } from "../memory-snapshot.ts";
import { StoreState } from "../store-state.ts";
import type {
  IncarnationId,
  LossMark,
  SetAside,
  Snapshot,
  SnapshotHead,
  SnapshotPlace,
  SnapshotReader,
  SnapshotWriter,
  Storage,
  StorageWrite,
  StoreId,
  Successor,
} from "../types.ts";
import { CheckedLog } from "./checked-log.ts";
import { InMemoryLogStore } from "./log-store.ts";

const NO_BYTES = new Uint8Array(0);

/**
 * Presents a `CheckedLog` as a `Storage`. While it is open, a change appears in its fields immediately, and then waits
 * for all earlier calls. After a call has failed, the log store may differ from the ledger, so all later calls fail
 * too, and the next `open` recovers. Once it is closing, it finishes the calls that wait and rejects new ones.
 */
export class LogStoreAdapter implements Storage {
  readonly storeId: StoreId;
  readonly openingIds: readonly string[];
  readonly openingCount: number;
  readonly predecessor: SetAside | undefined;
  readonly lossMark: LossMark | undefined;
  readonly #log: CheckedLog;
  readonly #path: string;
  readonly #release: () => Promise<void>;
  /** The state after all calls that wait, without any data. */
  readonly #view: StoreState;
  #lastCall: Promise<unknown> = Promise.resolve();
  #failure: MosaikError | undefined;
  #closing: Promise<void> | undefined;

  /**
   * @param path - identifies the store in errors
   * @param release - called once, after the ledger is closed
   */
  constructor(log: CheckedLog, path: string, release: () => Promise<void>) {
    const { ledger } = log;
    this.storeId = ledger.storeId;
    this.openingIds = ledger.openingIds;
    this.openingCount = ledger.openingCount;
    this.predecessor = ledger.predecessor;
    this.lossMark = ledger.lossMark;
    this.#log = log;
    this.#path = path;
    this.#release = release;
    this.#view = new StoreState(ledger.storeId);
  }

  /** Recovers from a crash, and loads the fields. It must be the first call, unless the store is a new successor. */
  async load(): Promise<void> {
    const { base, records } = await this.#enqueue(() => this.#log.recover());
    const { hardState, incarnation } = this.#log.ledger;
    this.#resetView(base, { hardState, incarnation });
    this.#view.write({ entries: records.map(withoutData) });
  }

  get incarnation(): IncarnationId | undefined {
    return this.#view.incarnation;
  }
  get hardState(): HardState {
    return this.#view.hardState;
  }
  get snapshot(): SnapshotHead | undefined {
    return this.#log.ledger.snapshot;
  }
  get last(): LogPosition {
    return this.#view.last;
  }
  get available(): Storage["available"] {
    return this.#view.available;
  }

  get(index: Index): Promise<Entry | undefined> {
    return this.#enqueue(() => this.#log.get(index));
  }
  getRange(from: Index, to: Index): Promise<readonly Entry[]> {
    return this.#enqueue(() => this.#log.getRange(from, to));
  }
  termAt(index: Index): Promise<Term | undefined> {
    return this.#enqueue(() => this.#log.termAt(index));
  }
  openSnapshot(): Promise<SnapshotReader | undefined> {
    return this.#enqueue(() => this.#log.ledger.openSnapshot());
  }

  async write(change: StorageWrite): Promise<void> {
    this.#view.write({ ...change, entries: change.entries?.map(withoutData) });
    await this.#enqueue(() => this.#log.write(change));
  }
  async append(entries: readonly Entry[]): Promise<Index> {
    await this.write({ entries });
    return (entries.at(-1) ?? this.last).index;
  }
  truncate(from: Index): Promise<void> {
    return this.write({ truncateFrom: from });
  }
  prunePrefix(upTo: Index): Promise<void> {
    this.#view.prunePrefix(upTo);
    return this.#enqueue(() => this.#log.prunePrefix(upTo));
  }

  async startSegment(): Promise<void> {
    await this.#log.ledger.startSegment?.();
  }

  async deleteObsoleteFiles(): Promise<void> {
    await this.#log.ledger.deleteObsoleteFiles?.();
  }

  async resetTo({ data, ...place }: Snapshot): Promise<void> {
    const writer = await this.createSnapshot(place);
    await writer.write(data);
    await writer.install();
  }

  async createSnapshot(place: SnapshotPlace): Promise<SnapshotWriter> {
    const writer = await this.#log.ledger.createSnapshot(place);
    // Chunks are written and synced outside the queue, so that a large snapshot does not delay the log.
    return {
      ...writer,
      save: async () => {
        await writer.seal();
        await this.#enqueue(() => writer.save());
      },
      install: async (owner) => {
        await writer.seal();
        this.#resetView(place, owner);
        await this.#enqueue(async () => {
          await writer.install(owner);
          await this.#log.reset();
        });
      },
    };
  }

  async setAside(reason: string): Promise<void> {
    await this.#enqueue(() => this.#log.ledger.setAside(reason));
    await this.close();
  }

  async createSuccessor(): Promise<Successor> {
    const next = await this.#log.ledger.createSuccessor();
    const log = new CheckedLog(next.storage, new InMemoryLogStore(), { isStaged: true });
    const storage = new LogStoreAdapter(log, this.#path, async () => {});
    return {
      storage,
      replace: async (reason) => {
        await storage.write({});
        await this.#enqueue(() => next.replace(reason));
        await storage.close();
        await this.close();
      },
      discard: async () => {
        await storage.close();
        await next.discard();
      },
    };
  }

  close(): Promise<void> {
    this.#closing ??= this.#lastCall.then(() => this.#log.ledger.close()).finally(this.#release);
    return this.#closing;
  }

  #resetView({ index, term }: LogPosition, owner: StorageWrite | undefined): void {
    this.#view.resetTo(heldSnapshot({ index, term, configuration: NO_BYTES, data: NO_BYTES }), owner);
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closing !== undefined) return Promise.reject(mosaikError("closed", "the store is closed"));
    const call = this.#lastCall.then(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        return await work();
      } catch (cause) {
        const message = `the log store cannot be used: ${isError(cause) ? cause.message : String(cause)}`;
        this.#failure = mosaikError("storage-failed", message, { details: { path: this.#path }, cause });
        throw this.#failure;
      }
    });
    this.#lastCall = call.catch(() => undefined);
    return call;
  }
}

function withoutData({ index, term, kind }: Entry): Entry {
  return { index, term, kind, data: NO_BYTES };
}

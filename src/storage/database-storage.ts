import { badOption, type Env, kindOf, LIMITS, nodeEnv } from "../env/index.ts";
import type { Entry, HardState, Index, LogPosition } from "../raft/index.ts";
import { drawOpeningId, drawStoreId } from "./memory.ts";
import type {
  IncarnationId,
  Snapshot,
  SnapshotHead,
  SnapshotPlace,
  SnapshotReader,
  SnapshotWriter,
  Storage,
  StorageFactory,
  StorageWrite,
  StoreId,
  StoreOwner,
  Successor,
} from "./types.ts";

/** A database with ordered keys and durable transactions, for `databaseStorage`. */
export interface KeyValueDatabase {
  /** Returns the value of a key. It is also called inside a transaction. */
  get(key: string): Uint8Array | undefined;
  /**
   * Runs `work` in a new transaction, after all earlier ones. Resolves once it is synced, or rolls back completely and
   * rejects.
   */
  transaction(work: (changes: KeyValueChanges) => void): Promise<void>;
}
/** The writes of one transaction. */
export interface KeyValueChanges {
  /** Sets the value of a key. */
  put(key: string, value: Uint8Array): void;
  /** Removes all keys from `from` (inclusive) to `to` (exclusive). */
  remove(from: string, to: string): void;
}

/** A store's metadata: everything except its log entries and snapshot data. */
interface Metadata {
  readonly storeId: StoreId;
  readonly incarnation?: IncarnationId | undefined;
  readonly hardState: HardState;
  /** The last entry that was pruned, or that the snapshot covers. */
  readonly base: LogPosition;
  readonly last: LogPosition;
  readonly snapshot?: (LogPosition & { id: string; configuration: string; bytes: number }) | undefined;
  readonly openingIds: readonly string[];
  readonly openingCount: number;
}

interface Change {
  readonly work: (changes: KeyValueChanges) => void;
  /** The metadata after this change. */
  readonly metadata: Metadata;
  readonly resolve: () => void;
  readonly reject: (cause: unknown) => void;
}

const PIECE_BYTES = 65_536;
const NOWHERE: LogPosition = { index: 0, term: 0 };

/**
 * Turns a key-value database into the `storage` option of `join`. It keeps the logs, votes and snapshots of one node's
 * groups under the prefixes `data/`, `store/` and `user/`. If a second process opens a group there, the first one's
 * member stops.
 *
 * @throws `bad-option`
 */
export function databaseStorage(database: KeyValueDatabase): StorageFactory {
  if (typeof database?.get !== "function" || typeof database.transaction !== "function")
    throw badOption("database", `must be an object with \`get\` and \`transaction\`, got ${kindOf(database)}`);
  return {
    isDurable: true,
    open: async (group) => {
      const env = nodeEnv();
      const openingId = drawOpeningId(env);
      let metadata = newMetadata(env, openingId);
      await database.transaction((changes) => {
        const storeId = text(database.get(`store/${group}`));
        const stored = storeId && text(database.get(`data/${group}/${storeId}/marks`));
        if (stored) {
          const { openingIds, openingCount, ...rest } = JSON.parse(stored) as Metadata;
          metadata = {
            ...rest,
            openingIds: [...openingIds, openingId].slice(-LIMITS.openingIdsMax),
            openingCount: openingCount + 1,
          };
        }
        const own = `data/${group}/${metadata.storeId}`;
        // Delete abandoned stores and incomplete snapshots.
        changes.remove(`data/${group}/`, own);
        changes.remove(`${own}~`, `data/${group}~`);
        changes.remove(`${own}/snapshot/`, `${own}/snapshot/${metadata.snapshot?.id ?? "~"}`);
        changes.remove(`${own}/snapshot/${metadata.snapshot?.id ?? ""}~`, `${own}/snapshot/~`);
        changes.put(`store/${group}`, bytes(metadata.storeId));
        changes.put(`user/${group}`, bytes(openingId));
        changes.put(`${own}/marks`, bytes(JSON.stringify(metadata)));
      });
      return new DatabaseStore(env, database, group, openingId, metadata);
    },
  };
}

class DatabaseStore implements Storage {
  readonly predecessor = undefined;
  readonly #env: Env;
  readonly #database: KeyValueDatabase;
  readonly #group: string;
  /** Identifies the store's owner. A process that opens the store later writes a new id and takes over. */
  readonly #openingId: string;
  readonly #folder: string;
  /** The metadata including changes that are not committed yet. */
  #metadata: Metadata;
  #durable: Metadata;
  #waiting: Change[] = [];
  #isCommitting = false;
  #lastChange: Promise<void> = Promise.resolve();
  /** The terms of entries that may not be in the database yet. */
  readonly #terms = new Map<Index, number>();
  /** The reason why this store is no longer usable. */
  #end: Error | undefined;
  /** The number of open readers per snapshot. */
  readonly #readers = new Map<string, number>();

  constructor(env: Env, database: KeyValueDatabase, group: string, openingId: string, metadata: Metadata) {
    this.#env = env;
    this.#database = database;
    this.#group = group;
    this.#openingId = openingId;
    this.#folder = `data/${group}/${metadata.storeId}`;
    this.#metadata = metadata;
    this.#durable = metadata;
  }

  get storeId(): StoreId {
    return this.#metadata.storeId;
  }
  get incarnation(): IncarnationId | undefined {
    return this.#metadata.incarnation;
  }
  get hardState(): HardState {
    const { term, votedFor } = this.#metadata.hardState;
    return { term, votedFor };
  }
  get snapshot(): SnapshotHead | undefined {
    return headOf(this.#metadata);
  }
  get openingIds(): readonly string[] {
    return this.#metadata.openingIds;
  }
  get openingCount(): number {
    return this.#metadata.openingCount;
  }
  get last(): LogPosition {
    return this.#metadata.last;
  }
  get available(): { readonly start: Index; readonly end: Index } {
    return { start: this.#metadata.base.index, end: this.#metadata.last.index };
  }

  async get(index: Index): Promise<Entry | undefined> {
    return (await this.getRange(index, index))[0];
  }

  async getRange(from: Index, to: Index): Promise<readonly Entry[]> {
    await this.#settled();
    const { base, last } = this.#metadata;
    const entries: Entry[] = [];
    for (let index = Math.max(from, base.index + 1); index <= Math.min(to, last.index); index++) {
      entries.push(this.#read(index));
    }
    return entries;
  }

  async termAt(index: Index): Promise<number | undefined> {
    await this.#settled();
    const { base, last } = this.#metadata;
    if (index === 0) return 0;
    if (index === base.index) return base.term;
    return index > base.index && index <= last.index ? this.#read(index).term : undefined;
  }

  async write(change: StorageWrite): Promise<void> {
    const { incarnation, hardState, truncateFrom, entries = [] } = change;
    if (Object.values(change).every((part) => part === undefined)) {
      await this.#settled();
      return this.#checkUser();
    }
    const before = this.#metadata;
    if (incarnation && before.incarnation && incarnation !== before.incarnation)
      throw new Error("the store belongs to another incarnation");
    const { base } = before;
    const kept = truncateFrom === undefined ? before.last.index : Math.max(base.index, truncateFrom - 1);
    const isCut = kept < before.last.index;
    let last = isCut ? { index: kept, term: this.#termBefore(kept) } : before.last;
    for (const { index, term } of entries) {
      if (index !== last.index + 1) throw new Error(`entry ${index} does not follow entry ${last.index}`);
      last = { index, term };
    }
    for (const { index, term } of entries) this.#terms.set(index, term);
    const metadata = {
      ...before,
      last,
      hardState: hardState ?? before.hardState,
      incarnation: incarnation ?? before.incarnation,
    };
    return this.#change(metadata, (changes) => {
      if (isCut) changes.remove(this.#entryKey(kept + 1), this.#entryKey(before.last.index + 1));
      for (const entry of entries) changes.put(this.#entryKey(entry.index), encodeEntry(entry));
    });
  }

  async append(entries: readonly Entry[]): Promise<Index> {
    const writing = this.write({ entries });
    const { index } = this.last;
    await writing;
    return index;
  }

  truncate(from: Index): Promise<void> {
    return this.write({ truncateFrom: from });
  }

  async prunePrefix(upTo: Index): Promise<void> {
    const before = this.#metadata;
    const index = Math.min(upTo, before.last.index);
    if (index <= before.base.index) return;
    const base = { index, term: this.#termBefore(index) };
    return this.#change({ ...before, base }, (changes) =>
      changes.remove(this.#entryKey(before.base.index + 1), this.#entryKey(index + 1)),
    );
  }

  async resetTo({ data, ...place }: Snapshot): Promise<void> {
    const writer = await this.createSnapshot(place);
    await writer.write(data);
    await writer.install();
  }

  async createSnapshot({ index, term, configuration }: SnapshotPlace): Promise<SnapshotWriter> {
    this.#checkOpen();
    const id = Buffer.from(this.#env.random.bytes(8)).toString("hex");
    const folder = `${this.#folder}/snapshot/${id}`;
    let size = 0;
    let rest = Buffer.alloc(0);
    let isOver = false;
    /** All pieces except the last have the same length. */
    const store = async (isLast: boolean): Promise<void> => {
      if (isOver) throw new Error("the snapshot was ended");
      const pieces: [string, Uint8Array][] = [];
      for (let at = 0; isLast ? at < rest.length : at + PIECE_BYTES <= rest.length; at += PIECE_BYTES) {
        pieces.push([`${folder}/${number(size + at)}`, rest.subarray(at, at + PIECE_BYTES)]);
      }
      if (pieces.length === 0) return;
      await this.#change(this.#metadata, (changes) => {
        for (const [key, piece] of pieces) changes.put(key, piece);
      });
      const stored = pieces.reduce((sum, [, piece]) => sum + piece.length, 0);
      size += stored;
      rest = rest.subarray(stored);
    };
    const finish = async (change: (snapshot: NonNullable<Metadata["snapshot"]>) => Promise<void>): Promise<void> => {
      await store(true);
      await change({ id, index, term, configuration: Buffer.from(configuration).toString("hex"), bytes: size });
      isOver = true;
    };
    return {
      write: (chunk) => {
        rest = Buffer.concat([rest, chunk]);
        return store(false);
      },
      seal: () => store(true),
      save: () => finish((snapshot) => this.#save(snapshot)),
      install: (whose) => finish((snapshot) => this.#install(snapshot, whose)),
      discard: async () => {
        if (isOver) return;
        isOver = true;
        await this.#change(this.#metadata, (changes) => changes.remove(folder, `${folder}~`));
      },
    };
  }

  async openSnapshot(): Promise<SnapshotReader | undefined> {
    await this.#settled();
    const { snapshot } = this.#metadata;
    const head = headOf(this.#metadata);
    if (snapshot === undefined || head === undefined) return undefined;
    const { id } = snapshot;
    this.#readers.set(id, (this.#readers.get(id) ?? 0) + 1);
    let isClosed = false;
    return {
      head,
      read: async (from, length) => {
        if (isClosed) throw new Error("the snapshot's reader is closed");
        const end = Math.min(from + length, head.bytes);
        const data = new Uint8Array(Math.max(0, end - from));
        for (let at = from - (from % PIECE_BYTES); at < end; at += PIECE_BYTES) {
          const piece = this.#get(`${this.#folder}/snapshot/${id}/${number(at)}`);
          const first = Math.max(0, from - at);
          data.set(piece.subarray(first, end - at), at + first - from);
        }
        return data;
      },
      close: async () => {
        if (isClosed) return;
        isClosed = true;
        const readers = (this.#readers.get(id) ?? 1) - 1;
        this.#readers.set(id, readers);
        if (readers === 0 && this.#metadata.snapshot?.id !== id && this.#end === undefined)
          await this.#change(this.#metadata, (changes) => this.#removeSnapshot(changes, id));
      },
    };
  }

  async setAside(_reason: string): Promise<void> {
    await this.#change(this.#metadata, (changes) => changes.remove(`store/${this.#group}`, `store/${this.#group}~`));
    await this.close();
  }

  async createSuccessor(): Promise<Successor> {
    this.#checkOpen();
    const openingId = this.#openingId;
    const storage = new DatabaseStore(
      this.#env,
      this.#database,
      this.#group,
      openingId,
      newMetadata(this.#env, openingId),
    );
    return {
      storage,
      replace: async () => {
        await storage.write({ hardState: storage.hardState });
        await this.#change(this.#metadata, (changes) => changes.put(`store/${this.#group}`, bytes(storage.storeId)));
        await storage.close();
        await this.close();
      },
      discard: () => storage.close(),
    };
  }

  async close(): Promise<void> {
    while (this.#isCommitting) await this.#lastChange.catch(() => undefined);
    this.#end ??= new Error("the store is closed");
    // Let the callers of those changes resume before `close` resolves.
    await new Promise<void>((resolve) => this.#env.after(0, resolve));
  }

  async #save(snapshot: NonNullable<Metadata["snapshot"]>): Promise<void> {
    const before = this.#metadata;
    if (snapshot.index <= (before.snapshot?.index ?? 0)) {
      return this.#change(before, (changes) => this.#removeSnapshot(changes, snapshot.id));
    }
    return this.#change({ ...before, snapshot }, (changes) => this.#removeSnapshot(changes, before.snapshot?.id));
  }

  async #install(snapshot: NonNullable<Metadata["snapshot"]>, whose?: StoreOwner): Promise<void> {
    const before = this.#metadata;
    const { index, term } = snapshot;
    const place = { index, term };
    const { hardState = before.hardState, incarnation = before.incarnation } = whose ?? {};
    return this.#change({ ...before, hardState, incarnation, snapshot, base: place, last: place }, (changes) => {
      this.#removeSnapshot(changes, before.snapshot?.id);
      changes.remove(this.#entryKey(0), this.#entryKey(Number.MAX_SAFE_INTEGER));
    });
  }

  #removeSnapshot(changes: KeyValueChanges, id: string | undefined): void {
    const folder = `${this.#folder}/snapshot/${id}`;
    if (id !== undefined && !this.#readers.get(id)) changes.remove(folder, `${folder}~`);
  }

  /** The change is visible immediately. The promise resolves once it and all earlier changes are durable. */
  #change(metadata: Metadata, work: (changes: KeyValueChanges) => void): Promise<void> {
    this.#checkOpen();
    const change = new Promise<void>((resolve, reject) => {
      this.#metadata = metadata;
      this.#waiting.push({ metadata, work, resolve, reject });
    });
    this.#lastChange = change;
    if (!this.#isCommitting) void this.#commit();
    return change;
  }

  /** Changes that arrive during a commit are batched into the next transaction, so they share one sync. */
  async #commit(): Promise<void> {
    this.#isCommitting = true;
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0);
      const metadata = (batch.at(-1) as Change).metadata;
      try {
        await this.#database.transaction((changes) => {
          this.#checkUser();
          for (const { work } of batch) work(changes);
          changes.put(`${this.#folder}/marks`, bytes(JSON.stringify(metadata)));
        });
        this.#durable = metadata;
        if (this.#waiting.length === 0) this.#terms.clear();
        for (const { resolve } of batch) resolve();
      } catch (cause) {
        // Queued changes build on the failed ones, so reject them too.
        this.#metadata = this.#durable;
        this.#terms.clear();
        for (const { reject } of [...batch, ...this.#waiting.splice(0)]) reject(cause);
      }
    }
    this.#isCommitting = false;
  }

  /** Throws if another process has taken over the store, because two owners could cast conflicting votes. */
  #checkUser(): void {
    if (text(this.#database.get(`user/${this.#group}`)) === this.#openingId) return;
    this.#end = new Error("another process has opened this store: stop one of them");
    throw this.#end;
  }

  #checkOpen(): void {
    if (this.#end !== undefined) throw this.#end;
  }

  /** Waits until all pending changes are committed or rejected. */
  async #settled(): Promise<void> {
    this.#checkOpen();
    await this.#lastChange.catch(() => undefined);
  }

  #termBefore(index: Index): number {
    const { base, last } = this.#metadata;
    if (index === base.index) return base.term;
    return index === last.index ? last.term : (this.#terms.get(index) ?? this.#read(index).term);
  }

  #read(index: Index): Entry {
    return decodeEntry(index, this.#get(this.#entryKey(index)));
  }

  #get(key: string): Uint8Array {
    const value = this.#database.get(key);
    if (value === undefined) throw new Error(`the database has lost ${key}`);
    return value;
  }

  #entryKey(index: Index): string {
    return `${this.#folder}/entry/${number(index)}`;
  }
}

function newMetadata(env: Env, openingId: string): Metadata {
  const storeId = drawStoreId(env);
  const hardState: HardState = { term: 0, votedFor: undefined };
  return { storeId, hardState, base: NOWHERE, last: NOWHERE, openingIds: [openingId], openingCount: 1 };
}

function headOf({ snapshot }: Metadata): SnapshotHead | undefined {
  if (snapshot === undefined) return undefined;
  const { index, term, configuration, bytes } = snapshot;
  return { index, term, configuration: Uint8Array.from(Buffer.from(configuration, "hex")), bytes };
}

/** Pads a number so that keys sort numerically. */
function number(value: number): string {
  return value.toString(16).padStart(14, "0");
}

function encodeEntry({ term, kind, data }: Entry): Uint8Array {
  const head = Buffer.alloc(9);
  head.writeDoubleLE(term, 0);
  head.writeUInt8(kind, 8);
  return Buffer.concat([head, data]);
}

function decodeEntry(index: Index, value: Uint8Array): Entry {
  const head = Buffer.from(value.subarray(0, 9));
  return { index, term: head.readDoubleLE(0), kind: head.readUInt8(8), data: Uint8Array.from(value.subarray(9)) };
}

function bytes(value: string): Uint8Array {
  return Buffer.from(value);
}

function text(value: Uint8Array | undefined): string | undefined {
  return value && Buffer.from(value).toString();
}

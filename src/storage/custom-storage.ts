import { isCount, kindOf } from "../env/index.ts";
import { hash, UniqueId } from "../identity/index.ts";
import type { Entry, HardState, Index, LogPosition } from "../raft/index.ts";
import { type CustomStoreCalls, recordEnd, untilFree } from "./custom-store-calls.ts";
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
  StorageFactory,
  StorageWrite,
  StoreId,
  StoreOwner,
  Successor,
} from "./types.ts";

/**
 * Wraps an application's storage factory for one member, and validates everything that its stores return. Raft is
 * safe only if no write is lost, so a store that loses data must stop its member rather than let it keep voting.
 */
export function customStorageFactory(given: StorageFactory, calls: CustomStoreCalls): StorageFactory {
  return {
    isDurable: given.isDurable,
    open: async (group) => {
      await calls.run("close", () => untilFree(given, group));
      const opening = callOpen(given, group);
      try {
        return new CustomStorage(await calls.run("open", () => opening, wrongStore), calls, (end) =>
          recordEnd(given, group, end),
        );
      } catch (cause) {
        // The factory may still return a store after it is no longer needed.
        recordEnd(
          given,
          group,
          opening.then((late) => late.close()),
        );
        throw cause;
      }
    },
  };
}

async function callOpen(given: StorageFactory, group: UniqueId): Promise<Storage> {
  return given.open(group);
}

type Live = Pick<Storage, "incarnation" | "hardState" | "snapshot" | "last" | "available">;

class CustomStorage implements Storage {
  readonly storeId: StoreId;
  readonly openingIds: readonly string[];
  readonly openingCount: number;
  readonly predecessor: SetAside | undefined;
  readonly lossMark: LossMark | undefined;
  readonly #given: Storage;
  readonly #calls: CustomStoreCalls;
  readonly #onEnd: (end: Promise<unknown>) => void;
  /** The last valid value of each field. */
  readonly #known: { -readonly [Name in keyof Live]: Live[Name] };

  /** @param given - already validated */
  constructor(given: Storage, calls: CustomStoreCalls, onEnd: (end: Promise<unknown>) => void) {
    this.#given = given;
    this.#calls = calls;
    this.#onEnd = onEnd;
    const { storeId, openingIds, openingCount, predecessor, incarnation, hardState, snapshot, last, available } = given;
    this.storeId = UniqueId.from(storeId) as StoreId;
    this.openingIds = openingIds.map(openingIdOf);
    this.openingCount = openingCount;
    this.predecessor = predecessor;
    this.lossMark = given.lossMark;
    this.#known = { incarnation, hardState, snapshot, last, available };
  }

  get incarnation(): IncarnationId | undefined {
    return this.#readFieldOrLastKnown("incarnation");
  }
  get hardState(): HardState {
    return this.#readFieldOrLastKnown("hardState");
  }
  get snapshot(): SnapshotHead | undefined {
    return this.#readFieldOrLastKnown("snapshot");
  }
  get last(): LogPosition {
    return this.#readFieldOrLastKnown("last");
  }
  get available(): { readonly start: Index; readonly end: Index } {
    return this.#readFieldOrLastKnown("available");
  }
  /** This is only a hint, so an invalid value counts as unknown. */
  get spareBytes(): number | undefined {
    try {
      const { spareBytes } = this.#given;
      return isCount(spareBytes) ? spareBytes : undefined;
    } catch {
      return undefined;
    }
  }

  get(index: Index): Promise<Entry | undefined> {
    const wrong = (entry: Entry | undefined): string | undefined =>
      entry === undefined ? undefined : wrongEntries([entry], index, index);
    return this.#calls.run("get", () => this.#given.get(index), wrong);
  }

  getRange(from: Index, to: Index): Promise<readonly Entry[]> {
    const before = this.available;
    const wrong = (entries: readonly Entry[]): string | undefined => {
      const { start, end } = this.available;
      const [first, last] = [Math.max(from, before.start + 1), Math.min(to, before.end)];
      const isSame = start === before.start && end === before.end;
      const count = isSame ? Math.max(0, last - first + 1) : undefined;
      return wrongEntries(entries, first, last, count);
    };
    return this.#calls.run("getRange", () => this.#given.getRange(from, to), wrong);
  }

  termAt(index: Index): Promise<number | undefined> {
    const wrong = (term: unknown): string | undefined =>
      term === undefined || isCount(term)
        ? undefined
        : `must return a term (a non-negative integer) or undefined, got ${kindOf(term)}`;
    return this.#calls.run("termAt", () => this.#given.termAt(index), wrong);
  }

  write(change: StorageWrite): Promise<void> {
    return this.#calls.run("write", () => this.#given.write(change));
  }
  append(entries: readonly Entry[]): Promise<Index> {
    return this.#calls.run("append", () => this.#given.append(entries));
  }
  truncate(from: Index): Promise<void> {
    return this.#calls.run("truncate", () => this.#given.truncate(from));
  }
  prunePrefix(upTo: Index): Promise<void> {
    return this.#calls.run("prunePrefix", () => this.#given.prunePrefix(upTo));
  }
  startSegment(): Promise<void> {
    return this.#calls.run("startSegment", async () => this.#given.startSegment?.());
  }
  deleteObsoleteFiles(): Promise<void> {
    return this.#calls.run("deleteObsoleteFiles", async () => this.#given.deleteObsoleteFiles?.());
  }
  resetTo(snapshot: Snapshot): Promise<void> {
    return this.#calls.run("resetTo", () => this.#given.resetTo(snapshot));
  }

  async createSnapshot(place: SnapshotPlace): Promise<SnapshotWriter> {
    const calls = this.#calls;
    const create = (): Promise<SnapshotWriter> => this.#given.createSnapshot(place);
    const writer = await calls.run("createSnapshot", create, lacks("write", "seal", "save", "install", "discard"));
    return {
      write: (chunk) => calls.run("snapshot.write", () => writer.write(chunk)),
      seal: () => calls.run("snapshot.seal", () => writer.seal()),
      save: () => calls.run("snapshot.save", () => writer.save()),
      install: (whose?: StoreOwner) => calls.run("snapshot.install", () => writer.install(whose)),
      discard: () => calls.run("snapshot.discard", () => writer.discard()),
    };
  }

  async openSnapshot(): Promise<SnapshotReader | undefined> {
    const calls = this.#calls;
    const reader = await calls.run("openSnapshot", () => this.#given.openSnapshot(), wrongReader);
    if (reader === undefined) return undefined;
    const { head } = reader;
    return {
      head,
      read: (from, length) => {
        const bytes = Math.max(0, Math.min(length, head.bytes - from));
        const wrong = (data: Uint8Array): string | undefined =>
          data instanceof Uint8Array && data.length === bytes
            ? undefined
            : `did not return the requested ${bytes} bytes`;
        return calls.run("snapshot.read", () => reader.read(from, length), wrong);
      },
      close: () => calls.run("snapshot.close", () => reader.close()),
    };
  }

  setAside(reason: string): Promise<void> {
    return this.#calls.run("setAside", () => this.#given.setAside(reason));
  }

  async createSuccessor(): Promise<Successor> {
    const calls = this.#calls;
    const wrong = (successor: Successor): string | undefined =>
      lacks("replace", "discard")(successor) ?? wrongStore(successor.storage);
    const successor = await calls.run("createSuccessor", () => this.#given.createSuccessor(), wrong);
    return {
      storage: new CustomStorage(successor.storage, calls, () => {}),
      replace: (reason) => calls.run("successor.replace", () => successor.replace(reason)),
      discard: () => calls.run("successor.discard", () => successor.discard()),
    };
  }

  close(): Promise<void> {
    return this.#calls.run("close", () => {
      const closing = this.#given.close();
      this.#onEnd(Promise.resolve(closing));
      return closing;
    });
  }

  /** Never throws, because these fields are read in the middle of unrelated work that an exception would abort. */
  #readFieldOrLastKnown<Name extends keyof Live>(name: Name): Live[Name] {
    try {
      const value = this.#given[name];
      const wrong = FIELDS[name](value);
      if (wrong === undefined) this.#known[name] = value;
      else this.#calls.fail(`\`${name}\` ${wrong}`);
    } catch (cause) {
      this.#calls.fail(`\`${name}\` cannot be read`, cause);
    }
    return this.#known[name];
  }
}

/** Describes what is wrong with a value, for an error message. */
type Check = (value: unknown) => string | undefined;

const FIELDS: Readonly<Record<keyof Live, Check>> = {
  incarnation: (value) => (value === undefined || UniqueId.is(value) ? undefined : "is not a string of 64 hex digits"),
  hardState: (value) =>
    has(value, "term", isCount) && has(value, "votedFor", (one) => one === undefined || typeof one === "string")
      ? undefined
      : "lacks a valid `term` or `votedFor`",
  snapshot: (value) => (value === undefined || isHead(value) ? undefined : "is not a valid `SnapshotHead`"),
  last: (value) => (isPosition(value) ? undefined : "lacks a valid `index` or `term`"),
  available: (value) =>
    has(value, "start", isCount) && has(value, "end", (end) => isCount(end) && end >= (value as LogPositionRange).start)
      ? undefined
      : "lacks a valid `start` or `end`",
};
type LogPositionRange = Storage["available"];

const METHODS =
  "get getRange termAt write append truncate prunePrefix resetTo createSnapshot openSnapshot setAside createSuccessor close";

function wrongStore(store: Storage): string | undefined {
  const missing = lacks(...METHODS.split(" "))(store);
  if (missing !== undefined) return missing;
  if (!isRandomText(store.storeId)) return "returned a store whose `storeId` is not 64 random hex digits";
  const { openingIds, openingCount } = store;
  const areIds = Array.isArray(openingIds) && openingIds.length > 0 && openingIds.every(isRandomText);
  if (!areIds || !isCount(openingCount) || openingCount < openingIds.length)
    return "returned a store without valid `openingIds` (32 random hex digits each) or `openingCount`";
  for (const [name, wrong] of Object.entries(FIELDS)) {
    const problem = wrong(store[name as keyof Live]);
    if (problem !== undefined) return `returned a store whose \`${name}\` ${problem}`;
  }
  if (store.last.index !== store.available.end)
    return "returned a store whose `last.index` differs from `available.end`";
  return undefined;
}

function wrongReader(reader: SnapshotReader | undefined): string | undefined {
  if (reader === undefined) return undefined;
  return lacks("read", "close")(reader) ?? (isHead(reader.head) ? undefined : "returned an invalid snapshot `head`");
}

/** @param count - the expected number of entries, or undefined if the log changed meanwhile */
function wrongEntries(entries: readonly Entry[], from: Index, to: Index, count?: number): string | undefined {
  if (!Array.isArray(entries)) return `must return an array of entries, got ${kindOf(entries)}`;
  if (count !== undefined && entries.length !== count)
    return `returned ${entries.length} entries for indexes ${from} to ${to}, but the log has ${count}`;
  let before: Entry | undefined;
  for (const entry of entries as readonly Entry[]) {
    const isWhole = isPosition(entry) && isCount(entry.kind) && entry.data instanceof Uint8Array;
    const isNext = isWhole && (before === undefined || (entry.index === before.index + 1 && entry.term >= before.term));
    if (!isNext || entry.index < from || entry.index > to)
      return `returned something other than entries ${from} to ${to}`;
    before = entry;
  }
  return undefined;
}

function lacks(...methods: readonly string[]): Check {
  return (value) => {
    if (typeof value !== "object" || value === null) return `must return an object, got ${kindOf(value)}`;
    const missing = methods.filter((name) => typeof Reflect.get(value, name) !== "function");
    return missing.length === 0 ? undefined : `returned an object without \`${missing.join("`, `")}\``;
  };
}

function has(value: unknown, name: string, check: (field: unknown) => boolean): boolean {
  return typeof value === "object" && value !== null && check(Reflect.get(value, name));
}

/** Shorter ids could collide. */
function isRandomText(value: unknown): boolean {
  return typeof value === "string" && value.length >= 16;
}

/** Peers receive the id as 16 bytes. */
function openingIdOf(id: string): string {
  return /^[0-9a-f]{32}$/.test(id) ? id : hash(id).slice(0, 32);
}

function isPosition(value: unknown): value is LogPosition {
  return has(value, "index", isCount) && has(value, "term", isCount);
}

function isHead(value: unknown): value is SnapshotHead {
  return (
    isPosition(value) &&
    has(value, "bytes", isCount) &&
    has(value, "configuration", (bytes) => bytes instanceof Uint8Array)
  );
}

import { badOption, checkFields, kindOf, mosaikError, nodeEnv } from "../../env/index.ts";
import type { UniqueId } from "../../identity/index.ts";
import { memoryStorageFactory } from "../memory.ts";
import type { Storage, StorageFactory } from "../types.ts";
import { LogStoreAdapter } from "./adapter.ts";
import { CheckedLog } from "./checked-log.ts";
import type { LogStore } from "./log-store.ts";

const METHODS = [
  "append",
  "available",
  "get",
  "getRange",
  "truncate",
  "last",
  "termAt",
  "prunePrefix",
  "resetTo",
] as const;
/** The file that marks a log store as claimed. */
const CLAIM_FILE = "log-store-1";

/** Where `logStorage` keeps the data that is not in the log store. */
export type LogStorageOptions = {
  /**
   * The directory for votes, snapshots and the checksums of entries, which is created if it is missing. Without it,
   * they stay in memory, so the storage is not durable, and rejects a log store that already has entries.
   */
  readonly directory?: string | undefined;
};

/** Where one group's ledger is kept. */
interface LedgerPlace {
  readonly path: string;
  readonly storage: StorageFactory;
  /**
   * True if the log store was empty when it was first used with this place. Only then may recovery delete entries from
   * it.
   */
  isClaimed(): Promise<boolean>;
  claim(): Promise<void>;
  close(): Promise<void>;
}

const storesInUse = new WeakSet<LogStore>();

/**
 * Turns a `LogStore` into the `storage` option of `join`. Any error from the log store stops the member.
 *
 * @example
 * const storage = logStorage(() => new InMemoryLogStore());
 * const counter = network.groups.join("visits", { machine, expect: 3, storage });
 *
 * @param open - returns the log store of a group, and may be called again for the same group. Groups cannot share a log
 * @throws `bad-option`
 */
export function logStorage(
  open: (group: UniqueId) => LogStore | Promise<LogStore>,
  options: LogStorageOptions = {},
): StorageFactory {
  if (typeof open !== "function")
    throw badOption("open", `must be a function, got ${kindOf(open)}: write \`logStorage(() => store)\``);
  checkFields(options, "options", ["directory"]);
  const { directory } = options;
  if (directory !== undefined && (typeof directory !== "string" || directory === ""))
    throw badOption("directory", `must be a path, got ${kindOf(directory)}`);
  const inMemory = new Map<UniqueId, LedgerPlace>();
  return {
    isDurable: directory !== undefined,
    open: async (group) => {
      if (directory === undefined && !inMemory.has(group)) inMemory.set(group, memoryPlace(group));
      const place = inMemory.get(group) ?? (await directoryPlace(`${directory}/${group}`));
      try {
        return await openAdapter(place, group, await open(group));
      } catch (cause) {
        await place.close();
        throw cause;
      }
    },
  };
}

async function openAdapter(place: LedgerPlace, group: UniqueId, store: LogStore): Promise<Storage> {
  const missing = METHODS.filter((name) => typeof store?.[name] !== "function");
  if (missing.length > 0) throw unusable(place, `lacks \`${missing.join("`, `")}\``);
  if (storesInUse.has(store)) throw unusable(place, "is already in use: each group on each node needs a separate one");
  storesInUse.add(store);
  let ledger: Storage | undefined;
  try {
    if (!(await place.isClaimed())) await claimIfEmpty(place, store);
    ledger = await place.storage.open(group);
    const adapter = new LogStoreAdapter(new CheckedLog(ledger, store), place.path, () => {
      storesInUse.delete(store);
      return place.close();
    });
    await adapter.load();
    return adapter;
  } catch (cause) {
    storesInUse.delete(store);
    await ledger?.close();
    throw cause;
  }
}

async function claimIfEmpty(place: LedgerPlace, store: LogStore): Promise<void> {
  const index = (await store.last())?.index;
  if (index === 0) return place.claim();
  if (typeof index !== "number")
    throw unusable(place, `must return a number as \`last().index\`, got ${kindOf(index)}`);
  const fix = "pass the `directory` that it was used with, or an empty log store if other members have the data";
  throw unusable(place, `already has entries up to index ${index}, but their votes and snapshots are missing: ${fix}`);
}

function unusable({ path }: LedgerPlace, problem: string): Error {
  return mosaikError("storage-failed", `the log store ${problem}`, { details: { path } });
}

function memoryPlace(group: UniqueId): LedgerPlace {
  let isClaimed = false;
  return {
    path: group,
    storage: memoryStorageFactory(nodeEnv()),
    isClaimed: async () => isClaimed,
    claim: async () => {
      isClaimed = true;
    },
    close: async () => {},
  };
}

async function directoryPlace(path: string): Promise<LedgerPlace> {
  // Importing the package does not load the file store.
  const { openDataDirectory } = await import("../file/index.ts");
  const directory = await openDataDirectory(nodeEnv(), path);
  const claim = directory.notes(CLAIM_FILE);
  return {
    path: directory.path,
    storage: directory.storage,
    isClaimed: async () => (await claim.read()) !== undefined,
    claim: () => claim.write(Buffer.from("The entries of this group are in the application's log store.\n")),
    close: () => directory.close(),
  };
}

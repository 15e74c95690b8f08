import { inspect, types } from "node:util";
import type { Entry, Index, LogPosition, Term } from "../../raft/index.ts";
import { crc32c } from "../file/crc32c.ts";
import type { Storage, StorageWrite } from "../types.ts";
import type { LogStore, LogStoreEntry } from "./log-store.ts";

/** The kinds of the ledger's records. */
const CHECKSUM = 1;
const COPY = 2;

/**
 * Keeps an application's log store consistent with the *ledger*, a built-in store that has the vote, the snapshot and
 * one record for each entry. The two share no transaction, so every change commits with a single write to the ledger:
 *
 * - An append goes to the log store first, and the ledger then records each entry's checksum.
 * - Any other change goes to the ledger first, with copies of its entries, and the log store follows.
 *
 * After a crash, `recover` can therefore undo the first kind and finish the second. Calls must not overlap.
 */
export class CheckedLog {
  readonly ledger: Storage;
  readonly #store: LogStore;
  /** True for a successor, whose entries reach the application's log store only when it is next opened. */
  readonly #isStaged: boolean;

  constructor(ledger: Storage, store: LogStore, { isStaged = false } = {}) {
    this.ledger = ledger;
    this.#store = store;
    this.#isStaged = isStaged;
  }

  /** Makes the log store match the ledger. It throws before changing anything if the log store has lost entries. */
  async recover(): Promise<{ base: LogPosition; records: readonly Entry[] }> {
    const { start, end } = this.ledger.available;
    const base = { index: start, term: (await this.ledger.termAt(start)) ?? 0 };
    const records = await this.ledger.getRange(start + 1, end);
    const lastAppended = records.findLast(({ kind }) => kind === CHECKSUM);
    const found = await this.#store.available();
    if (lastAppended !== undefined) {
      if (found.start > start || found.end < lastAppended.index) {
        const fix =
          "If it lost data, and the other members have a quorum without this node, empty it and delete the directory in `details.path`, so that this node joins as a new member";
        throw new Error(`\`available\` must cover ${inspect({ start, end })}, got ${inspect(found)}. ${fix}`);
      }
      await this.get(lastAppended.index);
      if (found.end > lastAppended.index) await this.#store.truncate(lastAppended.index + 1);
      if (found.start < start) await this.#store.prunePrefix(start);
    } else if (found.end > 0 || start > 0) await this.#store.resetTo(base);
    await this.#append(records.slice((lastAppended ?? base).index - start));
    await this.#checkBounds("opening");
    return { base, records };
  }

  async get(index: Index): Promise<Entry | undefined> {
    const record = await this.ledger.get(index);
    return record && decode("get", record, await this.#store.get(index));
  }

  async getRange(from: Index, to: Index): Promise<readonly Entry[]> {
    const records = await this.ledger.getRange(from, to);
    const first = records[0]?.index;
    if (first === undefined) return [];
    const found = await this.#store.getRange(first, first + records.length - 1);
    return records.map((record, at) => decode("getRange", record, found[at]));
  }

  async termAt(index: Index): Promise<Term | undefined> {
    const term = await this.ledger.termAt(index);
    if (term !== undefined && index > this.ledger.available.start)
      checkResult(`\`termAt(${index})\``, await this.#store.termAt(index), term);
    return term;
  }

  async write(change: StorageWrite): Promise<void> {
    const copies = (change.entries ?? []).map(copyOf);
    const { start, end } = this.ledger.available;
    const truncateFrom = Math.max(change.truncateFrom ?? end + 1, start + 1);
    if (truncateFrom > end) {
      await this.#append(copies);
      return this.ledger.write({ ...change, entries: this.#isStaged ? copies : copies.map(checksumRecordOf) });
    }
    await this.ledger.write({ ...change, entries: copies });
    await this.#store.truncate(truncateFrom);
    await this.#append(copies);
    await this.#checkBounds(`\`truncate(${truncateFrom})\``);
  }

  async prunePrefix(upTo: Index): Promise<void> {
    const { start, end } = this.ledger.available;
    const index = Math.min(upTo, end);
    if (index <= start) return;
    await this.ledger.prunePrefix(index);
    await this.#store.prunePrefix(index);
    await this.#checkBounds(`\`prunePrefix(${index})\``);
  }

  /** Empties the log store, after the ledger has installed a snapshot. */
  async reset(): Promise<void> {
    const { index, term } = this.ledger.last;
    await this.#store.resetTo({ index, term });
    await this.#checkBounds("`resetTo`");
  }

  async #append(copies: readonly Entry[]): Promise<void> {
    for (const { index, term, data } of copies)
      checkResult("the result of `append`", await this.#store.append(data, term), index);
  }

  async #checkBounds(step: string): Promise<void> {
    const available = await this.#store.available();
    const last = await this.#store.last();
    for (const field of ["start", "end"] as const)
      checkResult(`after ${step}, \`available().${field}\``, available?.[field], this.ledger.available[field]);
    for (const field of ["index", "term"] as const)
      checkResult(`after ${step}, \`last().${field}\``, last?.[field], this.ledger.last[field]);
  }
}

function checkResult(subject: string, found: unknown, expected: number): void {
  if (found !== expected) throw new Error(`${subject} must be ${expected}, got ${inspect(found)}`);
}

/** Returns a record with the bytes that the log store holds: the entry's kind, and then its data. */
function copyOf({ index, term, kind, data }: Entry): Entry {
  const bytes = new Uint8Array(1 + data.length);
  bytes[0] = kind;
  bytes.set(data, 1);
  return { index, term, kind: COPY, data: bytes };
}

function checksumRecordOf({ index, term, data }: Entry): Entry {
  return { index, term, kind: CHECKSUM, data: checksumOf(data) };
}

function checksumOf(data: Uint8Array): Uint8Array {
  const sum = crc32c(data);
  return Uint8Array.of(sum, sum >>> 8, sum >>> 16, sum >>> 24);
}

/** Verifies what the log store returned against the ledger's record, and decodes it. */
function decode(method: string, record: Entry, found: Omit<LogStoreEntry, "index"> | undefined): Entry {
  const { index, term } = record;
  const data = found?.data;
  if (!types.isUint8Array(data))
    throw new Error(`\`${method}\` did not return entry ${index} with its \`data\` as bytes`);
  checkResult(`the term of entry ${index} from \`${method}\``, found?.term, term);
  if (Buffer.compare(record.kind === COPY ? data : checksumOf(data), record.data) !== 0)
    throw new Error(`\`${method}\` returned different data for entry ${index} than was appended`);
  return { index, term, kind: data[0] as number, data: new Uint8Array(data.subarray(1)) };
}

// Digests of the state may follow the index in a no-op of `encodeApplied`.
import { ENTRY_NOOP, type Entry, type Index } from "../../raft/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
import { encodeApplied, NOOP_APPLIED } from "./failure-records.ts";

const FORMAT = 1;
const FIELDS_MAX = 1_024;
const FIELD_BYTES = 8;

/** Digests of the leader's state after the entry at `index`. */
export interface DigestRecord {
  readonly index: Index;
  readonly position: number;
  /** False if the digest covers the chunks of a custom snapshot. */
  readonly isPlain: boolean;
  /** The version of the last migration, or of the custom snapshot. States of different versions cannot be compared. */
  readonly shapeVersion: number;
  /** The digest of each field of `state()`, by the digest of its name. */
  readonly fields: ReadonlyMap<number, number>;
  /** The digest of everything else. */
  readonly rest: number;
  /**
   * Identifies a run of records that every replay must match, by the index of its first one. Undefined if a member's
   * state may have differed from the leader's all along.
   */
  readonly series?: number | undefined;
}

const writer = new ByteWriter(64);

export function encodeDigestRecord(record: DigestRecord): Uint8Array {
  const { index, position, isPlain, shapeVersion, fields, rest, series } = record;
  writer.fixed(encodeApplied(index)).u8(FORMAT).varint(position).bool(isPlain).varint(shapeVersion).u32(rest);
  writer.varint(fields.size);
  for (const [name, digest] of fields) writer.u32(name).u32(digest);
  if (series !== undefined) writer.varint(series);
  return writer.finish();
}

/**
 * The last record in these entries. One that cannot be read is skipped, because no state
 * depends on it.
 *
 * @param upTo - records of a later state are skipped too
 */
export function lastDigestRecordIn(
  entries: readonly Entry[],
  upTo = Number.POSITIVE_INFINITY,
): DigestRecord | undefined {
  for (let at = entries.length - 1; at >= 0; at--) {
    const { kind, data } = entries[at] as Entry;
    if (kind !== ENTRY_NOOP || data[0] !== NOOP_APPLIED) continue;
    try {
      const record = readRecord(new ByteReader(data.subarray(1)));
      if (record !== undefined && record.index <= upTo) return record;
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
    }
  }
  return undefined;
}

function readRecord(reader: ByteReader): DigestRecord | undefined {
  const index = reader.varint();
  if (reader.remaining === 0 || reader.u8() !== FORMAT) return undefined;
  const head = { position: reader.varint(), isPlain: reader.bool(), shapeVersion: reader.varint(), rest: reader.u32() };
  const fields = new Map<number, number>();
  for (let left = reader.count(FIELDS_MAX, FIELD_BYTES); left > 0; left--) fields.set(reader.u32(), reader.u32());
  return { index, ...head, fields, ...(reader.remaining > 0 && { series: reader.varint() }) };
}

import { ENTRY_NOOP, type Entry } from "../../raft/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import { abbreviate } from "../machine/signature.ts";

/** The first byte of the no-op. `failure-records.ts` has the other values. */
const NOOP_MACHINE = 8;
/** The size of a name in a record. Two must fit where a snapshot has space for one name. */
const NAME_BYTES_MAX = 120;

/** The names of a state machine and of its codec, as `recordedName` returns them. */
export interface MachineRecord {
  readonly name: string;
  readonly codec: string;
}

/** A record in the log. It holds for the entries after it. */
export interface LoggedMachine extends MachineRecord {
  /** The codec of the commands before it, for a replica that has no earlier record. */
  readonly codecBefore: string;
}

/**
 * The form in which a name is recorded and compared. Logs store it, so the result for a given name must never change.
 */
export function recordedName(name: string): string {
  return abbreviate(Buffer.from(name).toString().replaceAll("\0", "\\0"), NAME_BYTES_MAX);
}

export function isSameRecord(a: MachineRecord, b: MachineRecord): boolean {
  return a.name === b.name && a.codec === b.codec;
}

/** The data of a no-op that records the state machine. */
export function encodeMachineRecord({ name, codec, codecBefore }: LoggedMachine): Uint8Array {
  return new ByteWriter(64).u8(NOOP_MACHINE).text(name).text(codec).text(codecBefore).finish();
}

export function isMachineRecord({ kind, data }: Entry): boolean {
  return kind === ENTRY_NOOP && data[0] === NOOP_MACHINE;
}

/**
 * Later versions may append fields.
 *
 * @throws DecodeError
 */
export function decodeMachineRecord({ data }: Entry): LoggedMachine {
  const reader = new ByteReader(data.subarray(1));
  const text = (): string => reader.text(NAME_BYTES_MAX);
  return { name: text(), codec: text(), codecBefore: text() };
}

/** @throws DecodeError */
export function lastMachineIn(entries: readonly Entry[]): LoggedMachine | undefined {
  const entry = entries.findLast(isMachineRecord);
  return entry && decodeMachineRecord(entry);
}

/**
 * A snapshot holds the record in place of the state machine's name.
 */
export function snapshotNameOf({ name, codec }: MachineRecord): string {
  return `\0${name}\0${codec}`;
}

/**
 * The inverse of `snapshotNameOf`. Undefined for a plain name, which versions up to 0.3.0 stored.
 */
export function recordInSnapshotName(text: string): MachineRecord | undefined {
  const [before, name, codec] = text.split("\0");
  return before === "" && name !== undefined && codec !== undefined ? { name, codec } : undefined;
}

import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Entry, Index, MemberId, Term } from "../../raft/index.ts";
import type { IncarnationId, StoreId } from "../../storage/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
import { type CommandBatch, readBatch, writeBatches } from "./batch-codec.ts";
import { EntryArena } from "./entry-arena.ts";
import { memberId, peerOf, storeOf } from "./member-id.ts";
import { readSupport, type Support, writeSupport } from "./version-agreement.ts";

// The values of `Entry.kind` in a group. 0 is Raft's no-op. These numbers never change, because they are on disk and on
// the wire.
export const ENTRY_GENESIS = 1;
/**
 * The first such entry opens the incarnation. The second confirms that all initial members have the first. Only then
 * does the group acknowledge anything.
 */
export const ENTRY_OPEN = 2;
export const ENTRY_SESSION = 3;
export const ENTRY_COMMANDS = 4;
export const ENTRY_CONFIGURATION = 5;
export const ENTRY_SESSION_END = 6;
export const ENTRY_VERSION = 7;

const FORMAT = 1;
const SESSION_KEY_BYTES = 16;
/**
 * The latest time that a `Date` can hold. Later times are rejected, because the group's clock never goes back and must
 * stay a safe integer.
 */
export const TIME_MS_MAX = 8_640_000_000_000_000;

/** Entry 1 of every log. It identifies the group's incarnation and its initial voters. */
export interface Genesis {
  readonly incarnation: IncarnationId;
  /** The wall clock of the member that formed the group. The group's clock starts here. */
  readonly timeMs: number;
  readonly voters: readonly MemberId[];
}

/**
 * The content of a commands entry: batches of one session with consecutive numbers. An entry costs as much as several
 * small commands, in memory and on the wire, so batches that arrive together share one.
 */
export interface CommandRun {
  readonly session: number;
  /** The number of the first batch. The batches of a session are numbered 1, 2, 3, … */
  readonly number: number;
  /** The group's time, which the leader sets. */
  readonly timeMs: number;
  /** Never empty. */
  readonly batches: readonly CommandBatch[];
}

const writer = new ByteWriter(1024);

export function encodeGenesis(genesis: Genesis): Uint8Array {
  writer.u8(FORMAT).id(genesis.incarnation).varint(genesis.timeMs);
  writeVoters(genesis.voters);
  return writer.finish();
}

/** Encodes the voters from this entry on. */
export function encodeConfiguration(voters: readonly MemberId[]): Uint8Array {
  writer.u8(FORMAT);
  writeVoters(voters);
  return writer.finish();
}

/** @throws DecodeError */
export function decodeConfiguration(bytes: Uint8Array): readonly MemberId[] {
  const reader = open(bytes);
  // One more than the limit, because a new voter is added before the one that it replaces is removed.
  const voters = readVoters(reader, LIMITS.votersMax + 1);
  reader.end();
  return voters;
}

/** @throws DecodeError */
export function decodeGenesis(bytes: Uint8Array): Genesis {
  const reader = open(bytes);
  const incarnation = reader.id() as IncarnationId;
  const timeMs = reader.varint(TIME_MS_MAX);
  const voters = readVoters(reader, LIMITS.votersMax);
  reader.end();
  return { incarnation, timeMs, voters };
}

/** The voters that an entry configures, for `RaftOptions.votersOf`. */
export function votersOf(entry: Entry): readonly MemberId[] | undefined {
  if (entry.kind === ENTRY_CONFIGURATION) return decodeConfiguration(entry.data);
  return entry.kind === ENTRY_GENESIS ? decodeGenesis(entry.data).voters : undefined;
}

export function encodeOpen(): Uint8Array {
  return Uint8Array.of(FORMAT);
}

/** @param key - 32 hex digits */
export function encodeSession(key: string, owner: PeerId): Uint8Array {
  return writer.u8(FORMAT).fixed(Buffer.from(key, "hex")).id(owner).finish();
}

/** @throws DecodeError */
export function decodeSession(bytes: Uint8Array): { readonly key: string; readonly owner: PeerId } {
  const reader = open(bytes);
  const key = Buffer.from(reader.fixed(SESSION_KEY_BYTES)).toString("hex");
  const owner = reader.id() as PeerId;
  reader.end();
  return { key, owner };
}

/** Encodes what the log may hold from this entry on. */
export function encodeVersion(support: Support): Uint8Array {
  writer.u8(FORMAT);
  writeSupport(writer, support);
  return writer.finish();
}

/** @throws DecodeError */
export function decodeVersion(bytes: Uint8Array): Support {
  const reader = open(bytes);
  const support = readSupport(reader);
  reader.end();
  return support;
}

/** @param sessions - ascending, 1 to `LIMITS.sessionEndsMax` */
export function encodeSessionEnd(sessions: readonly Index[]): Uint8Array {
  writer.u8(FORMAT).varint(sessions.length);
  for (const session of sessions) writer.varint(session);
  return writer.finish();
}

/** @throws DecodeError */
export function decodeSessionEnd(bytes: Uint8Array): readonly Index[] {
  const reader = open(bytes);
  const sessions: Index[] = [];
  for (let count = reader.count(LIMITS.sessionEndsMax); count > 0; count--) {
    const session = reader.varint();
    if (session <= (sessions.at(-1) ?? 0)) throw new DecodeError("sessions out of order");
    sessions.push(session);
  }
  if (sessions.length === 0) throw new DecodeError("session-end entry lists no sessions");
  reader.end();
  return sessions;
}

/** @param arena - that of the log which will keep the entry */
export function encodeRun(run: CommandRun, arena = new EntryArena()): Uint8Array {
  writer.u8(FORMAT).varint(run.session).varint(run.number).varint(run.timeMs).varint(run.batches.length);
  writeBatches(writer, run.batches);
  const data = arena.keep(writer.view());
  writer.reset();
  return data;
}

/**
 * How much of the group's time a graceful shutdown or a backup may lose. Within it, closing voters share one entry, and
 * a busy group needs none.
 */
export const UNSTORED_TIME_MS_MAX = 1_000;

/** No session has this number, because the log starts at index 1. */
const NO_SESSION = 0;

/**
 * The data of a commands entry that only advances the group's time. A replica takes the time from such an entry, and
 * skips its one empty command, because the session is unknown.
 */
export function encodeTime(timeMs: number): Uint8Array {
  const batches = [{ count: 1, bytes: Uint8Array.of(0), start: 0, end: 1 }];
  return encodeRun({ session: NO_SESSION, number: 1, timeMs, batches });
}

/** False for the entries of `encodeTime`, and for other kinds. */
export function holdsCommands(entry: Entry): boolean {
  return sessionOf(entry) !== NO_SESSION;
}

/**
 * The batches refer to `bytes`.
 *
 * @throws DecodeError
 */
export function decodeRun(bytes: Uint8Array): CommandRun {
  const reader = open(bytes);
  const session = reader.varint();
  const number = reader.varint();
  const timeMs = reader.varint(TIME_MS_MAX);
  const count = reader.count(LIMITS.runBatchesMax, 2);
  if (count === 0) throw new DecodeError("commands entry has no batches");
  if (!Number.isSafeInteger(number + count)) throw new DecodeError("batch number is out of range");
  const batches: CommandBatch[] = new Array(count);
  for (let i = 0; i < count; i++) batches[i] = readBatch(reader);
  reader.end();
  return { session, number, timeMs, batches };
}

/** A time that the leader of `term` wrote into the log. */
export interface Stamp {
  readonly term: Term;
  readonly timeMs: number;
}

/** The group's time in an entry, or 0 if it has none. Reads only the head of a run. */
export function timeOf({ kind, data }: Entry): number {
  if (kind === ENTRY_GENESIS) return decodeGenesis(data).timeMs;
  if (kind !== ENTRY_COMMANDS) return 0;
  const reader = open(data);
  // The session and the batch number come first.
  reader.varint();
  reader.varint();
  return reader.varint(TIME_MS_MAX);
}

/** The session of an entry's commands, or 0 if it has none. Reads only the head of a run. */
export function sessionOf({ kind, data }: Entry): number {
  return kind === ENTRY_COMMANDS ? open(data).varint() : NO_SESSION;
}

function writeVoters(voters: readonly MemberId[]): void {
  writer.varint(voters.length);
  for (const voter of voters) writer.id(peerOf(voter)).id(storeOf(voter));
}

function readVoters(reader: ByteReader, votersMax: number): MemberId[] {
  const count = reader.count(votersMax, 64);
  const voters: MemberId[] = [];
  for (let i = 0; i < count; i++) voters.push(memberId(reader.id() as PeerId, reader.id() as StoreId));
  if (count === 0 || new Set(voters.map(peerOf)).size !== count)
    throw new DecodeError("the voter list is empty or has a duplicate peer");
  return voters;
}

function open(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  if (format !== FORMAT) throw new DecodeError(`unsupported entry format ${format}`);
  return reader;
}

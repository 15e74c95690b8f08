// The hand-written parts of the table in `frames.ts`: frames on the hot path, and fields whose parts depend on each
// other.
import { LIMITS } from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { Entry, Index, LogPosition, MemberId, RaftMessage } from "../../raft/index.ts";
import type { IncarnationId, SnapshotHead, StoreId } from "../../storage/index.ts";
import { type ByteReader, type ByteWriter, DecodeError, type Field, field } from "../../wire/index.ts";
import { type NumberedBatch, readBatch, writeBatch } from "../log/batch-codec.ts";
import type { EntryArena } from "../log/entry-arena.ts";
import type { CommandPlace } from "../log/failure-records.ts";
import { memberId, peerOf, storeOf } from "../log/member-id.ts";
import { errorSummary, readError, writeError } from "./error-codec.ts";
import { STORE_HISTORY_IDS_MAX, type StoreHistory } from "./known-stores.ts";
import {
  readEntries,
  readLogPosition,
  readMessage,
  writeEntries,
  writeLogPosition,
  writeMessage,
} from "./raft-codec.ts";

export const member: Field<MemberId> = field.converted(
  field.record({ peer: field.id<PeerId>(), store: field.id<StoreId>() }),
  (id: MemberId) => ({ peer: peerOf(id), store: storeOf(id) }),
  ({ peer, store }) => memberId(peer, store),
);

const BINDING_BYTES = 8;

export interface RaftBody {
  /** Identifies sender, receiver and incarnation. */
  readonly binding: Uint8Array;
  readonly messages: readonly RaftMessage[];
}

export const raft: Field<RaftBody> = field.custom("raft", writeRaft, readRaft);

export const sharedRaft: Field<RaftBody & { readonly group: UniqueId }> = field.custom(
  "shared-raft",
  (writer, body: RaftBody & { readonly group: UniqueId }) => writeRaft(writer.id(body.group), body),
  (reader) => ({ group: reader.id(), ...readRaft(reader) }),
);

function writeRaft(writer: ByteWriter, { binding, messages }: RaftBody): void {
  writer.fixed(binding).varint(messages.length);
  for (const message of messages) writeMessage(writer, message);
}

/** @param arena - gets the entries of the messages */
export function readRaft(reader: ByteReader, arena?: EntryArena): RaftBody {
  const binding = reader.fixed(BINDING_BYTES).slice();
  const count = reader.count(LIMITS.raftMessagesMax);
  const messages: RaftMessage[] = [];
  for (let i = 0; i < count; i++) messages.push(readMessage(reader, arena));
  return { binding, messages };
}

/**
 * Maximum commands per frame: twice the largest batch. This is a separate limit because a decoded command costs much
 * more than its bytes.
 */
export const FRAME_COMMANDS_MAX = 2 * LIMITS.batchCommandsMax;

export interface CommandsBody {
  readonly session: Index;
  readonly batches: readonly NumberedBatch[];
}

export const commands: Field<CommandsBody> = field.custom("commands", writeCommands, readCommands);

function writeCommands(writer: ByteWriter, { session, batches }: CommandsBody): void {
  writer.varint(session).varint(batches.length);
  for (const batch of batches) writeBatch(writer.varint(batch.number), batch);
}

function readCommands(reader: ByteReader): CommandsBody {
  const session = reader.varint();
  const count = reader.count(LIMITS.windowEntriesMax, 3);
  const batches: NumberedBatch[] = [];
  let left = FRAME_COMMANDS_MAX;
  for (let i = 0; i < count; i++) {
    const number = reader.varint();
    const { count: commands, bytes, start, end } = readBatch(reader, left);
    left -= commands;
    batches.push({ number, count: commands, bytes, start, end });
  }
  return { session, batches };
}

export interface EntriesBody {
  readonly incarnation: IncarnationId;
  readonly prev: LogPosition;
  readonly entries: readonly Entry[];
  /** The sender's commit index, which may be beyond the entries. */
  readonly commit: Index;
}

export const entries: Field<EntriesBody> = field.custom("entries", writeEntriesBody, readEntriesBody);

function writeEntriesBody(writer: ByteWriter, body: EntriesBody): void {
  writeLogPosition(writer.id(body.incarnation), body.prev);
  writeEntries(writer.varint(body.commit), body.entries);
}

function readEntriesBody(reader: ByteReader): EntriesBody {
  const incarnation = reader.id() as IncarnationId;
  const prev = readLogPosition(reader);
  const commit = reader.varint();
  return { incarnation, prev, commit, entries: readEntries(reader, prev) };
}

export const genesis: Field<Entry> = field.custom(
  "genesis",
  (writer, entry: Entry) => writeEntries(writer, [entry]),
  readGenesis,
);

function readGenesis(reader: ByteReader): Entry {
  const [entry] = readEntries(reader, { index: 0, term: 0 });
  if (entry === undefined) throw new DecodeError("genesis frame has no entry");
  return entry;
}

/** Bytes of a chunk's hash (SHA-256). */
export const HASH_BYTES = 32;

/** Describes a snapshot that a member offers. */
export interface SnapshotOffer extends SnapshotHead {
  /** The hashes of all chunks, in order. Every chunk except the last is `LIMITS.snapshotChunkBytes` long. */
  readonly hashes: Uint8Array;
}

/** The number of chunks of a snapshot with this many bytes. */
export function chunksOf(bytes: number): number {
  return Math.ceil(bytes / LIMITS.snapshotChunkBytes);
}

export const snapshotOffer: Field<SnapshotOffer> = field.custom("snapshot-offer", writeOffer, readOffer);

function writeOffer(writer: ByteWriter, offer: SnapshotOffer): void {
  writeLogPosition(writer, offer);
  writer.bytes(offer.configuration).varint(offer.bytes).fixed(offer.hashes);
}

function readOffer(reader: ByteReader): SnapshotOffer {
  const place = readLogPosition(reader);
  const configuration = reader.bytesCopy(LIMITS.snapshotConfigurationBytesMax);
  const bytes = reader.varint(LIMITS.snapshotChunksMax * LIMITS.snapshotChunkBytes);
  const hashes = reader.rest().slice();
  if (bytes === 0 || hashes.length !== chunksOf(bytes) * HASH_BYTES)
    throw new DecodeError("a snapshot offer must have one hash per chunk");
  return { ...place, configuration, bytes, hashes };
}

/** Maximum errors per frame. Each may be several kilobytes long. */
export const THROWN_MAX = 64;

/** A command that threw, with its error, for the peer that called it. */
export interface ThrownCommand extends CommandPlace {
  readonly cause: unknown;
}

export const thrown: Field<readonly ThrownCommand[]> = field.custom("thrown", writeThrownCommands, readThrownCommands);

/**
 * Appends the commands. An error equal to the previous one is not resent, because a client may repeat a bad request
 * thousands of times.
 */
function writeThrownCommands(writer: ByteWriter, thrown: readonly ThrownCommand[]): void {
  writer.varint(thrown.length);
  let before: string | undefined;
  for (const { index, ordinal, cause } of thrown) {
    const summary = errorSummary(cause);
    writer
      .varint(index)
      .varint(ordinal)
      .bool(summary === before);
    if (summary !== before) writeError(writer, cause);
    before = summary;
  }
}

function readThrownCommands(reader: ByteReader): ThrownCommand[] {
  const thrown: ThrownCommand[] = [];
  for (let count = reader.count(THROWN_MAX, 3); count > 0; count--) {
    const place = { index: reader.varint(), ordinal: reader.varint() };
    const isSame = reader.bool();
    const cause = isSame ? thrown.at(-1)?.cause : readError(reader);
    thrown.push({ ...place, cause });
  }
  return thrown;
}

/** Maximum digests per frame. */
export const DIGESTS_MAX = 1_024;
const DIGEST_BYTES = 4;

/** A digest of a replica at one position. It is equal on all replicas unless they have diverged. */
export interface Digest {
  /** The number of commands applied. */
  readonly position: number;
  /** True for a digest of the state after these commands, false for one of the outcome of the last command. */
  readonly isState: boolean;
  /** A 32-bit number. */
  readonly digest: number;
  /** Only for a result of an application's state machine: a digest of its field names. See `areComparable`. */
  readonly fields?: number;
}

export const digests: Field<readonly Digest[]> = field.custom("digests", writeDigests, readDigests);

/** The digests that have `fields`. */
export const resultDigests = field.list(
  field.record({ position: field.varint(), digest: field.u32, fields: field.u32 }),
  DIGESTS_MAX,
);

function writeDigests(writer: ByteWriter, digests: readonly Digest[]): void {
  writer.varint(digests.length);
  let before = 0;
  for (const { position, isState, digest } of digests) {
    writer
      .varint(position - before)
      .bool(isState)
      .u32(digest);
    before = position;
  }
}

function readDigests(reader: ByteReader): Digest[] {
  const digests: Digest[] = [];
  let position = 0;
  for (let left = reader.count(DIGESTS_MAX, 2 + DIGEST_BYTES); left > 0; left--) {
    position += reader.varint(Number.MAX_SAFE_INTEGER - position);
    digests.push({ position, isState: reader.bool(), digest: reader.u32() });
  }
  return digests;
}

/**
 * The leader's answer to an operator's request to remove a voter.
 *
 * - `answers`: the voter is alive.
 * - `needed`: it is alive, and the other voters would have no quorum without it.
 * - `heard-lately`: it is unresponsive, but may still come back.
 * - `due`: the leader is removing it now.
 * - `not-allowed`: the requester is neither a voter nor allowed to write.
 */
export type RemovalAnswer = (typeof ANSWERS)[number];
const ANSWERS = ["due", "answers", "needed", "heard-lately", "not-allowed"] as const;

export interface RemovalReply {
  readonly voter: MemberId;
  readonly answer: RemovalAnswer;
  /** The time until a recently seen voter counts as lost, if it stays unresponsive. */
  readonly waitMs: number;
}

/** An answer of a later version is read as undefined, so its frame is skipped. */
export const removalReply: Field<RemovalReply | undefined> = field.custom<RemovalReply | undefined>(
  "removal-reply",
  (writer, reply) => writeRemovalReply(writer, reply as RemovalReply),
  readRemovalReply,
);

function writeRemovalReply(writer: ByteWriter, { voter, answer, waitMs }: RemovalReply): void {
  member.write(writer, voter);
  writer.u8(ANSWERS.indexOf(answer)).varint(waitMs);
}

function readRemovalReply(reader: ByteReader): RemovalReply | undefined {
  const voter = member.read(reader);
  const answer = ANSWERS[reader.u8()];
  const waitMs = reader.varint();
  return answer === undefined ? undefined : { voter, answer, waitMs };
}

const history = field.record({ count: field.varint(), ids: field.list(field.hex(16), STORE_HISTORY_IDS_MAX) });

export const openings: Field<StoreHistory> = field.custom<StoreHistory>("openings", history.write, readOpenings);

function readOpenings(reader: ByteReader): StoreHistory {
  const { count, ids } = history.read(reader);
  if (count < ids.length || (count > 0 && ids.length === 0))
    throw new DecodeError("the store's open count does not match its history");
  return { count, ids };
}

import { decodeTickets, encodeTickets, type Ticket } from "../discovery/index.ts";
import { LIMITS } from "../env/index.ts";
import { type PeerId, PROOF_BYTES, UniqueId } from "../identity/index.ts";
import {
  ByteReader,
  ByteWriter,
  DecodeError,
  exact,
  extensible,
  field,
  kindsOf,
  type Link,
  type ValueOf,
} from "../wire/index.ts";

/** The protocol that inspection clients use to query a node. */
export const INSPECTION_PROTOCOL = "mosaik/inspect/1";

const TOKEN_BYTES_MAX = 64;
const LINE_END = 0x0a;
const peer = field.id<PeerId>();

/** Unknown kinds are ignored, because a later version may add more. A row with only a kind is encoded by hand below. */
export const INSPECTION_FRAMES = {
  /** See `encodeQuestion`. The topic decides which fields follow. */
  ask: { kind: 16 },
  /** A part of the answer to a question. */
  answer: exact(17, {
    id: field.varint(),
    isLast: field.bool,
    /** UTF-8 text of a JSON document, or a `BackupAnswer`, cut anywhere. A view of the payload. */
    bytes: field.rest(),
  }),
  /** Rejects the question `id`. `code` is one of `REFUSAL`. */
  refused: extensible(18, {
    id: field.varint(),
    code: field.varint(),
    reason: field.truncatedText(LIMITS.refusalReasonBytesMax),
  }),
  /** See `encodeShown`. It wraps a discovery frame, and its size is limited as a whole. */
  tickets: { kind: 19 },
  /** Asks a relay for a circuit to this peer. */
  circuit: extensible(20, peer),
  /** A relay's answer to a request for a circuit. */
  grant: extensible(21, {
    target: peer,
    /** Empty if the request is denied. */
    token: field.bytes(TOKEN_BYTES_MAX),
    /** Why the request is denied. */
    reason: field.text(LIMITS.refusalReasonBytesMax),
  }),
};

export const INSPECTION_FRAME = kindsOf(INSPECTION_FRAMES);

export type CircuitGrant = ValueOf<typeof INSPECTION_FRAMES.grant.body>;

/** The topics of a question. Each answer is a JSON document with a `version`. Later versions add fields and topics. */
export const TOPIC = {
  /** A `NodeReport`. */
  report: 1,
  /** The answer of `network.inspect()`. */
  inspect: 2,
  /** The answer of `network.metrics()`, as `text`. */
  metrics: 3,
  /** The remembered events, from the number `since` on. */
  events: 4,
  /** The points of each group, from the wall clock `since` of the node on. */
  history: 5,
  /** The content of a collection. The question has a `ReadRequest`. */
  content: 6,
  /** Some jobs of a queue. The question has a `ReadRequest` with a `page`, and the answer is as for `content`. */
  jobs: 7,
  /** Plans or runs the recovery of an in-memory group. The question has a `RecoveryRequest`. */
  recovery: 8,
  /** A step of a backup. The question has a `BackupRequest`, and the answer is a `BackupAnswer`. */
  backup: 9,
  /** The soonest timers of a state machine. The question has a `TimersRequest`. */
  timers: 10,
} as const;

/** Why a question is not answered. */
export const REFUSAL = {
  /** The `require` of the group does not admit the inspector. */
  notAdmitted: 401,
  /** The secret of the group was not proved. */
  notProved: 403,
  /** The node does not know the topic. */
  noAnswer: 404,
  /** The group keeps its data on disk, so only an operator on such a host may recover it. */
  onDisk: 405,
  /** The group is a SQLite database, so it has no collections. */
  database: 406,
  /** The group runs a custom state machine, so it has no collections. */
  noCollections: 409,
  /** The node is not in the group, or does not have the backup that a request refers to. */
  notHere: 410,
  /** The state machine has no `onTimer`. */
  noTimers: 412,
  tooLarge: 413,
  /** The member cannot serve reads now, or could not confirm that it has all writes. */
  notCurrent: 503,
} as const;

/** A question of an inspector. Its answer repeats the `id`. */
export interface Question {
  readonly id: number;
  readonly topic: number;
  /**
   * For `TOPIC.events`: the number of the first event that is wanted. For `TOPIC.history`: the time of the last known
   * point. Otherwise 0.
   */
  readonly since: number;
  /**
   * Only for `TOPIC.report`, `TOPIC.events` and `TOPIC.history`: asks for the hidden groups that the client could
   * observe, with a proof of each group secret that it has.
   */
  readonly groupProofs?: readonly Uint8Array[] | undefined;
  /** Only for `TOPIC.content` and `TOPIC.jobs`. */
  readonly read?: ReadRequest | undefined;
  /** Only for `TOPIC.recovery`. */
  readonly recovery?: RecoveryRequest | undefined;
  /** Only for `TOPIC.backup`. */
  readonly backup?: BackupRequest | undefined;
  /** Only for `TOPIC.timers`. */
  readonly timers?: TimersRequest | undefined;
}

export interface TimersRequest extends Pick<ReadRequest, "group" | "proof" | "isCurrent"> {
  readonly prefix: string;
  /** A member lowers it to its own maximum. */
  readonly limit: number;
}

const TOPICS_WITH_GROUP_PROOFS: readonly number[] = [TOPIC.report, TOPIC.events, TOPIC.history];
const BACKUP_STEPS = ["describe", "start", "next", "cancel", "complete", "outbox", "revision"] as const;
const OUTBOX_ACTIONS = ["read", "pause", "resume"] as const;

export interface BackupRequest extends Pick<ReadRequest, "group" | "proof"> {
  /**
   * After `start`, each `next` returns a chunk, and the last one a summary. `complete` reports that the backup is
   * stored.
   */
  readonly step: (typeof BACKUP_STEPS)[number];
  /** Only for the step `revision`: the interval of the backups. */
  readonly intervalMs?: number | undefined;
  /** Only for the step `start` of a state machine with `emits`: the client keeps it consistent with its queues. */
  readonly knowsEmits?: boolean | undefined;
  /** Only for the step `complete`: a different service writes to the same series. */
  readonly hasConflict?: boolean | undefined;
  /** Only for the step `outbox`. */
  readonly outbox?: { readonly action: (typeof OUTBOX_ACTIONS)[number]; readonly id: string } | undefined;
}

/** A line of JSON, and the raw bytes that follow it. */
export interface BackupAnswer {
  readonly document: unknown;
  readonly bytes: Uint8Array;
}

const RECOVERY_STEPS = ["plan", "run", "force"] as const;

export interface RecoveryRequest extends Pick<ReadRequest, "group" | "proof"> {
  /** `plan` changes nothing. `force` runs even if no other node responds. */
  readonly step: (typeof RECOVERY_STEPS)[number];
}

/** Which content of a collection is wanted. */
export interface ReadRequest {
  readonly group: UniqueId;
  /** Proof of the group secret, valid only for this link. Empty if there is no secret. */
  readonly proof: Uint8Array;
  readonly collection: string;
  /** Undefined: all items. */
  readonly key: string | undefined;
  /** The answer has all writes that had resolved before. Otherwise it has what the member knows. */
  readonly isCurrent: boolean;
  /**
   * The response waits until the position differs from this one, or until a timeout. Undefined: respond immediately.
   */
  readonly known: number | undefined;
  /** Only for `TOPIC.jobs`. An empty `state` means each state, and `offset` and `limit` apply to each separately. */
  readonly page?: { readonly state: string; readonly offset: number; readonly limit: number } | undefined;
}

/** The credentials that a client presents before its first request, and again after each renewal. */
export interface ShownTickets {
  readonly tickets: readonly Ticket[];
  readonly tags: readonly string[];
}

export function encodeShown({ tickets, tags }: ShownTickets): Uint8Array {
  const writer = new ByteWriter(1_024).bytes(encodeTickets(tickets)).varint(tags.length);
  for (const tag of tags) writer.text(tag);
  return writer.finish();
}

/**
 * Fields that a later version appends are skipped.
 *
 * @throws DecodeError
 */
export function decodeShown(payload: Uint8Array): ShownTickets {
  // A rule caches an unauthenticated peer's credentials, so they get the same size limit as a peer entry.
  if (payload.length > LIMITS.entryBytesMax) throw new DecodeError("the tickets exceed the size limit");
  const reader = new ByteReader(payload);
  const tickets = decodeTickets(reader.bytes(LIMITS.entryBytesMax));
  const tags = Array.from({ length: reader.count(LIMITS.tagsMax, 1) }, () => reader.text(LIMITS.tagBytesMax));
  return { tickets, tags };
}

export function encodeQuestion({
  id,
  topic,
  since,
  groupProofs,
  read,
  recovery,
  backup,
  timers,
}: Question): Uint8Array {
  const writer = new ByteWriter(64).varint(id).u8(topic).varint(since);
  if (groupProofs !== undefined) writer.varint(groupProofs.length).fixed(Buffer.concat(groupProofs));
  if (recovery !== undefined) writer.id(recovery.group).bytes(recovery.proof).u8(RECOVERY_STEPS.indexOf(recovery.step));
  if (backup !== undefined) writer.id(backup.group).bytes(backup.proof).u8(BACKUP_STEPS.indexOf(backup.step));
  if (backup?.outbox !== undefined) writer.u8(OUTBOX_ACTIONS.indexOf(backup.outbox.action)).text(backup.outbox.id);
  if (backup?.intervalMs !== undefined) writer.varint(backup.intervalMs);
  if (backup?.knowsEmits !== undefined) writer.bool(backup.knowsEmits);
  if (backup?.hasConflict !== undefined) writer.bool(backup.hasConflict);
  if (timers !== undefined)
    writer.id(timers.group).bytes(timers.proof).bool(timers.isCurrent).text(timers.prefix).varint(timers.limit);
  if (read === undefined) return writer.finish();
  const { group, proof, collection, key, isCurrent, known, page } = read;
  writer.id(group).bytes(proof).text(collection).bool(isCurrent);
  writer.bool(key !== undefined).text(key ?? "");
  writer.bool(known !== undefined).varint(known ?? 0);
  if (page !== undefined) writer.text(page.state).varint(page.offset).varint(page.limit);
  return writer.finish();
}

/**
 * Fields that a later version appends are skipped.
 *
 * @throws DecodeError
 */
export function decodeQuestion(payload: Uint8Array): Question {
  const reader = new ByteReader(payload);
  const question = { id: reader.varint(), topic: reader.u8(), since: reader.varint() };
  if (TOPICS_WITH_GROUP_PROOFS.includes(question.topic) && reader.remaining > 0)
    return { ...question, groupProofs: readGroupProofs(reader) };
  if (question.topic === TOPIC.content) return { ...question, read: readRequest(reader) };
  if (question.topic === TOPIC.recovery) return { ...question, recovery: readRecovery(reader) };
  if (question.topic === TOPIC.backup) return { ...question, backup: readBackup(reader) };
  if (question.topic === TOPIC.timers) return { ...question, timers: readTimers(reader) };
  if (question.topic !== TOPIC.jobs) return question;
  const read = readRequest(reader);
  const page = { state: reader.text(LIMITS.nameBytesMax), offset: reader.varint(), limit: reader.varint() };
  return { ...question, read: { ...read, page } };
}

function readGroupProofs(reader: ByteReader): readonly Uint8Array[] {
  const length = reader.count(LIMITS.inspectorGroupSecretsMax, PROOF_BYTES);
  return Array.from({ length }, () => Uint8Array.from(reader.fixed(PROOF_BYTES)));
}

function readRecovery(reader: ByteReader): RecoveryRequest {
  const [group, proof] = [reader.id(), reader.bytes(LIMITS.helloProofBytesMax).slice()];
  const step = RECOVERY_STEPS[reader.u8()];
  if (step === undefined) throw new DecodeError("unknown step of a recovery");
  return { group, proof, step };
}

function readBackup(reader: ByteReader): BackupRequest {
  const [group, proof] = [reader.id(), reader.bytes(LIMITS.helloProofBytesMax).slice()];
  const step = BACKUP_STEPS[reader.u8()];
  if (step === undefined) throw new DecodeError("unknown step of a backup");
  if (step === "revision") return { group, proof, step, intervalMs: reader.varint() };
  if (step === "start" && reader.remaining > 0) return { group, proof, step, knowsEmits: reader.bool() };
  if (step === "complete" && reader.remaining > 0) return { group, proof, step, hasConflict: reader.bool() };
  if (step !== "outbox") return { group, proof, step };
  const action = OUTBOX_ACTIONS[reader.u8()];
  if (action === undefined) throw new DecodeError("unknown action for an outbox");
  return { group, proof, step, outbox: { action, id: reader.text(LIMITS.nameBytesMax) } };
}

function readTimers(reader: ByteReader): TimersRequest {
  const [group, proof] = [reader.id(), reader.bytes(LIMITS.helloProofBytesMax).slice()];
  const [isCurrent, prefix] = [reader.bool(), reader.text(LIMITS.nameBytesMax)];
  return { group, proof, isCurrent, prefix, limit: Math.min(reader.varint(), LIMITS.listedTimersMax) };
}

function readRequest(reader: ByteReader): ReadRequest {
  const group = reader.id();
  const proof = reader.bytes(LIMITS.helloProofBytesMax).slice();
  const collection = reader.text(LIMITS.nameBytesMax);
  const isCurrent = reader.bool();
  const hasKey = reader.bool();
  const key = reader.text(LIMITS.collectionKeyBytesMax);
  const isWaiting = reader.bool();
  const known = reader.varint();
  return { group, proof, collection, isCurrent, key: hasKey ? key : undefined, known: isWaiting ? known : undefined };
}

/**
 * The pieces of an answer, at least one. Each is a whole payload.
 *
 * @param isEnd - false if more of the answer follows
 */
export function* encodeAnswer(id: number, text: Uint8Array, { isEnd = true } = {}): Generator<Uint8Array> {
  const size = LIMITS.inspectionPieceBytes;
  for (let at = 0; at === 0 || at < text.length; at += size) {
    const isLast = isEnd && at + size >= text.length;
    yield INSPECTION_FRAMES.answer.encode({ id, isLast, bytes: text.subarray(at, at + size) });
  }
}

/**
 * Joins the pieces of one answer and parses it.
 *
 * @throws DecodeError
 */
export function parseAnswer(pieces: readonly Uint8Array[]): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(Buffer.concat(pieces)));
  } catch (cause) {
    throw new DecodeError("the response is not valid JSON", { cause });
  }
}

/** Encodes a `BackupAnswer`, in parts. */
export function encodeBackupAnswer(document: object, bytes: Uint8Array = new Uint8Array(0)): readonly Uint8Array[] {
  return [Buffer.concat([Buffer.from(`${JSON.stringify({ version: 1, ...document })}\n`), bytes])];
}

/** @throws DecodeError */
export function parseBackupAnswer(pieces: readonly Uint8Array[]): BackupAnswer {
  const whole = Buffer.concat(pieces);
  const end = whole.indexOf(LINE_END) + 1;
  return { document: parseAnswer([whole.subarray(0, end)]), bytes: whole.subarray(end) };
}

/**
 * The key material for `Question.groupProofs`. It names no group, because the client does not know which secret belongs
 * to which.
 */
export function exportedForAnyGroup(link: Pick<Link, "exportKey">): Uint8Array {
  return link.exportKey("mosaik inspect any group", new Uint8Array(0), 32);
}

/** The key material that an inspector's proof of a group's secret is made from. */
export function exportedFor(link: Pick<Link, "exportKey">, group: UniqueId): Uint8Array {
  return link.exportKey("mosaik inspect group", UniqueId.toBytes(group), 32);
}

import { LIMITS } from "../../../env/index.ts";
import type { PeerId } from "../../../identity/index.ts";
import { type ByteReader, type ByteWriter, DecodeError } from "../../../wire/index.ts";
import { LIFETIME_MS_MAX } from "../lifetime-codec.ts";
import { readPriority } from "../ranking/ranking-collection.ts";
import {
  IDEMPOTENCY_KEY_LENGTH,
  type JobExtras,
  type JobName,
  type JobSpec,
  NO_JOBS,
  type Registration,
  type Retention,
  type StoredFailure,
  type StoredLimit,
} from "./records.ts";

// The parts that operations and snapshots share. Every function that reads throws `DecodeError`.

const SPEC = { lane: 1, priority: 2, due: 4, after: 8, extras: 16, idempotencyKey: 32, runAfterFailure: 64 } as const;

export function readId(reader: ByteReader): string {
  const length = reader.varint(LIMITS.collectionKeyBytesMax);
  return reader.ascii(length) ?? reader.utf8(length);
}

/** A duration, or a time by the wall clock. The bound keeps their sums safe integers. */
export function readMs(reader: ByteReader): number {
  return reader.varint(LIFETIME_MS_MAX);
}

export function writeLane(writer: ByteWriter, lane: string | undefined): void {
  writer.bool(lane !== undefined);
  if (lane !== undefined) writer.text(lane);
}

export function readLane(reader: ByteReader): string | undefined {
  return reader.bool() ? readId(reader) : undefined;
}

export function writeName(writer: ByteWriter, { queue, id }: JobName): void {
  writer.text(queue).text(id);
}

export function readName(reader: ByteReader): JobName {
  return { queue: reader.text(LIMITS.nameBytesMax), id: readId(reader) };
}

export function writeSpec(writer: ByteWriter, spec: JobSpec): void {
  const { id, value, lane, priority, dueAtMs, after, extras } = spec;
  const flags =
    (lane === undefined ? 0 : SPEC.lane) |
    (priority === 0 ? 0 : SPEC.priority) |
    (dueAtMs === 0 ? 0 : SPEC.due) |
    (after.length === 0 ? 0 : SPEC.after) |
    (extras === undefined ? 0 : SPEC.extras) |
    (extras?.idempotencyKey === undefined ? 0 : SPEC.idempotencyKey) |
    (extras?.runAfterFailure === true ? SPEC.runAfterFailure : 0);
  writer.u8(flags).text(id).latin1(value);
  if (lane !== undefined) writer.text(lane);
  if (priority !== 0) writer.float64(priority);
  if (dueAtMs !== 0) writer.varint(dueAtMs);
  if (after.length > 0) writer.varint(after.length);
  for (const name of after) writeName(writer, name);
  if (extras === undefined) return;
  const { attempts, backoffMs = -1, traceparent, tracestate } = extras;
  writer
    .varint(attempts)
    .varint(backoffMs + 1)
    .latin1(traceparent)
    .latin1(tracestate);
  if (extras.idempotencyKey !== undefined) writer.latin1(extras.idempotencyKey);
}

export function readSpec(reader: ByteReader): JobSpec {
  const flags = reader.u8();
  const lastFlag = flags & SPEC.extras ? SPEC.runAfterFailure : SPEC.extras;
  if (flags >= 2 * lastFlag) throw new DecodeError("unknown job flag");
  return {
    id: readId(reader),
    value: reader.latin1(LIMITS.commandBytesMax),
    lane: flags & SPEC.lane ? readId(reader) : undefined,
    priority: flags & SPEC.priority ? readPriority(reader) : 0,
    dueAtMs: flags & SPEC.due ? readMs(reader) : 0,
    after: flags & SPEC.after ? readMany(reader, LIMITS.jobAfterMax, readName) : NO_JOBS,
    extras: flags & SPEC.extras ? readExtras(reader, flags) : undefined,
  };
}

function readExtras(reader: ByteReader, flags: number): JobExtras {
  const [attempts, backoff] = [reader.varint(), reader.varint(LIFETIME_MS_MAX + 1)];
  const [traceparent, tracestate] = [reader.latin1(LIMITS.jobTraceBytesMax), reader.latin1(LIMITS.jobTraceBytesMax)];
  const backoffMs = backoff === 0 ? undefined : backoff - 1;
  const extras =
    flags & SPEC.idempotencyKey
      ? { attempts, backoffMs, traceparent, tracestate, idempotencyKey: reader.latin1(IDEMPOTENCY_KEY_LENGTH) }
      : { attempts, backoffMs, traceparent, tracestate };
  return flags & SPEC.runAfterFailure ? { ...extras, runAfterFailure: true } : extras;
}

/** An upper bound of what `writeSpec` writes. */
export function encodedSpecBytesMax({ id, value, lane = "", after, extras }: JobSpec): number {
  let bytes = 32 + 3 * (id.length + lane.length) + value.length;
  if (extras !== undefined) bytes += 20 + extras.traceparent.length + extras.tracestate.length;
  if (extras?.idempotencyKey !== undefined) bytes += 1 + IDEMPOTENCY_KEY_LENGTH;
  for (const name of after) bytes += 4 + Buffer.byteLength(name.queue) + Buffer.byteLength(name.id);
  return bytes;
}

export function readMany<T>(reader: ByteReader, max: number, read: (reader: ByteReader) => T): T[] {
  // `Array.from` is slower, and every member runs this for every job.
  const items: T[] = [];
  for (let left = reader.count(max); left > 0; left--) items.push(read(reader));
  return items;
}

/** An encoded result or progress. Empty for `undefined`. */
export function readResult(reader: ByteReader): string {
  return reader.latin1(LIMITS.jobResultBytesMax);
}

export function writeFailure(writer: ByteWriter, failure: StoredFailure | undefined): void {
  writer.bool(failure !== undefined);
  if (failure !== undefined) writer.text(failure.reason).latin1(failure.detail);
}

export function readFailure(reader: ByteReader): StoredFailure | undefined {
  if (!reader.bool()) return undefined;
  return { reason: reader.text(LIMITS.jobReasonBytesMax), detail: reader.latin1(LIMITS.jobFailureBytesMax) };
}

/** No duration is this long, so it announces the counts. Since version 3. */
const HAS_COUNTS = LIFETIME_MS_MAX + 1;

export function writeRetention(
  writer: ByteWriter,
  { keepDoneMs, keepFailedMs, keepCounts, bytesMax }: Retention,
): void {
  if (keepCounts !== undefined) writer.varint(HAS_COUNTS).varint(keepCounts.done).varint(keepCounts.failed);
  writer.varint(keepDoneMs).varint(keepFailedMs).varint(bytesMax);
}

export function readRetention(reader: ByteReader): Retention {
  const first = reader.varint(HAS_COUNTS);
  if (first !== HAS_COUNTS) return { keepDoneMs: first, keepFailedMs: readMs(reader), bytesMax: reader.varint() };
  const keepCounts = { done: reader.varint(), failed: reader.varint() };
  return { keepCounts, keepDoneMs: readMs(reader), keepFailedMs: readMs(reader), bytesMax: reader.varint() };
}

export function writeRegistration(writer: ByteWriter, registration: Registration): void {
  const { id, peer, leaseMs, concurrency, attempts, limit, limitPerKey } = registration;
  writer.varint(id).id(peer).varint(leaseMs).varint(concurrency).varint(attempts);
  for (const { running, rate } of [limit, limitPerKey]) {
    writer.varint(running).varint(rate?.count ?? 0);
    if (rate !== undefined) writer.varint(rate.perMs);
  }
  writeRetention(writer, registration);
}

export function readRegistration(reader: ByteReader): Registration {
  return {
    id: reader.varint(),
    peer: reader.id() as PeerId,
    leaseMs: readMs(reader),
    concurrency: reader.varint(LIMITS.jobConcurrencyMax),
    attempts: reader.varint(),
    limit: readLimit(reader),
    limitPerKey: readLimit(reader),
    ...readRetention(reader),
  };
}

function readLimit(reader: ByteReader): StoredLimit {
  const [running, count] = [reader.varint(), reader.varint()];
  if (count === 0) return { running, rate: undefined };
  const perMs = readMs(reader);
  if (perMs === 0) throw new DecodeError("a rate has no span");
  return { running, rate: { count, perMs } };
}

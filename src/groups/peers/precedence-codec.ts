import type { Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";

/** The leader of `term` decided that `incarnation` gives way, and the leader of `into` accepted that. */
export interface GaveWay {
  readonly incarnation: IncarnationId;
  readonly term: Term;
  readonly into: IncarnationId;
}

/** The part of a status that decides between two incarnations of a group. */
export interface PrecedenceStatus {
  /** The least age that its incarnation can have. A change alone causes no status. */
  readonly ageMs: number;
  /** Members have counted that age since the group formed. */
  readonly isAgeExact: boolean;
  /** The member may have answered strong reads as a leader. A change alone causes no status, but the next term does. */
  readonly hasAnswered: boolean;
  /** The member is about to join an incarnation that was recovered from its own. */
  readonly isYielding: boolean;
  /** The older incarnation to which its own defers. See `Seniority`. */
  readonly senior: IncarnationId | undefined;
  /** The last decision that made this process leave an incarnation with several voters. */
  readonly gaveWay: GaveWay | undefined;
}

const FLAG = { ageExact: 1, answered: 2, yielding: 4, senior: 8, gaveWay: 16 } as const;

export function isSamePrecedence(a: PrecedenceStatus | undefined, b: PrecedenceStatus | undefined): boolean {
  return (
    a?.isAgeExact === b?.isAgeExact &&
    a?.isYielding === b?.isYielding &&
    a?.senior === b?.senior &&
    a?.gaveWay?.incarnation === b?.gaveWay?.incarnation
  );
}

export function writePrecedence(writer: ByteWriter, precedence: PrecedenceStatus): void {
  const { senior, gaveWay } = precedence;
  const flags =
    (precedence.isAgeExact ? FLAG.ageExact : 0) |
    (precedence.hasAnswered ? FLAG.answered : 0) |
    (precedence.isYielding ? FLAG.yielding : 0) |
    (senior === undefined ? 0 : FLAG.senior) |
    (gaveWay === undefined ? 0 : FLAG.gaveWay);
  writer.u8(flags).varint(precedence.ageMs);
  if (senior !== undefined) writer.id(senior);
  if (gaveWay !== undefined) writer.id(gaveWay.incarnation).varint(gaveWay.term).id(gaveWay.into);
}

/** @throws DecodeError */
export function readPrecedence(reader: ByteReader): PrecedenceStatus {
  const flags = reader.u8();
  const has = (flag: number): boolean => (flags & flag) !== 0;
  const id = (): IncarnationId => reader.id() as IncarnationId;
  return {
    ageMs: reader.varint(),
    isAgeExact: has(FLAG.ageExact),
    hasAnswered: has(FLAG.answered),
    isYielding: has(FLAG.yielding),
    senior: has(FLAG.senior) ? id() : undefined,
    gaveWay: has(FLAG.gaveWay) ? { incarnation: id(), term: reader.varint(), into: id() } : undefined,
  };
}

import type { IncarnationId } from "../../storage/index.ts";

/**
 * Where an incarnation starts counting. Each value is 0 or the wall clock in microseconds at its creation, which is
 * above every number that an earlier incarnation can have issued, because no group applies a command or elects a leader
 * every microsecond.
 */
export interface HistoryStart {
  /** The position before the first command. Above 0 after a restore or a recovery. */
  readonly position: number;
  /** Added to a position to make a fencing token. Above 0 in a group that started empty. */
  readonly tokenBase: number;
  /** Added to Raft's term to make the public term. */
  readonly termBase: number;
}

/**
 * A start stays below this, so that positions remain safe integers and exports remain valid, even if a clock is far
 * ahead.
 */
export const START_MAX = 4e15;

// The start is part of the incarnation's id, because every version stores that id unchanged, in the first entry and in
// each snapshot. The id is 32 random hex digits, the marker, two digits of flags, and 14 digits of the start.
const MARKER = Buffer.from("mosaikhs").toString("hex");
const RANDOM_DIGITS = 32;
const FLAG = { position: 1, term: 2 } as const;
const NO_START: HistoryStart = { position: 0, tokenBase: 0, termBase: 0 };

/** @param random - at least 16 bytes */
export function encodeIncarnation(
  random: Uint8Array,
  { start, hasState, raisesTerms }: { start: number; hasState: boolean; raisesTerms: boolean },
): IncarnationId {
  const flags = (hasState ? FLAG.position : 0) | (raisesTerms ? FLAG.term : 0);
  const head = Buffer.from(random).toString("hex").slice(0, RANDOM_DIGITS);
  return `${head}${MARKER}0${flags}${start.toString(16).padStart(14, "0")}` as IncarnationId;
}

/** Every lock needs the start, and nearly always that of the same incarnation. */
let latest: { readonly incarnation: IncarnationId | undefined; readonly start: HistoryStart } | undefined;

/** All values are 0 for an incarnation that 0.1.0 or 0.2.0 created. */
export function startOf(incarnation: IncarnationId | undefined): HistoryStart {
  if (latest === undefined || latest.incarnation !== incarnation) latest = { incarnation, start: parse(incarnation) };
  return latest.start;
}

function parse(incarnation: IncarnationId | undefined): HistoryStart {
  if (incarnation?.startsWith(MARKER, RANDOM_DIGITS) !== true) return NO_START;
  const flags = Number.parseInt(incarnation.slice(-16, -14), 16);
  const start = Math.min(Number.parseInt(incarnation.slice(-14), 16), Number.MAX_SAFE_INTEGER);
  const position = (flags & FLAG.position) === 0 ? 0 : start;
  return { position, tokenBase: start - position, termBase: (flags & FLAG.term) === 0 ? 0 : start };
}

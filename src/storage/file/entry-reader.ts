import type { Entry, Index, Term } from "../../raft/index.ts";
import { CorruptionError } from "./frames.ts";
import { ENTRY_HEAD_BYTES, readEntry } from "./record-codec.ts";
import type { SegmentLog } from "./segment-log.ts";
import type { StoreView } from "./store-view.ts";

/** Adjacent entries are read together, up to this size. */
const SPAN_BYTES_MAX = 1024 * 1024;

interface Wanted {
  readonly index: Index;
  readonly term: Term;
  readonly position: number;
  readonly dataBytes: number;
}
/** Adjacent entries of one segment, which are read in one call. */
interface Span {
  readonly segment: number;
  readonly from: number;
  to: number;
  readonly wanted: Wanted[];
}

/** The entries to read, both ends included. */
export interface EntryRange {
  readonly from: Index;
  readonly to: Index;
  /**
   * Called before each read.
   *
   * @throws if the reader must stop
   */
  readonly check: () => void;
}

/**
 * Reads those entries of a range that the log has. Their locations are looked up before the first read, so later
 * writes do not affect the result. Entries that are pruned meanwhile are omitted.
 *
 * @throws CorruptionError if an entry differs from what was written; errors of `check`
 */
export async function readEntries(
  log: SegmentLog,
  view: StoreView,
  { from, to, check }: EntryRange,
): Promise<readonly Entry[]> {
  const { boundary, last } = view.metadata;
  const pieces: (Span | Entry)[] = [];
  for (let index = Math.max(from, boundary.index + 1); index <= Math.min(to, last.index); index++) {
    const found = view.find(index);
    const term = view.termAt(index);
    if (found === undefined || term === undefined) throw new CorruptionError(`entry ${index} is not in any log file`);
    if ("entry" in found) pieces.push(found.entry);
    else addTo(pieces, found.place.segment, { index, term, ...found.place });
  }
  const entries: Entry[] = [];
  for (const piece of pieces) {
    if (!("wanted" in piece)) {
      entries.push(piece);
      continue;
    }
    check();
    for (const entry of await readSpan(log, view, piece)) entries.push(entry);
  }
  return entries;
}

function addTo(pieces: (Span | Entry)[], segment: number, wanted: Wanted): void {
  const end = wanted.position + ENTRY_HEAD_BYTES + wanted.dataBytes;
  const span = pieces.at(-1);
  const isNear = span !== undefined && "wanted" in span && span.segment === segment && span.to <= wanted.position;
  if (isNear && end - span.from <= SPAN_BYTES_MAX) {
    span.to = end;
    span.wanted.push(wanted);
  } else pieces.push({ segment, from: wanted.position, to: end, wanted: [wanted] });
}

async function readSpan(log: SegmentLog, view: StoreView, span: Span): Promise<readonly Entry[]> {
  const bytes = Buffer.alloc(span.to - span.from);
  const length = await log.read(span.segment, bytes, span.from);
  if (length === undefined) {
    // The entries were pruned, or replaced by a snapshot, after their locations were looked up.
    if (span.wanted.every((wanted) => !isStillAt(view, span.segment, wanted))) return [];
    throw new CorruptionError("a segment is missing");
  }
  if (length < bytes.length) throw new CorruptionError("a segment has been truncated");
  return span.wanted.map((wanted) => readEntry(bytes, wanted.position - span.from, wanted));
}

function isStillAt(view: StoreView, segment: number, { index, position }: Wanted): boolean {
  const found = view.find(index);
  return (
    found !== undefined && "place" in found && found.place.segment === segment && found.place.position === position
  );
}

import { LIMITS } from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import { type Catalog, isTooFarAhead, type Now } from "./catalog.ts";
import { compareVersions } from "./version.ts";

/*
 * Finds the differences between two catalogs without sending either (range-based set reconciliation: A. Meyer, 2022).
 *
 * The ids are split into ranges. A range with few ids is sent item by item. The other side answers with the entries that we lack, and asks
 * for those that it lacks. A range with many ids is sent as a fingerprint. If the other side's fingerprint differs, it splits the range
 * further and sends us the parts. So equal catalogs cost one small message of a fixed size, and each difference costs a few more.
 */

/** The version of one peer's entry in one of the two catalogs. */
export interface DigestItem {
  readonly id: PeerId;
  /** A `gone` peer has expired or is unreachable. Its entry is neither requested nor sent. */
  readonly state: "live" | "departed" | "gone";
  readonly startMs: number;
  /** 0 for a `departed` peer. */
  readonly updateMs: number;
  /**
   * The first 32 bits of the signature. They distinguish two entries of one version, which only a faulty peer signs.
   */
  readonly mark: number;
}

/** The number of live and departed peers in a range, and the XOR of the first 64 bits of their signatures. */
export interface Fingerprint {
  readonly count: number;
  readonly high: number;
  readonly low: number;
}

/** The digest of one catalog for the ids with `after` < id <= `upTo`. */
export type DigestRange =
  | { readonly type: "items"; readonly after: UniqueId; readonly upTo: UniqueId; readonly items: readonly DigestItem[] }
  | { readonly type: "fingerprint"; readonly after: UniqueId; readonly upTo: UniqueId; readonly print: Fingerprint };

export interface DigestAnswer {
  /** Peers of which we have newer entries than the sender of the digest. */
  readonly give: readonly PeerId[];
  /** Peers of which the sender has newer entries than we. */
  readonly want: readonly PeerId[];
  /** Smaller ranges, which the sender compares next. */
  readonly ranges: readonly DigestRange[];
}

/** A range with at most this many ids is sent item by item. */
export const RANGE_ITEMS_MAX = 32;
const PARTS = 16;
const LOWEST = "0".repeat(64) as UniqueId;
const HIGHEST = "f".repeat(64) as UniqueId;

/** The first message of a comparison. It covers all ids. */
export function openDigest(catalog: Catalog): readonly DigestRange[] {
  return report(catalog, LOWEST, HIGHEST, RANGE_ITEMS_MAX * 2);
}

/** @param ranges - ascending and disjoint, so that one message costs at most one pass over the catalog */
export function answerDigest(catalog: Catalog, ranges: readonly DigestRange[], now: Now): DigestAnswer {
  const answer = { give: [] as PeerId[], want: [] as PeerId[], ranges: [] as DigestRange[] };
  for (const range of ranges) {
    if (range.type === "items") {
      compareItems(catalog, range, now, answer);
      continue;
    }
    const own = fingerprint(catalog, catalog.idsBetween(range.after, range.upTo));
    if (isSame(own, range.print)) continue;
    answer.ranges.push(...report(catalog, range.after, range.upTo, RANGE_ITEMS_MAX));
  }
  return answer;
}

/** Splits ranges into messages, each of which fits into a frame. */
export function splitRanges(ranges: readonly DigestRange[]): readonly (readonly DigestRange[])[] {
  const messages: DigestRange[][] = [];
  let current: DigestRange[] = [];
  let items = 0;
  for (const range of ranges) {
    const size = range.type === "items" ? range.items.length : 0;
    if (current.length === LIMITS.frameRangesMax || items + size > LIMITS.frameDigestItemsMax) {
      messages.push(current);
      current = [];
      items = 0;
    }
    current.push(range);
    items += size;
  }
  if (current.length > 0) messages.push(current);
  return messages;
}

function report(catalog: Catalog, after: UniqueId, upTo: UniqueId, itemsMax: number): DigestRange[] {
  const ids = catalog.idsBetween(after, upTo);
  if (ids.length <= itemsMax) {
    return [{ type: "items", after, upTo, items: ids.flatMap((id) => itemOf(catalog, id) ?? []) }];
  }
  const ranges: DigestRange[] = [];
  const step = Math.ceil(ids.length / PARTS);
  let from = after;
  for (let index = 0; index < ids.length; index += step) {
    const part = ids.slice(index, index + step);
    const isLast = index + step >= ids.length;
    const to = isLast ? upTo : (part[part.length - 1] as PeerId);
    ranges.push({ type: "fingerprint", after: from, upTo: to, print: fingerprint(catalog, part) });
    from = to;
  }
  return ranges;
}

function compareItems(
  catalog: Catalog,
  range: Extract<DigestRange, { type: "items" }>,
  now: Now,
  answer: { readonly give: PeerId[]; readonly want: PeerId[] },
): void {
  const theirs = new Map(range.items.map((item) => [item.id, item]));
  for (const item of range.items) {
    const own = itemOf(catalog, item.id);
    const isNews = own === undefined || compareDigestItems(item, own) > 0;
    if (isNews && item.state !== "gone" && !isTooFarAhead(item, now) && item.id !== catalog.selfId)
      answer.want.push(item.id);
    // Another node uses our key, and its entry is newer than ours. The whole entry contains that node's addresses, so
    // we ask for it.
    if (isNews && item.state !== "gone" && item.id === catalog.selfId) answer.want.push(item.id);
  }
  for (const id of catalog.idsBetween(range.after, range.upTo)) {
    const own = itemOf(catalog, id);
    if (own === undefined || own.state === "gone") continue;
    const item = theirs.get(id);
    if (item === undefined || compareDigestItems(own, item) > 0) answer.give.push(id);
  }
}

/** Orders items as the catalog orders records. Positive if `a` is newer than `b`. */
function compareDigestItems(a: DigestItem, b: DigestItem): number {
  const [left, right] = [rankOf(a), rankOf(b)];
  const order = compareVersions(left, right);
  if (order !== 0 || a.state !== "live" || b.state !== "live") return order;
  return a.mark - b.mark;
}

const rankOf = (item: DigestItem): { readonly startMs: number; readonly updateMs: number } => ({
  startMs: item.startMs,
  updateMs: item.state === "departed" ? Number.MAX_SAFE_INTEGER : item.updateMs,
});

function itemOf(catalog: Catalog, id: PeerId): DigestItem | undefined {
  if (id === catalog.selfId) return catalog.self === undefined ? undefined : liveItem(catalog.self);
  const record = catalog.record(id);
  switch (record?.state) {
    case undefined:
      return undefined;
    case "live":
      return liveItem(record.signed);
    case "departed":
      return { id, state: "departed", startMs: record.departure.startMs, updateMs: 0, mark: 0 };
    case "silenced":
      return { id, state: "gone", ...record.version, mark: 0 };
  }
}

function liveItem(signed: NonNullable<Catalog["self"]>): DigestItem {
  const { id, version } = signed.entry;
  return { id, state: "live", ...version, mark: readMark(signed.signature, 0) };
}

function fingerprint(catalog: Catalog, ids: readonly PeerId[]): Fingerprint {
  let [count, high, low] = [0, 0, 0];
  for (const id of ids) {
    const signature = signatureOf(catalog, id);
    if (signature === undefined) continue;
    count += 1;
    high ^= readMark(signature, 0);
    low ^= readMark(signature, 4);
  }
  return { count, high: high >>> 0, low: low >>> 0 };
}

/** A signature identifies both the peer and the version, so fingerprints are made of signatures. */
function signatureOf(catalog: Catalog, id: PeerId): Uint8Array | undefined {
  if (id === catalog.selfId) return catalog.self?.signature;
  const record = catalog.record(id);
  if (record?.state === "live") return record.signed.signature;
  return record?.state === "departed" ? record.departure.signature : undefined;
}

/**
 * Reads 32 bits, big-endian. Each comparison reads each peer's signature, and a `DataView` would cost several times as
 * much.
 */
function readMark(signature: Uint8Array, offset: number): number {
  const high = ((signature[offset] ?? 0) << 24) | ((signature[offset + 1] ?? 0) << 16);
  return (high | ((signature[offset + 2] ?? 0) << 8) | (signature[offset + 3] ?? 0)) >>> 0;
}

const isSame = (a: Fingerprint, b: Fingerprint): boolean => a.count === b.count && a.high === b.high && a.low === b.low;

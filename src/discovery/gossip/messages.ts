import { LIMITS } from "../../env/index.ts";
import { type PeerId, SIGNATURE_BYTES, type UniqueId } from "../../identity/index.ts";
import {
  ByteReader,
  ByteWriter,
  DecodeError,
  exact,
  extensible,
  type Field,
  field,
  kindsOf,
  type ValueOf,
} from "../../wire/index.ts";
import {
  type Departure,
  type DigestItem,
  type DigestRange,
  readTickets,
  type SignedEntry,
  sortedTickets,
  type Ticket,
  writeTickets,
} from "../catalog/index.ts";

export const DISCOVERY_PROTOCOL = "mosaik/discovery/1";

/** Whether the neighbour reached the asker, by address. Addresses that it could not check are left out. */
export type DialBackResult = ReadonlyMap<string, boolean>;

const peer = field.id<PeerId>();
const address = field.text(LIMITS.addressBytesMax);
const dialBackResult: Field<DialBackResult> = field.converted(
  field.list(field.record({ address, isReached: field.bool }), LIMITS.addressesMax),
  (result: DialBackResult) => Array.from(result, ([address, isReached]) => ({ address, isReached })),
  (rows) => new Map(rows.map(({ address, isReached }) => [address, isReached])),
);

/**
 * The frames on a discovery link. Unknown kinds are ignored, because a newer peer may send more. A row with only a kind
 * is encoded by hand below.
 */
export const GOSSIP_FRAMES = {
  /**
   * See `encodeNews`. The receiver gets a different type than the sender passes, because it has not verified the
   * signatures yet.
   */
  news: { kind: 16 },
  /** See `encodeDigest`. Each range and item is checked against the one before it. */
  digest: { kind: 17 },
  /** Asks for the records of these peers. */
  want: exact(18, field.list(peer, LIMITS.frameEntriesMax)),
  /**
   * A neighbour's hint that it has lost its link to a peer, and can no longer reach it. The receiver must check this
   * itself.
   */
  suspect: exact(19, {
    id: peer,
    /** The newest version that the sender knows. A receiver with a newer one ignores the hint. */
    version: field.record({ startMs: field.varint(), updateMs: field.varint() }),
  }),
  /** Has no payload. The receiver closes the link once it has enough others. */
  leave: { kind: 20 },
  /** Asks a neighbour to dial these addresses of ours. It dials only those that our signed entry has. */
  dialBack: extensible(21, field.list(address, LIMITS.addressesMax)),
  dialBackResult: extensible(22, dialBackResult),
  /** See `encodeTickets`. The layout is that of the tickets in an entry. */
  tickets: { kind: 23 },
  /** Asks for the entries of a group's members. It follows the sender's own entry. See `MemberQueries`. */
  membersAsk: extensible(24, { request: field.varint(), group: field.id() }),
  /** Follows the entries that `membersAsk` asked for. */
  membersReply: extensible(25, { request: field.varint() }),
};

export const FRAME = kindsOf(GOSSIP_FRAMES);

export type Suspicion = ValueOf<typeof GOSSIP_FRAMES.suspect.body>;

/** The bit of the hello that announces answers to `membersAsk`. */
export const FEATURE = { members: 8 } as const;

/**
 * A record of one peer as it is sent to others. `ageMs` is the time since the peer's last sign of life, or since its
 * departure.
 */
export type News =
  | { readonly type: "entry"; readonly ageMs: number; readonly signed: SignedEntry }
  | { readonly type: "departure"; readonly ageMs: number; readonly departure: Departure };

/** News as received: sizes are checked, but signatures are not. The bytes are views into the frame. */
export type UnverifiedNews =
  | { readonly type: "entry"; readonly ageMs: number; readonly bytes: Uint8Array; readonly signature: Uint8Array }
  | { readonly type: "departure"; readonly ageMs: number; readonly departure: Departure };

const NEWS = { entry: 1, departure: 2 } as const;
const STATES = ["live", "departed", "gone"] as const;
const RANGE = { items: 0, fingerprint: 1 } as const;

export function newsBytes(news: News): number {
  return news.type === "entry" ? news.signed.bytes.length + SIGNATURE_BYTES + 12 : 120;
}

export function encodeNews(list: readonly News[]): Uint8Array {
  const writer = new ByteWriter(1024).varint(list.length);
  for (const news of list) {
    if (news.type === "entry") {
      writer.u8(NEWS.entry).varint(news.ageMs).bytes(news.signed.bytes).fixed(news.signed.signature);
    } else {
      const { id, startMs, signature } = news.departure;
      writer.u8(NEWS.departure).varint(news.ageMs).id(id).varint(startMs).fixed(signature);
    }
  }
  return writer.finish();
}

/** @throws DecodeError */
export function decodeNews(payload: Uint8Array, network: UniqueId): UnverifiedNews[] {
  const reader = new ByteReader(payload);
  const list: UnverifiedNews[] = [];
  for (let left = reader.count(LIMITS.frameEntriesMax, 66); left > 0; left--) {
    const type = reader.u8();
    const ageMs = reader.varint();
    if (type === NEWS.entry) {
      const bytes = reader.bytes(LIMITS.entryBytesMax);
      list.push({ type: "entry", ageMs, bytes, signature: reader.fixed(SIGNATURE_BYTES) });
    } else if (type === NEWS.departure) {
      const id = reader.id() as PeerId;
      const startMs = reader.varint();
      list.push({
        type: "departure",
        ageMs,
        departure: { network, id, startMs, signature: reader.fixed(SIGNATURE_BYTES) },
      });
    } else throw new DecodeError("unknown news type");
  }
  reader.end();
  return list;
}

export function encodeDigest(ranges: readonly DigestRange[]): Uint8Array {
  const writer = new ByteWriter(1024).varint(ranges.length);
  for (const range of ranges) {
    writer.u8(RANGE[range.type]).id(range.after).id(range.upTo);
    if (range.type === "fingerprint") {
      writer.varint(range.print.count).u32(range.print.high).u32(range.print.low);
      continue;
    }
    writer.varint(range.items.length);
    for (const item of range.items) {
      writer.u8(STATES.indexOf(item.state)).id(item.id).varint(item.startMs).varint(item.updateMs).u32(item.mark);
    }
  }
  return writer.finish();
}

/**
 * Ranges must ascend and be disjoint, and so must the items in them.
 *
 * @throws DecodeError
 */
export function decodeDigest(payload: Uint8Array): DigestRange[] {
  const reader = new ByteReader(payload);
  const ranges: DigestRange[] = [];
  let previous = "" as UniqueId;
  let itemsLeft: number = LIMITS.frameDigestItemsMax;
  for (let left = reader.count(LIMITS.frameRangesMax, 66); left > 0; left--) {
    const type = reader.u8();
    const after = reader.id();
    const upTo = reader.id();
    if (after < previous || upTo <= after) throw new DecodeError("ranges are not sorted");
    previous = upTo;
    if (type === RANGE.fingerprint) {
      const print = { count: reader.varint(), high: reader.u32(), low: reader.u32() };
      ranges.push({ type: "fingerprint", after, upTo, print });
    } else if (type === RANGE.items) {
      const items = readItems(reader, after, upTo, itemsLeft);
      itemsLeft -= items.length;
      ranges.push({ type: "items", after, upTo, items });
    } else throw new DecodeError("unknown range type");
  }
  reader.end();
  return ranges;
}

function readItems(reader: ByteReader, after: UniqueId, upTo: UniqueId, max: number): DigestItem[] {
  const items: DigestItem[] = [];
  let previous = after;
  for (let left = reader.count(max, 39); left > 0; left--) {
    const state = STATES[reader.u8()];
    if (state === undefined) throw new DecodeError("unknown item state");
    const id = reader.id() as PeerId;
    if (id <= previous || id > upTo) throw new DecodeError("items are not sorted");
    previous = id;
    items.push({ id, state, startMs: reader.varint(), updateMs: reader.varint(), mark: reader.u32() });
  }
  return items;
}

/**
 * The tickets of a peer that reveals nothing else until it has checked the other side. TLS has proved whose they are.
 */
export function encodeTickets(tickets: readonly Ticket[]): Uint8Array {
  const writer = new ByteWriter(1024);
  writeTickets(writer, sortedTickets(tickets));
  return writer.finish();
}

/**
 * Ignores further bytes, so that later versions can add fields.
 *
 * @throws DecodeError
 */
export function decodeTickets(payload: Uint8Array): readonly Ticket[] {
  if (payload.length > LIMITS.entryBytesMax) throw new DecodeError("tickets exceed the size limit");
  return readTickets(new ByteReader(payload));
}

/** The flag of a hello whose sender sends nothing until it has checked the dialler. */
const IS_EVALUATING = 1;

/**
 * The payload of a hello: our wall clock, and flags if one is set. Receivers ignore further bytes, so later versions
 * can add fields.
 */
export function encodeDiscoveryHello(wallMs: number, isEvaluating = false): Uint8Array {
  const writer = new ByteWriter(16).varint(wallMs);
  return (isEvaluating ? writer.u8(IS_EVALUATING) : writer).finish();
}

/** @throws DecodeError */
export function decodeDiscoveryHello(payload: Uint8Array): { readonly wallMs: number; readonly isEvaluating: boolean } {
  const reader = new ByteReader(payload);
  return { wallMs: reader.varint(), isEvaluating: reader.remaining > 0 && (reader.u8() & IS_EVALUATING) !== 0 };
}

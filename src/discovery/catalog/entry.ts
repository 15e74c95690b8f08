import { Buffer } from "node:buffer";
import { assert, LIMITS } from "../../env/index.ts";
import {
  hashBytes,
  ID_BYTES,
  type Identity,
  type PeerId,
  SIGNATURE_BYTES,
  type UniqueId,
  verifySignature,
} from "../../identity/index.ts";
import { ByteReader, ByteWriter, DecodeError, varintBytes } from "../../wire/index.ts";
import type { Departure, EntryVersion, PeerEntry, SignedEntry, Ticket } from "./types.ts";

/**
 * The version of the entry's format. A newer peer may send a different one. Such an entry is skipped, and its link
 * stays open.
 *
 * form u8 · network · id · start, update · addresses · tags · attributes · groups · streams · tickets · sections
 *
 * Later versions of mosaik add fields as sections (number, bytes), with ascending numbers. Unknown sections are
 * skipped. The signature covers them, so nodes keep and forward the exact bytes that the peer signed.
 */
const FORM = 1;
const ENTRY_DOMAIN = "mosaik/entry/1";
const DEPARTURE_DOMAIN = "mosaik/departure/1";
const SECTIONS_MAX = 16;
/** The section with the node's name. Later versions may append fields to the text. */
const SECTION_NAME = 1;
/**
 * The section with the ids of the services that the node serves, and a byte of flags. Later versions may append fields.
 */
const SECTION_SERVICES = 2;
const MULTIPLEXES_SERVICES = 1;
/** An empty section that marks a relay. Later versions may add fields. */
const SECTION_IS_RELAY = 3;
/** The section with the ids of the node's relays. Later versions may append fields to the list. */
const SECTION_RELAYS = 4;
/**
 * The section with the ids of the streams that the node consumes, then the number of consumers of each. Later versions
 * may append fields.
 */
const SECTION_CONSUMERS = 5;
/** The section with the ids of `passiveGroups`. Later versions may append fields to the list. */
const SECTION_PASSIVE_GROUPS = 6;
/** The section with `unjoinedStores`, as a list of 32-bit numbers. Later versions may append fields to the list. */
const SECTION_UNJOINED_STORES = 7;
const PREFIX_DIGITS = 8;

/** A group's id as it appears in `unjoinedStores`. If two ids share it, a new group only waits needlessly. */
export function storePrefixOf(group: UniqueId): string {
  return group.slice(0, PREFIX_DIGITS);
}

/** Signs this node's own entry. */
export function signEntry(entry: PeerEntry, identity: Identity): SignedEntry {
  assert(entry.id === identity.peerId, "a peer can only sign its own entry");
  const bytes = encodeEntry(entry);
  return { entry, bytes, signature: identity.sign(hashBytes(ENTRY_DOMAIN, bytes)) };
}

/** Whether this version of mosaik can read an entry of this form. */
export function isKnownForm(bytes: Uint8Array): boolean {
  return bytes[0] === FORM;
}

/**
 * Reads the id and version of an entry without verifying its signature. Use it only to see whether the entry is known
 * already.
 * @throws DecodeError
 */
export function peekEntry(bytes: Uint8Array): { readonly id: PeerId; readonly version: EntryVersion } {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== FORM) throw new DecodeError("unknown entry format");
  reader.id();
  const id = reader.id() as PeerId;
  return { id, version: readVersion(reader) };
}

/** Whether two entries come from one run of a peer and differ only in `updateMs`. */
export function differOnlyInUpdate(a: SignedEntry, b: SignedEntry): boolean {
  if (a.entry.id !== b.entry.id || a.entry.version.startMs !== b.entry.version.startMs) return false;
  return Buffer.compare(contentOf(a), contentOf(b)) === 0;
}

/** The bytes that follow the version. */
function contentOf({ bytes, entry: { version } }: SignedEntry): Uint8Array {
  return bytes.subarray(1 + 2 * ID_BYTES + varintBytes(version.startMs) + varintBytes(version.updateMs));
}

/**
 * Decodes an entry and verifies its signature. The result holds copies, so the frame can be freed.
 * @throws DecodeError for another network's entry, an invalid signature, a value out of bounds, or a list that is not
 * in canonical order
 */
export function decodeSignedEntry(bytes: Uint8Array, signature: Uint8Array, network: UniqueId): SignedEntry {
  if (bytes.length + SIGNATURE_BYTES > LIMITS.entryBytesMax) throw new DecodeError("entry exceeds the size limit");
  const entry = decodeEntry(bytes, network);
  if (!verifySignature(entry.id, hashBytes(ENTRY_DOMAIN, bytes), signature)) {
    throw new DecodeError("invalid entry signature");
  }
  return { entry, bytes: bytes.slice(), signature: signature.slice() };
}

export function signDeparture(network: UniqueId, startMs: number, identity: Identity): Departure {
  const id = identity.peerId;
  return { network, id, startMs, signature: identity.sign(departureHash(network, id, startMs)) };
}

/**
 * Verifies the signature of a departure, and copies it.
 *
 * @throws DecodeError
 */
export function checkDeparture(departure: Departure): Departure {
  const { network, id, startMs, signature } = departure;
  if (!verifySignature(id, departureHash(network, id, startMs), signature)) {
    throw new DecodeError("invalid departure signature");
  }
  return { network, id, startMs, signature: signature.slice() };
}

function departureHash(network: UniqueId, id: PeerId, startMs: number): Uint8Array {
  return hashBytes(DEPARTURE_DOMAIN, new ByteWriter(80).id(network).id(id).varint(startMs).finish());
}

export function encodeEntry(entry: PeerEntry): Uint8Array {
  const writer = new ByteWriter(512).u8(FORM).id(entry.network).id(entry.id);
  writer.varint(entry.version.startMs).varint(entry.version.updateMs);
  writeList(writer, entry.addresses, (address) => writer.text(address));
  writeList(writer, entry.tags, (tag) => writer.text(tag));
  // An object lists keys that look like numbers first, so the keys are sorted here.
  const keys = Object.keys(entry.attributes).sort();
  writeList(writer, keys, (key) => writer.text(key).text(entry.attributes[key] ?? ""));
  writeList(writer, entry.groups, (group) => writer.id(group));
  writeList(writer, entry.streams, (stream) => writer.id(stream));
  writeTickets(writer, entry.tickets);
  const sections: [number, ByteWriter][] = [];
  if (entry.name !== "") sections.push([SECTION_NAME, new ByteWriter().text(entry.name)]);
  if (entry.services !== undefined) {
    const section = sectionOfIds(entry.services);
    sections.push([SECTION_SERVICES, entry.multiplexesServices === true ? section.u8(MULTIPLEXES_SERVICES) : section]);
  }
  if (entry.isRelay === true) sections.push([SECTION_IS_RELAY, new ByteWriter()]);
  if (entry.relays !== undefined) sections.push([SECTION_RELAYS, sectionOfIds(entry.relays)]);
  if (entry.consumers !== undefined) {
    const section = sectionOfIds(entry.consumers.map(({ stream }) => stream));
    for (const { count } of entry.consumers) section.varint(count);
    sections.push([SECTION_CONSUMERS, section]);
  }
  if (entry.passiveGroups !== undefined) sections.push([SECTION_PASSIVE_GROUPS, sectionOfIds(entry.passiveGroups)]);
  if (entry.unjoinedStores !== undefined) {
    const section = new ByteWriter();
    writeList(section, entry.unjoinedStores, (prefix) => section.u32(Number.parseInt(prefix, 16)));
    sections.push([SECTION_UNJOINED_STORES, section]);
  }
  writeList(writer, sections, ([number, section]) => writer.varint(number).bytes(section.finish()));
  return writer.finish();
}

function sectionOfIds(ids: readonly UniqueId[]): ByteWriter {
  const section = new ByteWriter();
  writeList(section, ids, (id) => section.id(id));
  return section;
}

/**
 * Decodes an entry whose signature is not verified.
 *
 * @throws DecodeError
 */
export function decodeEntry(bytes: Uint8Array, network: UniqueId): PeerEntry {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== FORM) throw new DecodeError("unknown entry format");
  if (reader.id() !== network) throw new DecodeError("entry belongs to a different network");
  const entry = {
    network,
    id: reader.id() as PeerId,
    version: readVersion(reader),
    addresses: readAddresses(reader),
    tags: readTags(reader),
    attributes: readAttributes(reader),
    groups: readIds(reader, LIMITS.entryGroupsMax),
    streams: readIds(reader, LIMITS.entryStreamsMax),
    tickets: readTickets(reader),
  };
  const sections = readSections(reader);
  reader.end();
  return {
    ...entry,
    name: readName(sections.get(SECTION_NAME)),
    ...readServices(sections.get(SECTION_SERVICES)),
    ...(sections.has(SECTION_IS_RELAY) ? { isRelay: true } : {}),
    ...readRelays(sections.get(SECTION_RELAYS)),
    ...readConsumers(sections.get(SECTION_CONSUMERS)),
    ...readPassiveGroups(sections.get(SECTION_PASSIVE_GROUPS)),
    ...readUnjoinedStores(sections.get(SECTION_UNJOINED_STORES)),
  };
}

function readVersion(reader: ByteReader): EntryVersion {
  return { startMs: reader.varint(), updateMs: reader.varint() };
}

function readAddresses(reader: ByteReader): string[] {
  const addresses = readList(reader, LIMITS.addressesMax, 1, () => reader.text(LIMITS.addressBytesMax));
  if (new Set(addresses).size !== addresses.length) throw new DecodeError("duplicate address");
  for (const address of addresses) if (!isAddressText(address)) throw new DecodeError("invalid address");
  return addresses;
}

function readTags(reader: ByteReader): string[] {
  const tags = readList(reader, LIMITS.tagsMax, 1, () => reader.text(LIMITS.tagBytesMax));
  for (const tag of tags) if (!isTagText(tag)) throw new DecodeError("invalid tag");
  return requireAscending(tags, "tags");
}

function readAttributes(reader: ByteReader): Readonly<Record<string, string>> {
  const bytesMax = LIMITS.attributesBytesMax;
  const pairs = readList(reader, bytesMax / 2, 2, () => [reader.text(bytesMax), reader.text(bytesMax)] as const);
  requireAscending(
    pairs.map(([key]) => key),
    "attributes",
  );
  // An assignment to the key `__proto__` would set the prototype. `Object.fromEntries` makes an ordinary property of
  // it.
  const attributes: Record<string, string> = Object.fromEntries(pairs);
  if (attributesBytes(attributes) > bytesMax) throw new DecodeError("attributes exceed the size limit");
  return Object.freeze(attributes);
}

function readIds(reader: ByteReader, max: number): UniqueId[] {
  return requireAscending(
    readList(reader, max, 32, () => reader.id()),
    "ids",
  );
}

/** @param tickets - sorted by `compareTickets`, without duplicates */
export function writeTickets(writer: ByteWriter, tickets: readonly Ticket[]): void {
  writeList(writer, tickets, (ticket) => writer.id(ticket.class).bytes(ticket.data));
}

/** @throws DecodeError */
export function readTickets(reader: ByteReader): Ticket[] {
  const tickets = readList(reader, LIMITS.ticketsMax, 33, () => ({
    class: reader.id(),
    data: reader.bytesCopy(LIMITS.ticketBytesMax),
  }));
  for (let index = 1; index < tickets.length; index++) {
    const [previous, ticket] = [tickets[index - 1], tickets[index]];
    if (previous === undefined || ticket === undefined || compareTickets(previous, ticket) >= 0) {
      throw new DecodeError("tickets are not sorted");
    }
  }
  return tickets;
}

/** All sections by number, including those that this version does not know. */
function readSections(reader: ByteReader): ReadonlyMap<number, Uint8Array> {
  const sections = new Map<number, Uint8Array>();
  let previous = -1;
  for (let left = reader.count(SECTIONS_MAX, 2); left > 0; left--) {
    const number = reader.varint();
    if (number <= previous) throw new DecodeError("sections are not sorted");
    previous = number;
    sections.set(number, reader.bytes(LIMITS.entryBytesMax));
  }
  return sections;
}

function readName(section: Uint8Array | undefined): string {
  if (section === undefined) return "";
  const name = new ByteReader(section).text(LIMITS.nodeNameBytesMax);
  if (!isNodeName(name)) throw new DecodeError("invalid node name");
  return name;
}

function readServices(section: Uint8Array | undefined): Pick<PeerEntry, "services" | "multiplexesServices"> {
  if (section === undefined) return {};
  const reader = new ByteReader(section);
  const services = readIds(reader, LIMITS.entryServicesMax);
  const flags = reader.remaining > 0 ? reader.u8() : 0;
  return (flags & MULTIPLEXES_SERVICES) === 0 ? { services } : { services, multiplexesServices: true };
}

function readRelays(section: Uint8Array | undefined): Pick<PeerEntry, "relays"> {
  return section === undefined ? {} : { relays: readIds(new ByteReader(section), LIMITS.entryRelaysMax) as PeerId[] };
}

function readConsumers(section: Uint8Array | undefined): Pick<PeerEntry, "consumers"> {
  if (section === undefined) return {};
  const reader = new ByteReader(section);
  return { consumers: readIds(reader, LIMITS.entryStreamsMax).map((stream) => ({ stream, count: reader.varint() })) };
}

function readPassiveGroups(section: Uint8Array | undefined): Pick<PeerEntry, "passiveGroups"> {
  return section === undefined ? {} : { passiveGroups: readIds(new ByteReader(section), LIMITS.entryGroupsMax) };
}

function readUnjoinedStores(section: Uint8Array | undefined): Pick<PeerEntry, "unjoinedStores"> {
  if (section === undefined) return {};
  const reader = new ByteReader(section);
  const read = (): string => reader.u32().toString(16).padStart(PREFIX_DIGITS, "0");
  return { unjoinedStores: requireAscending(readList(reader, LIMITS.entryUnjoinedStoresMax, 4, read), "stores") };
}

function writeList<T>(writer: ByteWriter, items: readonly T[], write: (item: T) => void): void {
  writer.varint(items.length);
  for (const item of items) write(item);
}

function readList<T>(reader: ByteReader, max: number, itemBytesMin: number, read: () => T): T[] {
  const items: T[] = [];
  for (let left = reader.count(max, itemBytesMin); left > 0; left--) items.push(read());
  return items;
}

function requireAscending<T extends string>(items: T[], what: string): T[] {
  for (let index = 1; index < items.length; index++) {
    if (!((items[index - 1] as T) < (items[index] as T))) throw new DecodeError(`${what} are not sorted`);
  }
  return items;
}

export function compareTickets(a: Ticket, b: Ticket): number {
  if (a.class !== b.class) return a.class < b.class ? -1 : 1;
  return Buffer.compare(a.data, b.data);
}

/** The size of all keys and values in UTF-8. */
export function attributesBytes(attributes: Readonly<Record<string, string>>): number {
  let bytes = 0;
  for (const [key, value] of Object.entries(attributes)) bytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  return bytes;
}

const VISIBLE_ASCII = /^[!-~]+$/;
// Control characters would let a peer write lines into our logs. Lone surrogates do not survive UTF-8.
const NOT_FOR_TAGS = /[\p{Cc}\p{Cs}]/u;

export function isAddressText(text: string): boolean {
  return VISIBLE_ASCII.test(text) && text.length <= LIMITS.addressBytesMax;
}

export function isTagText(text: string): boolean {
  return text !== "" && !NOT_FOR_TAGS.test(text) && Buffer.byteLength(text) <= LIMITS.tagBytesMax;
}

export function isNodeName(text: string): boolean {
  return text !== "" && !NOT_FOR_TAGS.test(text) && Buffer.byteLength(text) <= LIMITS.nodeNameBytesMax;
}

/** Whether text survives UTF-8. A lone surrogate does not. */
export function isWellFormed(text: string): boolean {
  return !/\p{Cs}/u.test(text);
}

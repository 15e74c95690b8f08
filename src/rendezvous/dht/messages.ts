import { createHash } from "node:crypto";
import { DecodeError } from "../../wire/index.ts";
import { type Contact, NODE_ID_BYTES } from "./addresses-and-ids.ts";
import { type Bencoded, bdecode, bencode } from "./bencode.ts";

/** BEP 44 allows 1,000 bytes, including the bencoded length. */
export const VALUE_BYTES_MAX = 996;
/** A reply with the largest value has about 1,500 bytes. */
const PACKET_BYTES_MAX = 2_048;
const ERROR_BYTES_MAX = 100;
const TOKEN_BYTES_MAX = 64;
/** Nodes return 8 contacts, and routers 16. Further ones are ignored. */
const CONTACTS_MAX = 16;
const CONTACT_BYTES = NODE_ID_BYTES + 6;

/** A mutable item of BEP 44. DHT nodes keep the one with the highest sequence number. */
export interface Item {
  readonly sequence: number;
  readonly value: Uint8Array;
}

export interface SignedItem extends Item {
  readonly publicKey: Uint8Array;
  readonly signature: Uint8Array;
}

export type DhtQuery =
  | { readonly method: "find_node" | "get"; readonly target: Uint8Array }
  | { readonly method: "put"; readonly item: SignedItem; readonly token: Uint8Array };

export interface Reply {
  readonly id: Uint8Array;
  readonly contacts: readonly (Contact & { readonly id: Uint8Array })[];
  /** Permits a `put`. Nodes without BEP 44 send none. */
  readonly token: Uint8Array | undefined;
  /** Not authenticated yet. */
  readonly item: Item | undefined;
}

export interface Response {
  readonly transaction: Uint8Array;
  readonly reply: Reply | "error";
  /** The code and text of an error, safe to print. */
  readonly error?: string;
  /** This node's address as the sender sees it (BEP 42). */
  readonly seenHost: string | undefined;
}

/** The DHT key under which the items of a public key are stored. */
export function targetOf(publicKey: Uint8Array): Uint8Array {
  return createHash("sha1").update(publicKey).digest();
}

/** The bytes that an item's signature covers: these two fields, without the enclosing dictionary. */
export function signedBytesOf({ sequence, value }: Item): Uint8Array {
  return bencode({ seq: sequence, v: value }).subarray(1, -1);
}

/**
 * `ro` marks the sender as read-only (BEP 43), so that other nodes do not query it. A `put` has no `cas`, which freezes
 * the item on some nodes.
 */
export function encodeQuery(query: DhtQuery, id: Uint8Array, transaction: Uint8Array): Uint8Array {
  const envelope = { q: query.method, ro: 1, t: transaction, y: "q" };
  if (query.method !== "put") return bencode({ ...envelope, a: { id, target: query.target } });
  const { item, token } = query;
  const fields = { k: item.publicKey, seq: item.sequence, sig: item.signature, v: item.value };
  return bencode({ ...envelope, a: { ...fields, id, token } });
}

/**
 * Decodes a reply or an error (BEP 5). Unusable optional fields count as missing.
 *
 * @throws DecodeError for any other packet
 */
export function decodeResponse(packet: Uint8Array): Response {
  if (packet.length > PACKET_BYTES_MAX) throw new DecodeError(`a DHT packet has ${packet.length} bytes`);
  const message = bdecode(packet);
  const transaction = bytesIn(message, "t");
  const kind = String.fromCharCode(...(bytesIn(message, "y", 1) ?? []));
  const seen = bytesIn(message, "ip");
  const seenHost = seen?.length === 6 ? seen.subarray(0, 4).join(".") : undefined;
  if (transaction !== undefined && kind === "e")
    return { transaction, seenHost, reply: "error", error: errorTextOf(fieldOf(message, "e")) };
  const fields = fieldOf(message, "r");
  const id = bytesIn(fields, "id");
  if (transaction === undefined || kind !== "r" || id?.length !== NODE_ID_BYTES)
    throw new DecodeError("a DHT packet is not a response");
  const sequence = fieldOf(fields, "seq");
  const value = bytesIn(fields, "v", VALUE_BYTES_MAX);
  const hasItem = typeof sequence === "number" && sequence >= 0 && sequence < Number.MAX_SAFE_INTEGER;
  const item = hasItem && value !== undefined ? { sequence, value } : undefined;
  const token = bytesIn(fields, "token", TOKEN_BYTES_MAX);
  return { transaction, seenHost, reply: { id, contacts: contactsOf(bytesIn(fields, "nodes")), token, item } };
}

function errorTextOf(error: Bencoded | undefined): string {
  const [code, text] = Array.isArray(error) ? error : [];
  const start = text instanceof Uint8Array ? String.fromCharCode(...text.subarray(0, ERROR_BYTES_MAX)) : "";
  return `${typeof code === "number" ? `${code} ` : ""}${JSON.stringify(start.replace(/[^ -~]/g, "?"))}`;
}

function fieldOf(fields: Bencoded | undefined, key: string): Bencoded | undefined {
  return fields instanceof Map ? fields.get(key) : undefined;
}

function bytesIn(fields: Bencoded | undefined, key: string, bytesMax = PACKET_BYTES_MAX): Uint8Array | undefined {
  const field = fieldOf(fields, key);
  return field instanceof Uint8Array && field.length <= bytesMax ? field : undefined;
}

function contactsOf(bytes: Uint8Array = new Uint8Array()): Reply["contacts"] {
  return Array.from({ length: Math.min(CONTACTS_MAX, Math.floor(bytes.length / CONTACT_BYTES)) }, (_, index) => {
    const contact = bytes.subarray(index * CONTACT_BYTES, (index + 1) * CONTACT_BYTES);
    const [a, b, c, d, high = 0, low = 0] = contact.subarray(NODE_ID_BYTES);
    return { id: contact.subarray(0, NODE_ID_BYTES), host: `${a}.${b}.${c}.${d}`, port: high * 256 + low };
  });
}

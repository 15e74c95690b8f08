import { isIPv4 } from "node:net";
import type { Random } from "../../env/index.ts";
import { type HostAndPort, isInSubnet } from "../../transport/index.ts";

export const NODE_ID_BYTES = 20;

/** A node of the DHT. */
export interface Contact extends HostAndPort {
  /** Undefined for a router that has not answered. */
  readonly id: Uint8Array | undefined;
}

export type AddressRange = "public" | "private" | "loopback" | "link-local" | "unusable";

/** From RFC 6890. The last one covers multicast, reserved addresses and broadcast. */
const RANGES: readonly (readonly [string, number, AddressRange])[] = [
  ["0.0.0.0", 8, "unusable"],
  ["10.0.0.0", 8, "private"],
  ["100.64.0.0", 10, "private"],
  ["127.0.0.0", 8, "loopback"],
  ["169.254.0.0", 16, "link-local"],
  ["172.16.0.0", 12, "private"],
  ["192.0.0.0", 24, "private"],
  ["192.168.0.0", 16, "private"],
  ["198.18.0.0", 15, "private"],
  ["224.0.0.0", 3, "unusable"],
];
/** No range starts with any other byte, which spares most addresses the search. */
const MAY_BE_SPECIAL = /^(0|10|100|127|169|172|192|198|2\d\d)\./;

export function rangeOf({ host, port }: HostAndPort): AddressRange {
  if (port === 0 || !isIPv4(host)) return "unusable";
  if (!MAY_BE_SPECIAL.test(host)) return "public";
  return RANGES.find(([address, prefixBits]) => isInSubnet(host, { address, prefixBits }))?.[2] ?? "public";
}

export function addressOf({ host, port }: HostAndPort): string {
  return `${host}:${port}`;
}

/** The XOR distance in hex, so that comparing the strings compares the distances. An unknown id is the farthest. */
export function distanceOf(id: Uint8Array | undefined, target: Uint8Array): string {
  return Buffer.from(target.map((byte, at) => (id === undefined ? 0xff : byte ^ (id[at] ?? 0)))).toString("hex");
}

const CLIENT_MARK = Buffer.from("mosk");
const MARK_AT = NODE_ID_BYTES - CLIENT_MARK.length;

/**
 * A random node id whose last bytes depend on its first. libtorrent adds every node that stores a value to its routing
 * table, even a read-only one. Clients never answer, so they must recognize each other, or a small DHT would look
 * mostly unresponsive.
 */
export function newClientId(random: Random): Uint8Array {
  return withClientMark(random.bytes(MARK_AT));
}

/**
 * Derives the first 21 bits of a client id from the external address and the id's last byte (BEP 42). The mark leaves
 * that byte unchanged.
 */
export function clientIdAt(id: Uint8Array, host: string): Uint8Array {
  const input = Buffer.from(host.split(".").map(Number));
  input.writeInt32BE((input.readInt32BE() & 0x030f3fff) | ((id.at(-1) ?? 0) << 29));
  const start = Buffer.from(id.subarray(0, MARK_AT));
  start.writeInt32BE((crc32c(input) & ~0x7ff) | (start.readInt32BE() & 0x7ff));
  return withClientMark(start);
}

function crc32c(bytes: Uint8Array): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc;
}

function withClientMark(start: Uint8Array): Uint8Array {
  return Buffer.concat([start, CLIENT_MARK.map((byte, at) => byte ^ (start[at] ?? 0))]);
}

export function isClientId(id: Uint8Array): boolean {
  return CLIENT_MARK.every((byte, at) => id[MARK_AT + at] === (byte ^ (id[at] ?? 0)));
}

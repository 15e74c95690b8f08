import { isIPv4, isIPv6 } from "node:net";
import { LIMITS } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { Address, PeerAddress } from "./types.ts";

export interface HostAndPort {
  /** A name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  readonly port: number;
}

const HOST_NAME = /^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_.])?$/;

/**
 * Parses `host:port`, with an IPv6 address in brackets. Returns undefined for any other text, and for one longer than
 * `LIMITS.addressBytesMax`. Every spelling of the IPv6 wildcard, such as `::0`, becomes `::`.
 */
export function parseAddress(text: Address): HostAndPort | undefined {
  if (text.length > LIMITS.addressBytesMax) return undefined;
  const colon = text.lastIndexOf(":");
  const digits = text.slice(colon + 1);
  if (colon < 1 || !/^[0-9]{1,5}$/.test(digits)) return undefined;
  const port = Number(digits);
  if (port > 65_535) return undefined;
  const host = text.slice(0, colon);
  if (host.startsWith("[")) {
    const inner = host.slice(1, -1);
    if (!host.endsWith("]") || !isIPv6(inner)) return undefined;
    return { host: /^[0:.]+$/.test(inner) ? "::" : inner, port };
  }
  return host.length <= 253 && HOST_NAME.test(host) ? { host, port } : undefined;
}

export function formatAddress(host: string, port: number): Address {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * True for an IP address of the loopback interface. No name counts, not even `localhost`, because a resolver may map it
 * to any address.
 */
export function isLoopback(host: string): boolean {
  return host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

/** Like `isLoopback`, for `host:port`. */
export function isLoopbackAddress(address: Address): boolean {
  return isLoopback(parseAddress(address)?.host ?? "");
}

/**
 * The name in `srv:name`, which stands for the targets of an SRV record. Undefined for any other text, such as
 * `srv:7000`.
 */
export function serviceNameOf(text: Address): string | undefined {
  const name = text.slice("srv:".length);
  return text.startsWith("srv:") && name.length <= 253 && /^[\w-]+(\.[\w-]+)+\.?$/.test(name) ? name : undefined;
}

/**
 * Parses `<peer-id>@host:port`, `host:port` or `srv:name`. Without an id, the handshake supplies it. Returns undefined
 * for any other text.
 */
export function parsePeerAddress(text: string): PeerAddress | undefined {
  const at = text.indexOf("@");
  const id = at < 0 ? undefined : text.slice(0, at).toLowerCase();
  if (id !== undefined && !UniqueId.is(id)) return undefined;
  const address = text.slice(at + 1);
  const isAddress = parseAddress(address) !== undefined || serviceNameOf(text) !== undefined;
  return isAddress ? { id: id as PeerId | undefined, addresses: [address] } : undefined;
}

/**
 * The key for limits by address: an IPv4 address, or the /64 of an IPv6 address. One party usually has a whole /64 (RFC
 * 6177 gives a site no less).
 */
export function addressBucket(host: string): string {
  const mapped = /^::ffff:(.*)$/i.exec(host)?.[1];
  if (mapped !== undefined && isIPv4(mapped)) return mapped;
  if (!isIPv6(host)) return host;
  const [head = "", tail] = host.replace(/%.*$/, "").toLowerCase().split("::");
  const groups = head === "" ? [] : head.split(":");
  if (tail !== undefined) {
    const last = tail === "" ? [] : tail.split(":");
    // A trailing dotted quad stands for two groups.
    const lastCount = last.length + (last.at(-1)?.includes(".") ? 1 : 0);
    while (groups.length + lastCount < 8) groups.push("0");
    groups.push(...last);
  }
  return `${groups
    .slice(0, 4)
    .map((group) => group.replace(/^0+(?=.)/, ""))
    .join(":")}::/64`;
}

/** True if an IPv4 address has the same first `prefixBits` bits as `address`. */
export function isInSubnet(host: string, subnet: { readonly address: string; readonly prefixBits: number }): boolean {
  const prefixOf = (text: string): number =>
    Math.floor(text.split(".").reduce((sum, part) => sum * 256 + Number(part), 0) / 2 ** (32 - subnet.prefixBits));
  return isIPv4(host) && prefixOf(host) === prefixOf(subnet.address);
}

import { isIPv6 } from "node:net";
import { LIMITS } from "../../env/index.ts";

const SCHEME = /^([a-z][a-z0-9+.-]*:\/\/)(.*)$/is;
const PORT = /^:?(\d{1,5})$/;

/**
 * Explains why a text is no address, and how to write it. The result continues the sentence "must be `host:port`".
 *
 * The part before an `@` is never shown, since a URL has its password there.
 */
export function adviceOnAddress(text: string): string {
  if (text === "") return ", and is empty; leave it out for the default";
  if (text.length > LIMITS.addressBytesMax) return ", and is too long";
  if (/^["'].*["']$/.test(text)) return ": leave out the quotes, which some files of variables keep";
  const [, scheme, rest = ""] = SCHEME.exec(text) ?? [];
  if (scheme !== undefined) return `: leave out \`${scheme}\`${rest.includes("/") ? " and the path" : ""}`;
  if (/^srv:\D/i.test(text)) return ": after `srv:` goes the full name of an SRV record, without a port";
  const at = text.lastIndexOf("@");
  if (at >= 0) return ": before an `@` goes the id of the peer, of 64 hex digits";
  const [, port] = PORT.exec(text) ?? [];
  if (port !== undefined) return `: \`${text}\` has no host, as \`127.0.0.1:${port}\` and \`0.0.0.0:${port}\` have one`;
  return adviceOnHost(text);
}

function adviceOnHost(text: string): string {
  const colon = text.lastIndexOf(":");
  const [host, port] = [text.slice(0, colon), text.slice(colon + 1)];
  const isBare = isIPv6(host) && /^\d{1,5}$/.test(port);
  if (isBare) return `: IPv6 needs brackets, as in \`[${host}]:${port}\``;
  if (isIPv6(text)) return `: IPv6 needs brackets, and there is no port, as in \`[${text}]:7000\``;
  if (colon < 0 || text.endsWith("]")) return `: \`${text}\` has no port, as \`${text}:7000\` has one`;
  if (host === "*" || host === "") return `: \`${text}\` has no host; all interfaces are \`0.0.0.0:${port}\``;
  if (!/^\d+$/.test(port) || Number(port) > 65_535) return `: the port of \`${text}\` is not a number up to 65535`;
  return `: \`${text}\` has no host that can be one`;
}

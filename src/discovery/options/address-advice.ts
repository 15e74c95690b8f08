import { isIPv6 } from "node:net";
import { LIMITS } from "../../env/index.ts";

const SCHEME = /^([a-z][a-z0-9+.-]*:\/\/)(.*)$/is;
const PORT = /^:?(\d{1,5})$/;

/**
 * Explains why a text is not a valid address, and how to write it. The result continues the sentence "must be
 * `host:port`".
 *
 * The part before an `@` is never shown, because a URL has its password there.
 */
export function adviceOnAddress(text: string): string {
  if (text === "") return ", got an empty string; omit it to use the default";
  if (text.length > LIMITS.addressBytesMax) return ", got a string that is too long";
  if (/^["'].*["']$/.test(text)) return ": remove the quotes (some env files keep them as part of the value)";
  const [, scheme, rest = ""] = SCHEME.exec(text) ?? [];
  if (scheme !== undefined) return `: remove \`${scheme}\`${rest.includes("/") ? " and the path" : ""}`;
  if (/^srv:\D/i.test(text)) return ": `srv:` must be followed by the full name of an SRV record, without a port";
  const at = text.lastIndexOf("@");
  if (at >= 0) return ": the part before `@` must be a peer id of 64 hex digits";
  const [, port] = PORT.exec(text) ?? [];
  if (port !== undefined) return `: \`${text}\` has no host; use \`127.0.0.1:${port}\` or \`0.0.0.0:${port}\``;
  return adviceOnHost(text);
}

/** Explains how to write what follows `dht:`. The result continues the sentence "needs `host:port` after `dht:`". */
export function adviceOnRouter(text: string): string {
  const router = text.replace(/^\/+|\/+$/g, "");
  if (router === "") return ": write `dht` for the public routers";
  if (router.length > LIMITS.addressBytesMax) return adviceOnAddress(router);
  if (/^[\w.-]+$/.test(router)) return `: add the router's port, as in \`dht:${router}:6881\``;
  if (/^[\w.-]+:0+$/.test(router)) return ": use a port from 1 to 65535";
  if (router !== text && /^[\w.-]+:\d+$/.test(router)) return `: write \`dht:${router}\`, without slashes`;
  return adviceOnAddress(router);
}

function adviceOnHost(text: string): string {
  const colon = text.lastIndexOf(":");
  const [host, port] = [text.slice(0, colon), text.slice(colon + 1)];
  const isBare = isIPv6(host) && /^\d{1,5}$/.test(port);
  if (isBare) return `: IPv6 needs brackets, as in \`[${host}]:${port}\``;
  if (isIPv6(text)) return `: IPv6 needs brackets and a port, as in \`[${text}]:7000\``;
  if (colon < 0 || text.endsWith("]")) return `: \`${text}\` has no port; add one, as in \`${text}:7000\``;
  if (host === "*" || host === "") return `: \`${text}\` has no host; use \`0.0.0.0:${port}\` for all interfaces`;
  if (!/^\d+$/.test(port) || Number(port) > 65_535) return `: the port of \`${text}\` is not a number up to 65535`;
  return `: \`${text}\` has an invalid host`;
}

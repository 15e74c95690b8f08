// Fetches an issuer's public documents through the process's proxy. TLS runs end to end, so the proxy cannot replace the keys.
import { Buffer } from "node:buffer";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
// Default imports, because a named import would not see a `globalAgent` that the application assigns.
import http from "node:http";
import https from "node:https";
import { BlockList, isIP, type Socket } from "node:net";
import { TicketObjection } from "../../discovery/index.ts";
import { runningEnv, withAnySignal } from "../../env/index.ts";
import { fieldAt } from "../values.ts";
import { isVerified, type JsonAnswer, readAnswer, reasonOf, requestJson, unreachable } from "./https.ts";

/** The second route starts after this long without an answer. Two such delays fit in the timeout of a fetch. */
const HEAD_START_MS = 750;
const DISPATCHER = Symbol.for("undici.globalDispatcher.1");
const UNDICI_REQUESTS = "undici:client:sendHeaders";

type Get = (signal: AbortSignal) => Promise<JsonAnswer>;

/**
 * Tries the proxy first and a direct connection second, because an issuer inside the network is often missing from `NO_PROXY`. For plain HTTP,
 * which is only allowed on loopback, the order is reversed, because a proxy could change the response.
 *
 * @throws TicketObjection, undecided
 */
export async function getThroughProxy(url: string, signal: AbortSignal): Promise<JsonAnswer> {
  const direct: Get = (own) => requestJson(url, { signal: own });
  const proxied = proxyFor(new URL(url));
  if (proxied === undefined) return direct(signal);
  const isPlain = new URL(url).protocol === "http:";
  const done = new AbortController();
  try {
    return await withAnySignal([signal, done.signal], (own) => {
      const first = (isPlain ? direct : proxied)(own);
      const second = new Promise<void>((resolve) => {
        first.catch(() => resolve());
        if (!isPlain) runningEnv().after(HEAD_START_MS, resolve);
      }).then(() => (own.aborted ? first : (isPlain ? proxied : direct)(own)));
      return Promise.any(isPlain ? [second, first] : [first, second]).finally(() => done.abort());
    });
  } catch (cause) {
    const [viaProxy, directly] = (cause as AggregateError).errors as Error[];
    throw new TicketObjection(`with the proxy, ${viaProxy?.message}; without it, ${directly?.message}`, {
      isUndecided: true,
      cause,
    });
  }
}

/** What the application has installed comes before the environment. */
function proxyFor(url: URL): Get | undefined {
  const { env } = process;
  const { globalAgent: agent, Agent } = url.protocol === "http:" ? http : https;
  const isCustom = agent.constructor !== Agent || Object.hasOwn(agent, "createConnection");
  const isProxy = isCustom || fieldAt(agent, "options", "proxyEnv") !== undefined;
  if (isProxy && fieldAt(agent, "options", "rejectUnauthorized") !== false)
    return (signal) => requestJson(url.href, { signal }, { agent });
  const dispatcher: object | undefined = Reflect.get(globalThis, DISPATCHER);
  if (dispatcher?.constructor?.name.includes("Proxy") && env["NODE_TLS_REJECT_UNAUTHORIZED"] !== "0")
    return (signal) => fetchJson(url, signal);
  const proxy = (env["https_proxy"] || env["HTTPS_PROXY"])?.trim();
  if (!proxy || url.protocol === "http:" || isExempt(url, env["no_proxy"] || env["NO_PROXY"] || "")) return undefined;
  return async (signal) => {
    const socket = await openTunnel(proxy, url, signal);
    return requestJson(url.href, { signal }, { socket }).finally(() => socket.destroy());
  };
}

/** Matches `NO_PROXY`: `*`, domains with their subdomains, addresses and CIDR ranges. Domains and addresses may have a port. */
export function isExempt({ hostname, port }: URL, list: string): boolean {
  const host = hostname.replaceAll(/[[\]]/g, "");
  return list
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => {
      if (entry === "*" || entry === host) return true;
      const [, range = "", bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
      if (bits !== undefined) return isInRange(host, range, Number(bits));
      const [, name, only] = /^(?:\*?\.)?(\[.+\]|[^:]+)(?::(\d+))?$/.exec(entry) ?? [];
      if (name === undefined || (only !== undefined && only !== (port || "443"))) return false;
      return hostname === name || (isIP(host) === 0 && hostname.endsWith(`.${name}`));
    });
}

function isInRange(host: string, range: string, bits: number): boolean {
  const version = isIP(range);
  if (version === 0 || version !== isIP(host) || bits > (version === 4 ? 32 : 128)) return false;
  const [ranges, family] = [new BlockList(), version === 4 ? "ipv4" : "ipv6"] as const;
  ranges.addSubnet(range, bits, family);
  return ranges.check(host, family);
}

/** Messages never quote the setting, because it may contain a password. */
function openTunnel(setting: string, url: URL, signal: AbortSignal): Promise<Socket> {
  return new Promise<Socket>((resolve, reject) => {
    const text = setting.includes("://") ? setting : `http://${setting}`;
    if (!/^https?:/i.test(text) || !URL.canParse(text))
      throw unreachable(url.href, "HTTPS_PROXY is not an http or https URL");
    const { protocol, origin, username, password } = new URL(text);
    const path = `${url.hostname}:${url.port || 443}`;
    const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString("base64");
    const headers = { host: path, ...(username !== "" && { "proxy-authorization": `Basic ${login}` }) };
    // Without `servername`, Node would check the proxy's certificate against the `host` header.
    const { hostname } = new URL(origin);
    const servername = hostname.startsWith("[") || isIP(hostname) !== 0 ? "" : hostname;
    const options = { method: "CONNECT", path, headers, signal, agent: false, servername };
    const request = (protocol === "http:" ? http : https).request(origin, options);
    request.on("socket", (socket) => socket.unref());
    request.on("error", reject);
    request.on("connect", ({ statusCode }, socket) => {
      if (statusCode === 200) return resolve(socket.on("error", () => {}));
      socket.destroy();
      reject(unreachable(url.href, `the proxy returned status ${statusCode}`));
    });
    request.end();
  }).catch((cause) => {
    throw TicketObjection.is(cause) ? cause : unreachable(url.href, `HTTPS_PROXY: ${reasonOf(cause, signal)}`);
  });
}

/** `fetch` cannot insist on a verified certificate if its dispatcher does not, so the connection is inspected instead. */
async function fetchJson(url: URL, signal: AbortSignal): Promise<JsonAnswer> {
  const verified: boolean[] = [];
  const inspect = (message: unknown): void => {
    const { request, socket } = message as { request: { origin: unknown; method: string }; socket: unknown };
    if (request.method === "GET" && `${request.origin}`.replace(/\/$/, "") === url.origin)
      verified.push(isVerified(socket));
  };
  subscribe(UNDICI_REQUESTS, inspect);
  try {
    const { status, body } = await fetch(url, { signal, redirect: "manual", headers: { "user-agent": "mosaik" } });
    if (url.protocol === "https:" && (verified.length === 0 || verified.includes(false)))
      throw unreachable(url.href, "the global dispatcher did not verify its certificate");
    return await readAnswer(url.href, status, body);
  } catch (cause) {
    throw TicketObjection.is(cause) ? cause : unreachable(url.href, reasonOf(cause, signal));
  } finally {
    unsubscribe(UNDICI_REQUESTS, inspect);
  }
}

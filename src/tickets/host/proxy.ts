// Fetches an issuer's public documents through the process's proxy. TLS runs end to end, so the proxy cannot replace
// the keys.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
// Default imports, because a named import would not see a `globalAgent` that the application assigns.
import http from "node:http";
import https from "node:https";
import { isIP, type Socket } from "node:net";
import { getProxyForUrl } from "proxy-from-env";
import { TicketObjection } from "../../discovery/index.ts";
import { runningEnv, withAnySignal } from "../../env/index.ts";
import { fieldAt } from "../validation-helpers.ts";
import { type HttpAnswer, isVerified, readAnswer, reasonOf, requestJson, unreachable } from "./https.ts";

/** The other routes start after this long without an answer. Two such delays fit in the timeout of a fetch. */
const HEAD_START_MS = 750;
const DISPATCHER = Symbol.for("undici.globalDispatcher.1");
const UNDICI_REQUESTS = "undici:client:sendHeaders";

type Get = (signal: AbortSignal) => Promise<HttpAnswer>;

interface NamedRoute {
  /** Introduces the route's failure in a message. */
  readonly name: string;
  readonly get: Get;
}

/**
 * Tries the first proxy, and then all other routes, because a custom agent may be no proxy at all, and an issuer inside
 * the network is often missing from `NO_PROXY`. For plain HTTP, which is only allowed on loopback, the order is
 * reversed, because a proxy could change the response.
 *
 * @param report - receives the state of all routes whenever it changes, for the message of a caller that times out
 * @throws TicketObjection, undecided
 */
export async function getThroughProxy(
  url: string,
  signal: AbortSignal,
  report?: (state: string) => void,
): Promise<HttpAnswer> {
  const direct: NamedRoute = { name: "without it", get: (own) => requestJson(url, { signal: own }) };
  const proxies = proxiesFor(new URL(url));
  if (proxies[0] === undefined) return direct.get(signal);
  const isPlain = new URL(url).protocol === "http:";
  const [routes, preferred] = [[...proxies, direct], isPlain ? direct : proxies[0]];
  const states = new Map<NamedRoute, string>();
  const summary = (): string => routes.map((route) => `${route.name}, ${states.get(route) ?? "not tried"}`).join("; ");
  const attempt = (route: NamedRoute, own: AbortSignal): Promise<HttpAnswer> => {
    states.set(route, "no response");
    report?.(summary());
    return route.get(own).catch((cause: Error) => {
      states.set(route, cause.message);
      if (!own.aborted) report?.(summary());
      throw cause;
    });
  };
  const done = new AbortController();
  try {
    return await withAnySignal([signal, done.signal], (own) => {
      const first = attempt(preferred, own);
      const headStart = new Promise<void>((resolve) => {
        first.catch(() => resolve());
        if (!isPlain) runningEnv().after(HEAD_START_MS, resolve);
      });
      const attempts = routes.map((route) =>
        route === preferred ? first : headStart.then(() => (own.aborted ? first : attempt(route, own))),
      );
      return Promise.any(attempts).finally(() => done.abort());
    });
  } catch (cause) {
    throw new TicketObjection(summary(), { isUndecided: true, cause });
  }
}

/** What the application has installed comes before the environment. */
function proxiesFor(url: URL): readonly NamedRoute[] {
  const { env } = process;
  const routes: NamedRoute[] = [];
  const { globalAgent: agent, Agent } = url.protocol === "http:" ? http : https;
  const isCustom = agent.constructor !== Agent || Object.hasOwn(agent, "createConnection");
  const mayBeProxy = isCustom || fieldAt(agent, "options", "proxyEnv") !== undefined;
  if (mayBeProxy && fieldAt(agent, "options", "rejectUnauthorized") !== false)
    routes.push({ name: "with the global agent", get: (signal) => requestJson(url.href, { signal }, { agent }) });
  const dispatcher: object | undefined = Reflect.get(globalThis, DISPATCHER);
  if (dispatcher?.constructor?.name.includes("Proxy") && env["NODE_TLS_REJECT_UNAUTHORIZED"] !== "0")
    routes.push({ name: "with the global dispatcher", get: (signal) => fetchJson(url, signal) });
  const variable = ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"].find((name) => env[name]?.trim());
  // The library only applies `NO_PROXY`, because its result would make `proxy:3128` an HTTPS proxy.
  if (variable === undefined || url.protocol === "http:" || getProxyForUrl(url.href) === "") return routes;
  const get: Get = async (signal) => {
    const socket = await openTunnel(variable, url, signal);
    return requestJson(url.href, { signal }, { socket }).finally(() => socket.destroy());
  };
  return [...routes, { name: "with the proxy", get }];
}

/** Messages never quote the setting, because it may contain a password. */
function openTunnel(variable: string, url: URL, signal: AbortSignal): Promise<Socket> {
  return new Promise<Socket>((resolve, reject) => {
    const setting = process.env[variable]?.trim() ?? "";
    const text = setting.includes("://") ? setting : `http://${setting}`;
    if (!/^https?:/i.test(text) || !URL.canParse(text))
      throw unreachable(url.href, `${variable} is not an http or https URL`);
    const { protocol, origin, username, password } = new URL(text);
    const path = `${url.hostname}:${url.port || 443}`;
    // Unlike `decodeURIComponent`, this accepts a lone `%` and bytes that are not UTF-8.
    const login = `${username}:${password}`.replaceAll(/%([\da-f]{2})/gi, (_, hex) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    const headers = { host: path, ...(login !== ":" && { "proxy-authorization": `Basic ${btoa(login)}` }) };
    // Without `servername`, Node would check the proxy's certificate against the `host` header.
    const { hostname } = new URL(origin);
    const servername = hostname.startsWith("[") || isIP(hostname) !== 0 ? "" : hostname;
    const options = { method: "CONNECT", path, headers, signal, agent: false, servername };
    const request = (protocol === "http:" ? http : https).request(origin, options);
    request.on("socket", (socket) => socket.unref());
    request.on("error", reject);
    request.on("connect", ({ statusCode = 0 }, socket) => {
      if (statusCode >= 200 && statusCode < 300) return resolve(socket.on("error", () => {}));
      socket.destroy();
      reject(unreachable(url.href, `the proxy returned status ${statusCode}`));
    });
    request.end();
  }).catch((cause) => {
    throw TicketObjection.is(cause) ? cause : unreachable(url.href, `${variable}: ${reasonOf(cause, signal)}`);
  });
}

/**
 * `fetch` cannot insist on a verified certificate if its dispatcher does not, so the connection is inspected instead.
 */
async function fetchJson(url: URL, signal: AbortSignal): Promise<HttpAnswer> {
  const verified: boolean[] = [];
  const inspect = (message: unknown): void => {
    const { request, socket } = message as { request: { origin: unknown; method: string }; socket: unknown };
    if (request.method === "GET" && `${request.origin}`.replace(/\/$/, "") === url.origin)
      verified.push(isVerified(socket));
  };
  subscribe(UNDICI_REQUESTS, inspect);
  try {
    const { status, headers, body } = await fetch(url, {
      signal,
      redirect: "manual",
      headers: { "user-agent": "mosaik" },
    });
    if (url.protocol === "https:" && (verified.length === 0 || verified.includes(false)))
      throw unreachable(url.href, "the global dispatcher did not verify its certificate");
    return await readAnswer(url.href, status, Object.fromEntries(headers), body);
  } catch (cause) {
    throw TicketObjection.is(cause) ? cause : unreachable(url.href, reasonOf(cause, signal));
  } finally {
    unsubscribe(UNDICI_REQUESTS, inspect);
  }
}

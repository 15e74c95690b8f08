import type { IncomingMessage, ServerResponse } from "node:http";
import { wrongCall } from "../env/index.ts";
import type { Network } from "../network/index.ts";
import { NetworkHealth } from "./health.ts";
import { mergedMetrics } from "./merged-metrics.ts";

/**
 * Answers requests. It is a listener of `node:http`, a middleware of Express, and an `onRequest` hook or a route of
 * Fastify.
 */
export type HttpHandler = (
  request: IncomingMessage | { readonly raw: IncomingMessage },
  response: ServerResponse | { readonly raw: ServerResponse; hijack(): unknown },
  next?: () => void,
) => void;

interface Answer {
  readonly code: number;
  readonly text: string;
  /** Default: plain text. */
  readonly type?: string;
}

const PLAIN_TEXT = "text/plain; charset=utf-8";
const PROMETHEUS_TEXT = "text/plain; version=0.0.4; charset=utf-8";

/**
 * Makes a handler that answers these paths. All others go to `next`, or get 404 if there is none.
 *
 * - `/livez`: 200, until the network is closed or a group ended by an error. A restart helps then. It does not help a
 *   group without a majority, a full disk or a long start, so these are alive.
 *
 * - `/readyz`: 200 once all groups and streams have been ready, until `close` begins. A group that stops later, or that
 *   is opened later, does not change it, since all nodes would be taken out of service at once.
 *
 * - `/readyz?group=orders`: 200 only while `orders` is online, too. For a service that can do nothing without it.
 *
 * - `/metrics`: the metrics for Prometheus.
 *
 * @param networks - one network, or all networks of this process. Their metrics are one text
 */
export function handler(networks: Network | readonly Network[]): HttpHandler {
  const all: readonly Network[] = Array.isArray(networks) ? networks : [networks];
  if (all.length === 0 || !all.every(isNetwork)) {
    throw wrongCall("networks", "`handler` takes a network, or an array of networks: write `handler(network)`");
  }
  const health = all.map((network) => new NetworkHealth(network));
  return (request, response, next) => {
    const { method, url = "" } = "raw" in request ? request.raw : request;
    const answer = method === "GET" || method === "HEAD" ? answerTo(url, all, health) : undefined;
    if (answer === undefined && next !== undefined) return next();
    if ("hijack" in response) response.hijack();
    send("raw" in response ? response.raw : response, method, answer ?? { code: 404, text: "not found\n" });
  };
}

function isNetwork(value: unknown): value is Network {
  // A promise of a network explains the missing `await` when its `status` is read.
  return typeof value === "object" && value !== null && typeof Reflect.get(value, "status") === "function";
}

function answerTo(url: string, networks: readonly Network[], health: readonly NetworkHealth[]): Answer | undefined {
  const [path, query = ""] = url.split("?", 2);
  if (path === "/livez") return liveness(health);
  if (path === "/readyz") return readiness(health, new URLSearchParams(query).getAll("group"));
  if (path === "/metrics") return { code: 200, text: mergedMetrics(networks), type: PROMETHEUS_TEXT };
  return undefined;
}

function liveness(health: readonly NetworkHealth[]): Answer {
  const ends = health.flatMap((one) => one.ends);
  return ends.length === 0 ? { code: 200, text: "ok\n" } : { code: 503, text: linesOf(ends) };
}

function readiness(health: readonly NetworkHealth[], wanted: readonly string[]): Answer {
  const known = new Set(health.flatMap((one) => one.groupNames));
  const unknown = wanted.filter((group) => !known.has(group)).map((group) => `group ${group} is not open here`);
  const obstacles = [...health.flatMap((one) => one.obstacles(wanted)), ...unknown];
  if (obstacles.length > 0) return { code: 503, text: linesOf(obstacles) };
  return { code: 200, text: linesOf(["ok", ...health.flatMap((one) => one.offline)]) };
}

/** Names of groups are any text, so control characters in them could look like other lines. */
function linesOf(lines: readonly string[]): string {
  return lines.map((line) => `${line.replace(/\p{Cc}/gu, " ")}\n`).join("");
}

function send(response: ServerResponse, method: string | undefined, { code, text, type = PLAIN_TEXT }: Answer): void {
  response.writeHead(code, {
    "content-type": type,
    "content-length": Buffer.byteLength(text),
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
  });
  response.end(method === "HEAD" ? undefined : text);
}

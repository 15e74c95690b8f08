import { Buffer } from "node:buffer";
import { type Agent, request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { fieldAt, type JsonObject, parseJsonObject } from "../validation-helpers.ts";

export interface JsonRequest {
  /** Aborts the request. The caller owns the deadline. */
  readonly signal: AbortSignal;
  /** Makes it a POST. */
  readonly body?: object;
  /** The only authorities to trust, roots or intermediates, as PEM. Default: those of the process. */
  readonly ca?: string;
  readonly bearer?: string;
  /** True if the open socket keeps the process alive. */
  readonly holdsProcess?: boolean;
}

export interface JsonAnswer {
  readonly status: number;
  /** Undefined if the body is not a JSON object. */
  readonly body: JsonObject | undefined;
}

export interface HttpAnswer extends JsonAnswer {
  /** By their lower-case names. */
  readonly headers: Readonly<Record<string, unknown>>;
  readonly bytes: Uint8Array;
}

/** How a request reaches its server. Default: a dedicated, direct connection. */
export interface Route {
  readonly agent?: Agent;
  /** An open tunnel to the server. */
  readonly socket?: Socket;
}

/**
 * Sends one JSON request. Redirects are not followed, so `bearer` only reaches the host of `url`.
 *
 * @throws TicketObjection, undecided
 */
export async function requestJson(url: string, init: JsonRequest, route: Route = {}): Promise<HttpAnswer> {
  try {
    const response = await send(url, init, route);
    // An agent's options override those of the request. Some agents also pass off the proxy's own response as the
    // server's.
    if (route.agent !== undefined && new URL(url).protocol === "https:" && !isVerified(response.socket)) {
      response.destroy();
      throw unreachable(url, `status ${response.statusCode} without a verified certificate`);
    }
    return await readAnswer(url, response.statusCode ?? 0, response.headers, response);
  } catch (cause) {
    throw TicketObjection.is(cause) ? cause : unreachable(url, reasonOf(cause, init.signal), cause);
  }
}

export function isVerified(socket: unknown): boolean {
  return (socket as { readonly authorized?: boolean } | null | undefined)?.authorized === true;
}

export function reasonOf(cause: unknown, signal: AbortSignal): string {
  const code = fieldAt(cause, "code") ?? fieldAt(cause, "cause", "code") ?? "the request failed";
  return signal.aborted ? "timed out" : `${code}`;
}

export function unreachable(url: string, why: string, cause?: unknown): TicketObjection {
  return new TicketObjection(`${new URL(url).origin} cannot be reached (${why})`, { isUndecided: true, cause });
}

/** @throws TicketObjection, undecided, or the error of `body` */
export async function readAnswer(
  url: string,
  status: number,
  headers: HttpAnswer["headers"],
  body: AsyncIterable<Uint8Array> | null,
): Promise<HttpAnswer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > LIMITS.ticketSourceBytesMax) {
      throw new TicketObjection(`the response from ${new URL(url).origin} is too large`, { isUndecided: true });
    }
    chunks.push(chunk);
  }
  const whole = Buffer.concat(chunks);
  return { status, headers, bytes: whole, body: parseJsonObject(new TextDecoder().decode(whole)) };
}

/**
 * Returns the body of a successful response.
 *
 * @throws TicketObjection, undecided
 */
export function bodyOf(url: string, { status, body }: JsonAnswer): JsonObject {
  if (status === 200 && body !== undefined) return body;
  const isRedirect = status >= 300 && status < 400;
  const what =
    status === 200
      ? "a body that is not a JSON object in UTF-8"
      : `status ${status}${isRedirect ? "; redirects are not followed" : ""}`;
  throw new TicketObjection(`${url} returned ${what}`, { isUndecided: true });
}

function send(
  url: string,
  { signal, body, ca, bearer, holdsProcess = false }: JsonRequest,
  route: Route,
): Promise<IncomingMessage> {
  const headers = {
    accept: "application/json, application/jwk-set+json",
    "user-agent": "mosaik",
    connection: "close",
    ...(body !== undefined && { "content-type": "application/json" }),
    ...(bearer !== undefined && { authorization: `Bearer ${bearer}` }),
  };
  const method = body === undefined ? "GET" : "POST";
  // A cluster's CA may be an intermediate, which OpenSSL does not accept as a trust anchor by default.
  const trust = ca === undefined ? {} : { ca, allowPartialTrustChain: true };
  // Set explicitly, so that `NODE_TLS_REJECT_UNAUTHORIZED=0` does not let an attacker supply the keys.
  const options = { method, headers, signal, agent: false, rejectUnauthorized: true, ...trust, ...route };
  return new Promise((resolve, reject) => {
    const request = (new URL(url).protocol === "http:" ? httpRequest : httpsRequest)(url, options, resolve);
    request.on("error", reject);
    if (!holdsProcess) request.on("socket", (socket) => socket.unref());
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

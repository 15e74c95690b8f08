import { Buffer } from "node:buffer";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { fieldAt, type JsonObject, parseJsonObject } from "../values.ts";

export interface JsonRequest {
  /** Aborts the request. The caller owns the deadline. */
  readonly signal: AbortSignal;
  /** Makes it a POST. */
  readonly body?: object;
  /** The only authorities to trust, as PEM. Default: those of the process. */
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

/**
 * Sends one JSON request over a dedicated connection. Redirects are not followed, so `bearer` only reaches the host of `url`.
 *
 * @throws TicketObjection, undecided
 */
export async function requestJson(url: string, init: JsonRequest): Promise<JsonAnswer> {
  const { origin } = new URL(url);
  try {
    const response = await send(url, init);
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > LIMITS.ticketSourceBytesMax) {
        throw new TicketObjection(`the response from ${origin} is too large`, { isUndecided: true });
      }
      chunks.push(chunk);
    }
    return { status: response.statusCode ?? 0, body: parseJsonObject(Buffer.concat(chunks).toString()) };
  } catch (cause) {
    if (TicketObjection.is(cause)) throw cause;
    const why = init.signal.aborted ? "timed out" : (fieldAt(cause, "code") ?? "the request failed");
    throw new TicketObjection(`${origin} cannot be reached (${why})`, { isUndecided: true, cause });
  }
}

/** Returns the body of a successful response. @throws TicketObjection, undecided */
export function bodyOf(url: string, { status, body }: JsonAnswer): JsonObject {
  if (status === 200 && body !== undefined) return body;
  const isRedirect = status >= 300 && status < 400;
  const what =
    status === 200
      ? "a body that is not a JSON object"
      : `status ${status}${isRedirect ? "; redirects are not followed" : ""}`;
  throw new TicketObjection(`${url} returned ${what}`, { isUndecided: true });
}

function send(url: string, { signal, body, ca, bearer, holdsProcess = false }: JsonRequest): Promise<IncomingMessage> {
  const headers = {
    accept: "application/json, application/jwk-set+json",
    "user-agent": "mosaik",
    ...(body !== undefined && { "content-type": "application/json" }),
    ...(bearer !== undefined && { authorization: `Bearer ${bearer}` }),
  };
  const method = body === undefined ? "GET" : "POST";
  // Set explicitly, so that `NODE_TLS_REJECT_UNAUTHORIZED=0` does not let an attacker supply the keys.
  const options = { method, headers, signal, agent: false, rejectUnauthorized: true, ...(ca !== undefined && { ca }) };
  return new Promise((resolve, reject) => {
    const request = (new URL(url).protocol === "http:" ? httpRequest : httpsRequest)(url, options, resolve);
    request.on("error", reject);
    if (!holdsProcess) request.on("socket", (socket) => socket.unref());
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

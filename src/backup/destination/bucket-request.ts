// Signs and sends one request to a bucket, with deadlines and retries.
import { createHash, randomInt } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { type BucketCredentials, CREDENTIALS_PROGRAM } from "./bucket-credentials.ts";
import type { BucketSettings, VariableNames } from "./bucket-settings.ts";
import { textOf } from "./bucket-xml.ts";
import { printable } from "./destination.ts";

export interface BucketLimits {
  readonly attempts: number;
  /** The longest pause before the first retry. It doubles with each further one. */
  readonly retryDelayMs: number;
  readonly idleMs: number;
  /** For one attempt, which transfers at most one part. */
  readonly deadlineMs: number;
  readonly partBytes: number;
}

export const BUCKET_LIMITS: BucketLimits = {
  attempts: 5,
  retryDelayMs: 500,
  idleMs: 30_000,
  deadlineMs: 300_000,
  partBytes: 8 << 20,
};

export interface BucketRequest {
  /** Completes "cannot ... s3://bucket". */
  readonly action: string;
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The error codes of S3 that the caller handles. */
  readonly expectedErrors?: readonly string[];
}

export interface BucketReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly errorCode?: string;
}

const MAX_REPLY_BYTES = 16 << 20;
const TRANSIENT_ERRORS = new Set(["RequestTimeout", "InternalError", "SlowDown", "OperationAborted", "BadDigest"]);

/**
 * Follows no redirect, so that the credentials reach only the configured host.
 *
 * @throws `CliFailure`, or the signal's reason
 */
export async function sendToBucket(
  settings: BucketSettings,
  request: BucketRequest,
  limits: BucketLimits,
  signal: AbortSignal,
): Promise<BucketReply> {
  for (let attempt = 1; ; attempt++) {
    signal.throwIfAborted();
    const credentials = await settings.credentials.get(signal);
    const failure = (exitCode: number, code: string, cause: string): CliFailure =>
      new CliFailure(exitCode, code, `cannot ${request.action} ${settings.label}: ${redact(cause, credentials)}`);
    const reply = await exchange(settings, credentials, request, limits, signal).catch(describeError);
    signal.throwIfAborted();
    if (typeof reply !== "string") {
      const { status, errorCode } = reply;
      if (errorCode === undefined || request.expectedErrors?.includes(errorCode)) return reply;
      const isTransient = status >= 500 || status === 408 || status === 429 || TRANSIENT_ERRORS.has(errorCode);
      const code = errorCode === "NoSuchBucket" ? "no-destination" : "destination-failed";
      if (!isTransient) {
        settings.credentials.invalidate?.();
        throw failure(EXIT.no, code, describe(reply, settings.names));
      }
    }
    if (attempt >= limits.attempts) {
      const cause = typeof reply === "string" ? reply : describe(reply, settings.names);
      throw failure(EXIT.unreachable, "destination-failed", `${cause} (${attempt} attempts)`);
    }
    const delayMs = limits.retryDelayMs * 2 ** (attempt - 1);
    await sleep(randomInt(delayMs >> 1, delayMs + 1), undefined, { signal }).catch(() => undefined);
  }
}

async function exchange(
  settings: BucketSettings,
  credentials: BucketCredentials,
  request: BucketRequest,
  limits: BucketLimits,
  signal: AbortSignal,
): Promise<BucketReply> {
  const { method } = request;
  const url = urlOf(settings, request);
  const headers = await signHeaders(url, settings.region, credentials, request);
  const http = await (url.startsWith("https:") ? import("node:https") : import("node:http"));
  const outgoing = http.request(url, { method, headers, signal, timeout: limits.idleMs });
  let timeout: Error | undefined;
  const giveUp = (message: string): void => {
    timeout = new Error(message);
    outgoing.destroy(timeout);
  };
  outgoing.on("timeout", () => giveUp(`the store was unresponsive for ${limits.idleMs / 1000} seconds`));
  const timer = setTimeout(giveUp, limits.deadlineMs, `a request took more than ${limits.deadlineMs / 1000} seconds`);
  try {
    const incoming = await new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.on("response", resolve).on("error", reject).end(request.body);
    });
    return await readReply(incoming, method);
  } catch (error) {
    throw timeout ?? error;
  } finally {
    clearTimeout(timer);
    // A store may reject an upload without reading it.
    if (!outgoing.writableFinished) outgoing.destroy();
  }
}

function urlOf({ url }: BucketSettings, { key, query = {} }: BucketRequest): string {
  const encode = (text: string): string =>
    encodeURIComponent(text).replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`);
  const path = [url, ...(key?.split("/").map(encode) ?? [])].join("/");
  const search = Object.entries(query).map(([name, value]) => `${name}=${encode(value)}`);
  return search.length === 0 ? path : `${path}?${search.join("&")}`;
}

async function signHeaders(
  url: string,
  region: string,
  credentials: BucketCredentials,
  { method, headers: extra, body }: BucketRequest,
): Promise<Record<string, string>> {
  const { AwsV4Signer } = await import("aws4fetch");
  const headers: Record<string, string> = { ...extra };
  headers["x-amz-content-sha256"] = createHash("sha256")
    .update(body ?? "")
    .digest("hex");
  // A bucket with Object Lock requires this checksum, and some stores verify no other.
  if (body !== undefined) headers["content-md5"] = createHash("md5").update(body).digest("base64");
  const signed = await new AwsV4Signer({ ...credentials, service: "s3", region, url, method, headers }).sign();
  signed.headers.forEach((value: string, name: string) => {
    headers[name] = value;
  });
  return headers;
}

async function readReply(incoming: IncomingMessage, method: string): Promise<BucketReply> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of incoming as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > MAX_REPLY_BYTES) throw new Error(`a reply is larger than ${MAX_REPLY_BYTES >> 20} MiB`);
    chunks.push(chunk);
  }
  const reply = { status: incoming.statusCode ?? 0, headers: incoming.headers, body: Buffer.concat(chunks) };
  // S3 sends the status 200 before it joins the parts of an upload, and reports a failure in the body.
  const hasFailed = reply.status >= 300 || (method === "POST" && reply.body.includes("</Error>"));
  return hasFailed ? { ...reply, errorCode: textOf(reply.body.toString(), "Code") ?? "" } : reply;
}

function describeError({ message, code = "" }: NodeJS.ErrnoException): string {
  const isUntrusted = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/.test(code);
  return isUntrusted ? `${message}: for a private certificate authority, set NODE_EXTRA_CA_CERTS` : message || code;
}

function findFix(errorCode: string, { keyId, secret, token, region, endpoint }: VariableNames): string | undefined {
  return new Map([
    ["NoSuchBucket", `create the bucket, or check its name and ${endpoint}`],
    ["InvalidAccessKeyId", `check ${keyId} and ${endpoint}`],
    ["SignatureDoesNotMatch", `check ${secret}`],
    ["ExpiredToken", token === CREDENTIALS_PROGRAM ? `check ${token}` : `restart the command with a new ${token}`],
    ["AccessDenied", "allow the key to list the bucket, and to get, put and delete its objects"],
    ["RequestTimeTooSkewed", "correct this host's clock"],
    ["PermanentRedirect", `set ${region} to the bucket's region`],
    ["AuthorizationHeaderMalformed", `set ${region} to the bucket's region`],
  ]).get(errorCode);
}

function describe({ status, errorCode = "", body }: BucketReply, names: VariableNames): string {
  if (errorCode === "") return `the store replied with HTTP ${status}`;
  const detail = findFix(errorCode, names) ?? textOf(body.toString(), "Message");
  return `the store replied with ${errorCode} (HTTP ${status})${detail ? `: ${detail}` : ""}`;
}

/** A store's error message may quote the request. */
function redact(text: string, credentials: BucketCredentials): string {
  const secrets = [credentials.secretAccessKey, credentials.sessionToken].flatMap((secret) =>
    secret === undefined ? [] : [secret, encodeURIComponent(secret)],
  );
  const hidden = secrets.reduce((rest, secret) => rest.replaceAll(secret, "***"), text);
  return printable(hidden.replace(/(Credential|Signature)=[^\s,]+/g, "$1=***"));
}

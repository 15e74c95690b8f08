import { isUtf8 } from "node:buffer";
import { callHashOf, isCall, type RemoteCall, SESSION, withoutNulls } from "../collections/remote/index.ts";
import { badOption, checkFields, checkInteger, kindOf, LIMITS, MosaikError, wrongCall } from "../env/index.ts";
import { hasInexactNumber, untagged } from "../typed-json/index.ts";
import { HashFloodGuard, SMALL_TABLE_KEYS_MAX } from "../wire/index.ts";

// Decodes the body of a request. Every function here throws `bad-option`, and never quotes a value.

export interface RemoteRequest {
  readonly calls: readonly RemoteCall[];
  readonly callHashes: readonly number[];
  readonly watch: { readonly collection: string; readonly options: unknown } | undefined;
  readonly session: string | undefined;
  readonly seq: number | undefined;
  /** The number of a request with `execute`. */
  readonly executeSeq: number | undefined;
  readonly timeoutMs: number;
  readonly isWeak: boolean;
  readonly atLeast: number;
  readonly sentAt: number | undefined;
  readonly history: string | undefined;
}

const FIELDS = ["calls", "watch", "session", "seq", "timeoutMs", "consistency", "atLeast", "sentAt", "history"];
const UTF8 = new TextDecoder();
const SESSION_LENGTH_MIN = 16;
/** Clients send the number of an `execute` as part of `session`. */
const EXECUTE_SESSION = /^(execute:.+):(\d+)$/;
/** Tags add levels to the deepest value that can be stored, and so does the request around it. */
const DEPTH_MAX = 4 * LIMITS.valueDepthMax;
const CODE = { quote: 0x22, comma: 0x2c, backslash: 0x5c, open: 0x7b, close: 0x7d } as const;

/**
 * Estimates the memory that parsing adds, because `[{},{},…]` takes twenty times its length. It also limits the depth.
 */
export function parsedBytesOf(raw: Buffer): number {
  const body = raw.toString("latin1");
  let [bytes, depth] = [0, 0];
  for (let at = 0; at < body.length; at++) {
    const code = body.charCodeAt(at);
    if (code === CODE.quote) {
      at = closingQuoteOf(body, at);
    } else if (code === CODE.comma) bytes += 16;
    // Square brackets differ from braces in this bit.
    else if ((code | 0x20) === CODE.close) depth--;
    else if ((code | 0x20) === CODE.open) {
      bytes += 64;
      if (++depth > DEPTH_MAX) throw wrongCall("body", "the body is nested too deeply");
    }
  }
  return bytes;
}

function closingQuoteOf(text: string, opening: number): number {
  for (let at = text.indexOf('"', opening + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let escapes = 0;
    while (text.charCodeAt(at - escapes - 1) === CODE.backslash) escapes++;
    if (escapes % 2 === 0) return at;
  }
  return text.length;
}

export function parseRequest(body: Buffer): RemoteRequest {
  const json = parseJson(body);
  checkFields(json, "body", FIELDS);
  const fields = withoutNulls(json);
  const { calls, watch, session, seq, sentAt, history } = fields;
  const { timeoutMs = 10_000, consistency = "strong", atLeast = 0 } = fields;
  if ((calls === undefined) === (watch === undefined))
    throw wrongCall("calls", "a request needs either `calls` or `watch`");
  if (consistency !== "strong" && consistency !== "weak") throw badOption("consistency", 'must be "strong" or "weak"');
  if (history !== undefined && typeof history !== "string")
    throw badOption("history", `must be the \`history\` of a reply, got ${kindOf(history)}`);
  if (seq !== undefined && (session === undefined || calls === undefined))
    throw badOption("seq", "needs `session` and `calls`");
  const name = session === undefined ? undefined : sessionNameOf(session);
  const execute = name === undefined || seq !== undefined ? null : EXECUTE_SESSION.exec(name);
  const sent = calls === undefined ? [] : callsOf(calls);
  return {
    callHashes: seq === undefined ? [] : sent.map(callHashOf),
    calls: sent.map(untaggedCall),
    watch: watch === undefined ? undefined : watchOf(watch),
    session: execute?.[1] ?? name,
    seq: seq === undefined ? undefined : checkInteger("seq", seq, 1, LIMITS.remoteNumberMax),
    executeSeq: execute === null ? undefined : checkInteger("session", Number(execute[2]), 1, LIMITS.remoteNumberMax),
    timeoutMs: checkInteger("timeoutMs", roundedUp(timeoutMs), 1, LIMITS.remoteTimeoutMsMax),
    isWeak: consistency === "weak",
    atLeast: checkInteger("atLeast", atLeast, 0),
    sentAt: sentAt === undefined ? undefined : checkInteger("sentAt", roundedUp(sentAt), 0),
    history,
  };
}

function parseJson(body: Buffer): unknown {
  if (!isUtf8(body)) throw wrongCall("body", "the body must be JSON in UTF-8, without compression");
  const text = UTF8.decode(body);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    const [where = ""] = / at position \d+/.exec(String(error)) ?? [];
    throw wrongCall("body", `the body is ${text === "" ? "empty, but must be JSON" : `not valid JSON${where}`}`);
  }
  if (!hasInexactNumber(text)) return value;
  throw wrongCall("body", 'the body has a number that JavaScript would round: send a string, or {"$bigint": "DIGITS"}');
}

function callsOf(calls: unknown): readonly RemoteCall[] {
  if (!Array.isArray(calls)) throw badOption("calls", `must be an array, got ${kindOf(calls)}`);
  const max = SESSION.callsPerRequest;
  if (calls.length > max) throw badOption("calls", `may have at most ${max} calls, got ${calls.length}`);
  const index = calls.findIndex((call) => !isCall(call));
  if (index >= 0) throw badOption(`calls[${index}]`, "must have the form `[collection, method, ...arguments]`");
  return calls;
}

function untaggedCall(call: RemoteCall, index: number): RemoteCall {
  try {
    return call.some(isObject) ? (untagged(call, checkKeys) as RemoteCall) : call;
  } catch (error) {
    if (!MosaikError.is(error, "bad-option")) throw error;
    const cause = error.message.replace(" (bad-option)", "");
    const fix = cause.includes("tag") ? "; put an object whose only field starts with `$` into `$object`" : "";
    throw badOption(`calls[${index}]`, `is invalid: ${cause}${fix}`);
  }
}

function isObject(value: unknown): boolean {
  return typeof value === "object";
}

function watchOf(watch: unknown): RemoteRequest["watch"] {
  if (!Array.isArray(watch) || typeof watch[0] !== "string" || watch.length > 2)
    throw badOption("watch", "must have the form `[collection, options]`");
  const options = untagged(watch[1], checkKeys) ?? {};
  const isPlain = Object.getPrototypeOf(options) === Object.prototype;
  return { collection: watch[0], options: isPlain ? withoutNulls(options) : options };
}

function checkKeys(keys: readonly unknown[]): void {
  if (keys.length <= SMALL_TABLE_KEYS_MAX) return;
  const guard = new HashFloodGuard(keys.length, true);
  if (!keys.every((key) => guard.add(key)))
    throw wrongCall("body", "the numeric keys of a `$map` or `$set` collide too often: use strings");
}

function sessionNameOf(session: unknown): string {
  const max = LIMITS.remoteNameLengthMax;
  if (typeof session === "string" && session.length >= SESSION_LENGTH_MIN && session.length <= max) return session;
  throw badOption("session", `must be a random string of ${SESSION_LENGTH_MIN} to ${max} characters, such as a UUID`);
}

function roundedUp(ms: unknown): unknown {
  return typeof ms === "number" ? Math.ceil(ms) : ms;
}

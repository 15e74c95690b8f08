import { types } from "node:util";
import { groupOfJob } from "../collections/index.ts";
import type { RemoteAnswer } from "../collections/remote/index.ts";
import { isError, LIMITS, MosaikError, mosaikError, wrongCall } from "../env/index.ts";
import { tagged } from "../typed-json/index.ts";
import { gatewayFull, type OpenRequest } from "./open-request.ts";
import type { RemoteRequest } from "./request.ts";

/** An error can quote the name of an option, which the client chooses. */
const MESSAGE_LENGTH_MAX = 1_000;
const ISSUES_MAX = 8;

/** The answers of one request. Each is encoded as soon as it is known, so that the limits count what is really held. */
export class ReplyBuilder {
  /** The errors among the answers, by index. Undefined if there are none. */
  errors: Map<number, unknown> | undefined;
  readonly #open: OpenRequest;
  readonly #answers: (string | undefined)[];
  readonly #isNumbered: boolean;
  #bytes = 0;
  /** Why no further read fits. */
  #full: MosaikError | undefined;

  constructor(open: OpenRequest, { calls, seq }: RemoteRequest) {
    this.#isNumbered = seq !== undefined;
    this.#open = open;
    this.#answers = new Array(calls.length).fill(undefined);
  }

  /**
   * Sets an answer of a call that may have had an effect. Only a numbered request can ask for it again, so no other is
   * ever left out.
   *
   * @returns its length
   */
  set(index: number, answer: RemoteAnswer): number {
    if ("error" in answer) (this.errors ??= new Map()).set(index, answer.error);
    let text = answerText(answer);
    if (!this.#open.tryHold(text.length)) {
      if (this.#isNumbered && text.length > MESSAGE_LENGTH_MAX) text = answerText({ error: noRoomForAnswer() });
      this.#open.hold(text.length);
    }
    this.#answers[index] = text;
    this.#bytes += text.length;
    return text.length;
  }

  /** True if the reply is not full after this many more bytes. */
  hasRoomAfter(bytes: number): boolean {
    return this.#bytes + bytes < LIMITS.remoteReplyBytesMax;
  }

  /**
   * @param result - from `encodeRead`
   * @param idempotencyKeys - those of the jobs in the result, also encoded. They are sent next to it
   */
  setRead(index: number, position: number, result: string, idempotencyKeys: readonly string[]): void {
    const keys = idempotencyKeys.length === 0 ? "" : `,"idempotencyKeys":[${idempotencyKeys.join(",")}]`;
    this.#answers[index] = `{"position":${position},"result":${result}${keys}}`;
  }

  /** Gives the error to all calls before `end` that have no answer. */
  failRest(error: unknown, end = this.#answers.length): void {
    for (let index = 0; index < end; index++) if (this.#answers[index] === undefined) this.set(index, { error });
  }

  /** @throws `too-large` or `overloaded` once a read did not fit */
  checkRoom(): void {
    if (!this.hasRoomAfter(0)) this.#full ??= replyTooLarge();
    if (this.#full !== undefined) throw this.#full;
  }

  /**
   * Encodes a result, or an item of a page.
   *
   * @throws as `checkRoom`
   */
  encodeRead(value: unknown): string {
    const text = jsonOf(value);
    const bytes = Buffer.byteLength(text);
    // Escapes can make a single value exceed the limit, and it must still be readable.
    if (this.#bytes > 0 && this.#bytes + bytes > LIMITS.remoteReplyBytesMax) this.#full = replyTooLarge();
    else if (!this.#open.tryHold(bytes)) this.#full = gatewayFull();
    this.checkRoom();
    this.#bytes += bytes;
    return text;
  }

  /** @param nowMs - the wall clock. Proxies replace the `Date` header with their own */
  text(history: string, nowMs: number): string {
    return `{"history":"${history}","nowMs":${Math.floor(nowMs)},"answers":[${this.#answers.join(",")}]}\n`;
  }
}

function noRoomForAnswer(): MosaikError {
  return mosaikError(
    "outcome-unknown",
    "this gateway has no memory for the answer: send the request again with the same `session` and `seq`, so that it applies only once",
    {
      outcome: "unknown",
    },
  );
}

function replyTooLarge(): MosaikError {
  const bytesMax = LIMITS.remoteReplyBytesMax;
  const text = `the results of one request may have at most ${bytesMax} bytes: send fewer reads, or read in pages with \`scan\` or a lower \`limit\``;
  return mosaikError("too-large", text, { outcome: "not-applied", details: { bytesMax } });
}

export function jsonOf(value: unknown): string {
  if (value === true) return "true";
  try {
    return JSON.stringify(tagged(value));
  } catch {
    return JSON.stringify(tagged(withoutClasses(value)));
  }
}

/**
 * A custom codec may return class instances. As in `JSON.stringify`, each becomes the result of its `toJSON`, or its
 * fields.
 */
function withoutClasses(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return Array.from(value, withoutClasses);
  if (types.isMap(value)) return new Map(withoutClasses([...value]) as [unknown, unknown][]);
  if (types.isSet(value)) return new Set(Array.from(value, withoutClasses));
  if (types.isDate(value) || types.isArrayBuffer(value) || ArrayBuffer.isView(value)) return value;
  if ("toJSON" in value && typeof value.toJSON === "function") return withoutClasses(value.toJSON());
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withoutClasses(field)]));
}

/** The body of a request that failed as a whole. */
export function failureText({ code, message }: MosaikError): string {
  return `${JSON.stringify({ error: { code, message: shortened(message) } })}\n`;
}

function answerText(answer: RemoteAnswer): string {
  const { position } = answer;
  if ("error" in answer) return JSON.stringify({ position, error: describe(answer.error) });
  try {
    const accepted = answer.accepted === undefined ? "" : `,"accepted":${jsonOf(answer.accepted)}`;
    const group = groupOfJob(answer.result);
    const ofJob = typeof group === "string" ? `,"group":${JSON.stringify(group)}` : "";
    return `{"position":${position},"result":${jsonOf(answer.result)}${accepted}${ofJob}}`;
  } catch {
    const init = { outcome: "applied", details: { position: answer.position } } as const;
    return answerText({
      ...answer,
      error: mosaikError("result-unavailable", "the call's result is not plain data", init),
    });
  }
}

function describe(thrown: unknown): object {
  const error = forClient(thrown);
  const { code, outcome, message } = error;
  return { code, outcome, message: shortened(message), details: taggedDetailsOf(error) };
}

/** A rejection whose `data` is not plain data keeps its reason. */
function taggedDetailsOf(error: MosaikError): unknown {
  for (const dropped of [{}, { data: undefined }]) {
    try {
      return tagged({ ...detailsOf(error), ...dropped });
    } catch {
      // The application's values need not be plain data.
    }
  }
  return {};
}

/** A client needs to know only two codes to decide whether another gateway may do better. */
export function forClient(error: unknown): MosaikError {
  // The views, schemas and codecs throw plain errors for values of the wrong type.
  if (!MosaikError.is(error))
    return wrongCall(
      "input",
      `the call's input or stored value is invalid: ${isError(error) ? error.message : "no reason was given"}`,
    );
  if (!MosaikError.is(error, "closed", "not-ready", "machine-failed", "storage-failed")) return error;
  // Workers look for `machine-failed` in this text, and postpone their jobs.
  const text = `this gateway's member cannot serve calls, because of \`${error.code}\`: use another gateway`;
  if (error.outcome === "unknown") return mosaikError("outcome-unknown", text, { outcome: "unknown" });
  return mosaikError("group-offline", text, { outcome: "not-applied", details: { state: "closed" } });
}

function detailsOf(error: MosaikError): object {
  if (MosaikError.is(error, "bad-option")) return { option: shortened(error.details.option) };
  if (MosaikError.is(error, "command-rejected", "query-rejected"))
    return { reason: error.details.reason, data: error.details.data };
  // A path or a receipt means something only on this host.
  if (MosaikError.is(error, "storage-full", "outcome-unknown")) return {};
  if (!MosaikError.is(error, "schema-rejected")) return { ...error.details };
  const issues = error.details.issues.slice(0, ISSUES_MAX).map(({ message, path = [] }) => ({
    message: shortened(message),
    path: Array.from(path, (part) => (typeof part === "object" ? part.key : part)),
  }));
  return { issues };
}

function shortened(text: string): string {
  const half = MESSAGE_LENGTH_MAX / 2;
  return text.length <= MESSAGE_LENGTH_MAX ? text : `${text.slice(0, half)}...${text.slice(-half)}`;
}

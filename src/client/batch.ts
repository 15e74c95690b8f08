// Whatever lies between a client and a gateway may resend a request, so an answer describes only one copy unless it is
// a proof for all.
import { type ClockReading, readClocks } from "../collections/index.ts";
import type { Options } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { type CallAnswer, type Failure, REPLY_BYTES_MAX, withField } from "./protocol.ts";
import type { GatewayReply } from "./replies.ts";
import type { CallKind } from "./sender.ts";
import type { ClientSession } from "./session.ts";
import { msSince } from "./waits.ts";

/** The group remembers a numbered request for twice as long. */
export const RESEND_MS_MAX = 60_000;
/** Clocks that differ by less count as equal. */
const SKEW_MS_MIN = 5_000;
/** Errors that depend only on the bytes of a call, if the gateways are configured alike. */
const INVALID_CALL_CODES = ["bad-option", "not-allowed", "not-encodable", "schema-rejected", "too-large"];
/** Errors that every copy of a keyed call would get, because its key is not kept for it. */
const KEYED_REFUSAL_CODES = ["key-reused", "command-failed", "command-unsupported", "group-full"];
/** Errors that a later attempt may not get. */
const OUTAGE_CODES = ["group-offline", "outcome-unknown"];

export interface BatchedCall {
  readonly text: string;
  readonly isSettled: boolean;
  /** Like `Batch.arrivals`, for a keyed call, whose attempts are in different batches. */
  keyedArrivals: number;
}

/** The calls of one request, and what its attempts have proven about them. */
export class Batch<Call extends BatchedCall> {
  readonly calls: readonly Call[];
  readonly fields: Options<{ session: string; history: string; seq: number }> & { sentAt?: number };
  /** When the request was first sent. */
  readonly sent: ClockReading;
  /** The attempts that may have had an effect, including the open ones. */
  arrivals = 0;
  /** Further replies are ignored. */
  isOver = false;
  /** The first attempt sets it for all, because a gateway must not reject a copy of a request that it has accepted. */
  needs: string | undefined;
  readonly #connection: ClientConnection;
  readonly #kind: CallKind;
  readonly #numbers: ClientSession | undefined;
  /**
   * The latest `sentAt` that a resend may claim: the time of the first attempt on the gateway clock that is furthest
   * ahead. If this host was suspended, its clocks may have stopped, and the request looks younger than it is. The group
   * may have forgotten the first attempt by then, so a later `sentAt` could make it apply the request twice.
   */
  #sentAtMax: number;

  /** @param numbers - the session that numbers the request, if its calls have effects */
  constructor(
    connection: ClientConnection,
    kind: CallKind,
    numbers: ClientSession | undefined,
    calls: readonly Call[],
    timeoutMs: number,
  ) {
    const { env, gateways } = connection;
    this.#connection = connection;
    this.#kind = kind;
    this.#numbers = numbers;
    this.calls = calls;
    this.sent = readClocks(env);
    this.#sentAtMax = Math.floor(this.sent.wallMs + gateways.skewMsMax);
    this.fields = { ...connection.fields(kind), ...numbers?.next(gateways.timeAgo(0)), timeoutMs } as object;
  }

  /** Whether a reply could still settle a call. */
  get isOpen(): boolean {
    return !this.isOver && this.calls.some(({ isSettled }) => !isSettled);
  }

  get ageMs(): number {
    return msSince(this.#connection.env, this.sent);
  }

  /** Counts an attempt, and returns its body. */
  start(failures: number): string {
    const { fields } = this;
    const sentAt = Math.min(this.#connection.gateways.timeAgo(this.ageMs), this.#sentAtMax);
    const isSkewed = Math.abs(sentAt - (fields.sentAt as number)) > SKEW_MS_MIN;
    // Every third attempt keeps its time. Behind one URL, two clocks may alternate, so that each correction would reach
    // the wrong one.
    const keepsTime = failures % 3 === 2;
    if (this.#numbers && isSkewed && !keepsTime) fields.sentAt = sentAt;
    const { session, seq } = fields;
    const number = this.#kind === "execute" ? { session: `execute:${session}:${seq}`, seq: undefined } : {};
    this.arrivals++;
    if (this.#kind === "keyed") for (const call of this.calls) call.keyedArrivals++;
    const calls = this.calls.map(({ text }) => text).join(",");
    return withField(JSON.stringify({ ...fields, ...number }), "calls", `[${calls}]`);
  }

  end(): void {
    if (this.arrivals && !this.isOver) this.#numbers?.keep();
    this.isOver = true;
  }

  /** Leaves the calls to later requests, because no copy of this one can apply. */
  discard(): void {
    this.arrivals = 0;
    this.end();
  }

  /**
   * Settles the calls that the reply decides.
   *
   * @returns why the others have to be sent again
   */
  receive(reply: GatewayReply, settle: (call: Call, answer: CallAnswer) => void): Failure | undefined {
    if (this.isOver) return undefined;
    const { session } = this.#connection;
    const kind = this.#kind;
    const numbers = this.#numbers;
    // No other attempt may have arrived.
    const isOnly = this.arrivals === 1;
    const answers: readonly CallAnswer[] = reply.answers ?? this.calls.map(() => reply);
    const provesNoEffect = (answer: CallAnswer): boolean =>
      reply.provesNoEffect ?? INVALID_CALL_CODES.includes(attemptCodeOf(answer));
    const hasFinal = answers.some(isFinal);
    if (reply.answers) session.adopt(this.fields.history, reply.history);
    if (answers.every(provesNoEffect)) this.arrivals--;

    const expiry = answers.find((answer) => attemptCodeOf(answer) === "session-expired")?.error;
    const isNotApplied = !hasFinal && expiry?.outcome === "not-applied";
    if (expiry && this.#recoverFromExpiry(reply, { isOnly, isNotApplied })) return expiry;

    const mayRetry = (answer: CallAnswer): boolean => {
      const code = attemptCodeOf(answer);
      const hasEffects = numbers !== undefined || kind === "keyed";
      return reply.mayRetry || OUTAGE_CODES.includes(code) || (code === "overloaded" && hasEffects);
    };
    const failure = answers.find(mayRetry)?.error;
    let isSplit = false;
    for (const [index, answer] of answers.entries()) {
      const { error, position } = answer;
      const call = this.calls[index] as Call;
      if (kind !== "execute" && kind !== "keyed" && kind !== "query") session.observe(reply.history, position);
      // The results before this one have filled the reply. A different copy may have had room.
      if (index > 0 && !numbers && isReplyFull(answer)) continue;
      // The group has recorded that these did not run. They can move to the next request without changing the order.
      if (index > 0 && kind === "write" && answers.slice(index).every(isReplyFull)) {
        isSplit = true;
        break;
      }
      if (kind === "keyed" && (provesNoEffect(answer) || KEYED_REFUSAL_CODES.includes(attemptCodeOf(answer))))
        call.keyedArrivals--;
      // Only the first copy of a command gets its result, so one that may have run is not resent.
      const isLost = kind === "execute" && error?.outcome !== "not-applied";
      // Writes are resent together, so any of them may still apply.
      const isResent = kind === "write" ? failure !== undefined : mayRetry(answer) && !isLost;
      if (!isFinal(answer) && isResent) continue;
      const isCertain = isFinal(answer) || error?.outcome === "applied" || (isOnly && provesNoEffect(answer));
      const isUnknown = kind === "keyed" ? call.keyedArrivals > 0 && !isFinal(answer) : numbers && !isCertain;
      settle(call, isUnknown ? { error: withUnknownOutcome(error as Failure) } : answer);
    }
    if (this.arrivals) {
      if (hasFinal && !failure) numbers?.confirm(this.sent.wallMs);
      else numbers?.keep();
    }
    if (kind === "renew" && hasFinal) session.reviewClaims();
    this.isOver = !failure;
    if (isSplit && !failure) this.discard();
    return failure;
  }

  /** Handles `session-expired`, and returns whether the calls may be sent again. */
  #recoverFromExpiry(
    { history, nowMs }: GatewayReply,
    { isOnly, isNotApplied }: Readonly<{ isOnly: boolean; isNotApplied: boolean }>,
  ): boolean {
    const { fields, ageMs } = this;
    const numbers = this.#numbers;
    const isSameHistory = (fields.history ?? history) === history;
    const sentAt = Math.floor((nowMs as number) - ageMs);
    if (fields.seq === 1 && isSameHistory) {
      // Only `sentAt` was rejected. A copy may pass later, or at another gateway, so the request keeps its number.
      if (isOnly) this.#sentAtMax = Math.max(this.#sentAtMax, sentAt);
      numbers?.keep();
      return true;
    }
    if (fields.session) (numbers ?? this.#connection.session).end(fields.session);
    // If both clocks agree that the request is recent, the group would still know of any copy that it has applied.
    const isRecent = ageMs < RESEND_MS_MAX && (isOnly || (isSameHistory && sentAt < this.#sentAtMax + SKEW_MS_MIN));
    if (numbers && !(isNotApplied && isRecent)) return false;
    this.discard();
    return true;
  }
}

function isFinal({ position, error }: CallAnswer): boolean {
  return !error || position !== undefined;
}

function isReplyFull({ error }: CallAnswer): boolean {
  return error?.code === "too-large" && Object(error.details).bytesMax === REPLY_BYTES_MAX;
}

/** The code of an error that is not final. */
function attemptCodeOf(answer: CallAnswer): string {
  return isFinal(answer) ? "" : (answer.error as Failure).code;
}

/** Marks the outcome as unknown. Replaces `group-offline`, which applications take to mean that nothing was applied. */
export function withUnknownOutcome(failure: Failure): Failure {
  if (failure.code !== "group-offline") return { ...failure, outcome: "unknown" };
  const message = `the call was sent, but not confirmed: ${failure.message}`;
  return { code: "outcome-unknown", message, outcome: "unknown", cause: failure.cause };
}

import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { type Clock, kindOf, type Logger } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { cutText } from "../../wire/index.ts";
import type { PeerEntry, Ticket } from "../catalog/index.ts";
import {
  type Activities,
  type AdmissionRule,
  asList,
  fits,
  makePeer,
  type Peer,
  TicketObjection,
  type TicketValidator,
} from "../options/index.ts";

/** Everything that a rule inspects. A peer's entry satisfies this type. */
export type Credentials = Pick<PeerEntry, "id" | "addresses" | "tags" | "attributes" | "tickets"> & Activities;

/**
 * A rule's verdict on a peer. A `reason` is one line without secrets, meant for this node's operators, and is never
 * sent to an unauthenticated peer.
 */
export type PeerVerdict =
  /**
   * `untilMs` is when the tickets expire, by the wall clock, or `Infinity`. `tickets` has the accepted ones, and `by`
   * the validators' descriptions of them.
   */
  | {
      readonly type: "admitted";
      readonly untilMs: number;
      readonly by: readonly string[];
      readonly tickets?: readonly Ticket[];
    }
  /** A validator has not answered yet, or cannot decide now. */
  | { readonly type: "undecided"; readonly reason: string }
  | { readonly type: "refused"; readonly reason: string };

export interface EvaluationContext {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The standing of a peer under a rule that asks for no ticket. */
export const ADMITTED: PeerVerdict = Object.freeze({ type: "admitted", untilMs: Number.POSITIVE_INFINITY, by: [] });
/**
 * How long the validators may take. After that, a network or group treats the peer as undecided, and a stream rejects
 * it.
 */
export const QUESTION_MS_MAX = 10_000;
/** A validator that cannot decide is asked again after this time. */
export const UNDECIDED_AGAIN_MS = 1_000;
/** A rejected ticket may not have been valid yet, so it is checked again after this time. */
export const REFUSED_AGAIN_MS = 30_000;
const TEXT_BYTES_MAX = 240;
const WARN_EVERY_MS = 3_600_000;
/** When each validator's warning was last logged, by the wall clock. */
const warnedMs = new WeakMap<TicketValidator, number>();
const withWrongResult = new WeakSet<TicketValidator>();

/** The credentials of a peer that presents only its tickets. */
export function bareCredentials(id: PeerId, tickets: readonly Ticket[]): Credentials {
  return { id, tickets, addresses: [], tags: [], attributes: {} };
}

/** Checks a peer against a rule once. Returns synchronously if all validators do. Never throws or rejects. */
export function evaluate(
  rule: AdmissionRule,
  shown: Credentials,
  context: EvaluationContext,
): PeerVerdict | Promise<PeerVerdict> {
  const peer = makePeer(shown, undefined);
  const mismatch = mismatchOf(rule, peer, context.logger);
  if (mismatch !== undefined) return refused(mismatch);
  const answers = asList(rule.ticket).map((validator) => {
    const ofOne = ticketsFor(validator, shown.tickets).map((ticket) => ask(validator, ticket, peer, context, describe));
    return combine(ofOne, bestOf, "admitted");
  });
  return combine(answers, allOf, "refused");
}

/**
 * Validates only the tickets, for callers that apply the rest of their rule themselves. Unlike `evaluate`, it waits for
 * every answer, so the longest-lived ticket counts even if its answer comes last, and no call is still running
 * afterwards. It leaves `by` empty. Never rejects.
 */
export async function evaluateTickets(
  validators: readonly TicketValidator[],
  { peer, tickets }: { readonly peer: Peer; readonly tickets: readonly Ticket[] },
  context: EvaluationContext,
): Promise<PeerVerdict> {
  const answers = await Promise.all(
    validators.map((validator) =>
      Promise.all(ticketsFor(validator, tickets).map((ticket) => ask(validator, ticket, peer, context))),
    ),
  );
  // A ticket may have expired while a slower answer was pending.
  return allOf(answers.map((ofOne) => bestOf(ofOne.map((answer) => unlessExpired(answer, context.clock)))));
}

/** Why the tags or `where` of a rule keep a peer out. Undefined if they do not. */
function mismatchOf({ tags, where }: AdmissionRule, peer: Peer, logger: Logger): string | undefined {
  const missing = asList(tags).find((tag) => !peer.tags.has(tag));
  if (missing !== undefined) return `it lacks the tag \`${missing}\``;
  try {
    return fits(peer, { where }) ? undefined : "`where` rejects it";
  } catch (cause) {
    logger.debug({ peer: UniqueId.short(peer.id), cause }, "`where` of a rule threw");
    return "`where` threw for it";
  }
}

/** Whether a rule cannot tell the two apart, unless its `where` tests their activities. */
export function areSameCredentials(a: Credentials, b: Credentials): boolean {
  return (
    areSameTickets(a.tickets, b.tickets) &&
    isDeepStrictEqual([a.addresses, a.tags, a.attributes], [b.addresses, b.tags, b.attributes])
  );
}

export function areSameTickets(a: readonly Ticket[], b: readonly Ticket[]): boolean {
  return (
    a.length === b.length &&
    a.every((ticket, i) => ticket.class === b[i]?.class && Buffer.compare(ticket.data, b[i].data) === 0)
  );
}

/** Reduces a text that may quote a peer to one short line. */
export function shortLine(text: string): string {
  return cutText(text.slice(0, 2 * TEXT_BYTES_MAX).replace(/[\p{Cc}\p{Cs}]/gu, " "), TEXT_BYTES_MAX);
}

function ticketsFor(validator: TicketValidator, tickets: readonly Ticket[]): readonly Ticket[] {
  return tickets.filter((ticket) => ticket.class === validator.class);
}

function ask(
  validator: TicketValidator,
  ticket: Ticket,
  peer: Peer,
  context: EvaluationContext,
  describeTicket?: typeof describe,
): PeerVerdict | Promise<PeerVerdict> {
  // A copy, because the catalog keeps the original.
  const shown = { class: ticket.class, data: ticket.data.slice() };
  const onThrow = (cause: unknown): PeerVerdict => {
    if (TicketObjection.is(cause))
      return { type: cause.isUndecided ? "undecided" : "refused", reason: shortLine(cause.message) };
    context.logger.debug({ peer: UniqueId.short(peer.id), cause }, "a ticket was rejected");
    return refused("a validator rejected its ticket");
  };
  const onEnd = (end: unknown): PeerVerdict => {
    logWarning(validator, context);
    const untilMs = expiryOf(end);
    if (untilMs === undefined) {
      logWrongResult(validator, end, context);
      return refused("a validator returned something other than a date");
    }
    const answer = unlessExpired({ type: "admitted", untilMs, by: [], tickets: [ticket] }, context.clock);
    if (answer.type !== "admitted" || describeTicket === undefined) return answer;
    return { ...answer, by: [describeTicket(validator, shown)] };
  };
  try {
    const answer = validator.validate(shown, peer);
    return isThenable(answer) ? Promise.resolve(answer).then(onEnd).catch(onThrow) : onEnd(answer);
  } catch (cause) {
    return onThrow(cause);
  }
}

/**
 * `false` and `null` are meant to reject the ticket. Any other result is meant to accept it, so the application has a
 * bug.
 */
function logWrongResult(validator: TicketValidator, result: unknown, { logger }: EvaluationContext): void {
  if (result === false || result === null || withWrongResult.has(validator)) return;
  withWrongResult.add(validator);
  logger.warn(
    { returned: kindOf(result) },
    "a ticket was rejected because of its validator's result. To accept a ticket, return a `Date` or `undefined`",
  );
}

function logWarning(validator: TicketValidator, { clock, logger }: EvaluationContext): void {
  if (typeof validator.warning !== "function") return;
  if (Math.abs(clock.wallMs() - (warnedMs.get(validator) ?? Number.NEGATIVE_INFINITY)) < WARN_EVERY_MS) return;
  try {
    const warning: unknown = validator.warning();
    if (typeof warning !== "string") return;
    warnedMs.set(validator, clock.wallMs());
    logger.warn({ reason: shortLine(warning) }, "a ticket validator needs attention");
  } catch {
    // The ticket is still valid.
  }
}

/**
 * A validator may be plain JavaScript. Any object whose `getTime` returns a number counts as a date. Undefined if the
 * result is invalid.
 */
function expiryOf(result: unknown): number | undefined {
  if (result === undefined) return Number.POSITIVE_INFINITY;
  const getTime = (result as Partial<Date> | null)?.getTime;
  const untilMs: unknown = typeof getTime === "function" ? getTime.call(result) : undefined;
  return typeof untilMs === "number" ? untilMs : undefined;
}

function unlessExpired(answer: PeerVerdict, clock: Clock): PeerVerdict {
  // An invalid date gives NaN, which fails the comparison and so counts as expired.
  return answer.type !== "admitted" || answer.untilMs > clock.wallMs() ? answer : refused("its ticket has expired");
}

function describe(validator: TicketValidator, ticket: Ticket): string {
  try {
    return shortLine(String(validator.describe?.(ticket) ?? "a ticket"));
  } catch {
    // The ticket is still valid.
    return "a ticket";
  }
}

/** One validator needs one valid ticket. The one that lasts longest counts. */
function bestOf(answers: readonly PeerVerdict[]): PeerVerdict {
  const [longest] = answers
    .filter((answer) => answer.type === "admitted")
    .sort((a, b) => Number(b.untilMs > a.untilMs) - Number(b.untilMs < a.untilMs));
  return (
    longest ??
    answers.find(({ type }) => type === "undecided") ??
    answers[0] ??
    refused("it has no ticket of the required kind")
  );
}

/** Every validator must accept. The admission ends when the first ticket expires. */
function allOf(answers: readonly PeerVerdict[]): PeerVerdict {
  const objection = answers.find(({ type }) => type === "refused") ?? answers.find(({ type }) => type === "undecided");
  if (objection !== undefined) return objection;
  const admitted = answers.filter((answer) => answer.type === "admitted");
  return {
    type: "admitted",
    untilMs: Math.min(...admitted.map(({ untilMs }) => untilMs)),
    by: admitted.flatMap(({ by }) => by),
    tickets: admitted.flatMap(({ tickets = [] }) => tickets),
  };
}

/** @param final - the type of an answer that decides by itself. Answers that are still to come cannot hold it up */
function combine(
  answers: readonly (PeerVerdict | Promise<PeerVerdict>)[],
  merge: (answers: readonly PeerVerdict[]) => PeerVerdict,
  final: PeerVerdict["type"],
): PeerVerdict | Promise<PeerVerdict> {
  const present = answers.filter((answer): answer is PeerVerdict => !isThenable(answer));
  const isDecided = (): boolean => present.length === answers.length || present.some(({ type }) => type === final);
  if (isDecided()) return merge(present);
  return new Promise((resolve) => {
    for (const later of answers.filter((answer): answer is Promise<PeerVerdict> => isThenable(answer))) {
      void later.then((answer) => {
        present.push(answer);
        if (isDecided()) resolve(merge(present));
      });
    }
  });
}

/** Also true for promises from another realm, such as a test runner's. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";
}

function refused(reason: string): PeerVerdict {
  return { type: "refused", reason };
}

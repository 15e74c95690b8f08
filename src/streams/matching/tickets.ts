import type { Ticket, TicketValidator } from "../../discovery/index.ts";

/**
 * The verdict on one ticket, or on all tickets of a peer. `validUntilMs` is undefined if it never expires; the function
 * that returns a verdict says which clock it uses. `undecided`: a validator cannot judge now.
 */
export type TicketVerdict = { readonly validUntilMs: number | undefined } | "refused" | "undecided";

/**
 * The same moment on both clocks. Tickets expire by the wall clock. Timers use the monotonic clock, which nobody can
 * set.
 */
export interface Moment {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** The tickets that each validator has to check: those of its class. */
export function questionsOf(
  validators: readonly TicketValidator[],
  tickets: readonly Ticket[],
): readonly (readonly Ticket[])[] {
  return validators.map((validator) => tickets.filter((ticket) => ticket.class === validator.class));
}

/**
 * Turns the result of `validate` into a verdict, by the wall clock. A validator may be plain JavaScript, so everything
 * except a valid date and `undefined` is a refusal.
 */
export function answerOf(result: unknown): TicketVerdict {
  if (result === undefined) return { validUntilMs: undefined };
  const time = (result as Partial<Date> | null)?.getTime;
  const endMs: unknown = typeof time === "function" ? time.call(result) : undefined;
  return typeof endMs === "number" && !Number.isNaN(endMs) ? { validUntilMs: endMs } : "refused";
}

/**
 * Combines the answers of all validators. Every validator must accept at least one ticket, and its longest valid one
 * counts. The verdict expires with the first of these.
 * @param answers - for each validator, its answers to its tickets, by the wall clock. Without validators every peer is
 * accepted.
 * @returns the verdict, by the monotonic clock
 */
export function verdictOf(answers: readonly (readonly TicketVerdict[])[], now: Moment): TicketVerdict {
  let endMs = Number.POSITIVE_INFINITY;
  for (const ofOne of answers) endMs = Math.min(endMs, latestEndMs(ofOne));
  if (endMs === Number.POSITIVE_INFINITY) return { validUntilMs: undefined };
  // Negated, so that NaN counts as expired.
  if (!(endMs > now.wallMs)) {
    const isHopeless = (ofOne: readonly TicketVerdict[]): boolean =>
      !(latestEndMs(ofOne) > now.wallMs) && !ofOne.includes("undecided");
    return answers.some(isHopeless) ? "refused" : "undecided";
  }
  return { validUntilMs: now.monotonicMs + (endMs - now.wallMs) };
}

/** Negative infinity if no ticket was accepted. */
function latestEndMs(answers: readonly TicketVerdict[]): number {
  let latestMs = Number.NEGATIVE_INFINITY;
  for (const answer of answers) {
    if (typeof answer === "object") latestMs = Math.max(latestMs, answer.validUntilMs ?? Number.POSITIVE_INFINITY);
  }
  return latestMs;
}

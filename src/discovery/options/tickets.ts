import { types } from "node:util";
import {
  badOption,
  checkFields,
  checkSynchronous,
  LIMITS,
  MosaikError,
  mosaikError,
  type OneOrMore,
} from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { Ticket } from "../catalog/index.ts";
import { asList } from "./options.ts";
import type { Peer, PeerRule } from "./peer.ts";

/** Decides whether tickets of one class are valid. */
export interface TicketValidator {
  readonly class: UniqueId;
  /**
   * Returns when the ticket ends, or `undefined` if it never does. Throws to refuse the ticket. It is called again when
   * the ticket ends, when the peer changes what it tells of itself, and at `network.update`. While it does not answer, a
   * peer of the network or of a group stays until its former ticket ends, and newcomers wait.
   *
   * @param ticket - as the peer shows it. Its bytes may be anything
   */
  validate(ticket: Ticket, peer: Peer): Date | undefined | Promise<Date | undefined>;
  /**
   * Gets what `validate` needs, such as keys. It is called when a network or a group takes the rule, and again each
   * second until it succeeds. Newcomers wait meanwhile.
   */
  prepare?(): Promise<void>;
  /** Says in a few words whom an accepted ticket stands for. `mosaik status` shows it. */
  describe?(ticket: Ticket): string;
}

const OBJECTION = Symbol.for("mosaik.ticket-objection");

/**
 * The error by which a validator refuses a ticket with a reason, or says that it cannot judge now. Logs and problems show
 * its message, so it must hold no secret. Other errors are refusals, and are not shown.
 */
export class TicketObjection extends Error {
  override readonly name = "TicketObjection";
  /** True if the validator cannot judge now, as while its key server is away. False if it refuses the ticket. */
  readonly isUndecided: boolean;

  constructor(message: string, { isUndecided = false, ...options }: { isUndecided?: boolean; cause?: unknown } = {}) {
    super(message, options);
    this.isUndecided = isUndecided;
    Object.defineProperty(this, OBJECTION, { value: true });
  }

  /** Also true for the objections of another copy of the package. */
  static is(value: unknown): value is TicketObjection {
    return typeof value === "object" && value !== null && OBJECTION in value;
  }
}

/** Which tickets a peer must show. */
export interface TicketRule {
  /** Each of these validators must accept a ticket of the peer. */
  readonly ticket?: OneOrMore<TicketValidator> | undefined;
}

/** Which peers a network, a group, a producer or a consumer deals with: a `PeerRule` with tickets. */
export type AdmissionRule = PeerRule & TicketRule;

/** A ticket, or a function that makes one for this node's id. The function is called again before its ticket `expires`. */
export type TicketSource = Ticket | ((self: PeerId) => Ticket | Promise<Ticket>);

/**
 * Checks a rule that peers must fit.
 *
 * @param known - the fields that it may have
 * @throws `bad-option`
 */
export function checkRule<Rule extends AdmissionRule>(
  option: string,
  rule: Rule | undefined,
  known: readonly string[],
): Rule {
  const given = rule ?? ({} as Rule);
  if (typeof given === "function") throw badOption(option, "must be an object; a function goes into it: `{ where }`");
  checkFields(given, option, known);
  const { tags, maxRttMs, where, ticket } = given;
  if (asList<unknown>(tags).some((tag) => typeof tag !== "string")) {
    throw badOption(`${option}.tags`, "must be a text, or a list of texts");
  }
  if (asList<unknown>(ticket).some((validator) => !isValidator(validator))) {
    throw badOption(`${option}.ticket`, "must be a ticket validator, or a list of them: `{ class, validate }`");
  }
  if (maxRttMs !== undefined && !(typeof maxRttMs === "number" && maxRttMs > 0)) {
    throw badOption(`${option}.maxRttMs`, "must be a positive number of milliseconds");
  }
  if (where !== undefined) checkSynchronous(`${option}.where`, where);
  return given;
}

function isValidator(value: unknown): boolean {
  return (
    typeof value === "object" &&
    value !== null &&
    "class" in value &&
    typeof Reflect.get(value, "validate") === "function"
  );
}

/**
 * Checks the rule of a network or a group, and copies it.
 *
 * @param more - further fields that it may have, which the caller checks
 * @throws `bad-option`
 */
export function checkAdmissionRule(
  option: string,
  rule: AdmissionRule | undefined,
  more: readonly string[] = [],
): AdmissionRule {
  if (isValidator(rule)) throw badOption(option, "must be a rule; a validator goes into it: `{ ticket: validator }`");
  const { tags, where, ticket, maxRttMs } = checkRule(option, rule, ["tags", "where", "ticket", "maxRttMs", ...more]);
  if (maxRttMs !== undefined) {
    throw badOption(`${option}.maxRttMs`, "is for streams: a round trip changes, and is unknown until a peer is in");
  }
  return { tags: [...asList(tags)], where, ticket: [...asList(ticket)] };
}

/** Whether a rule keeps anybody out. */
export function isRestrictive({ tags, where, ticket }: AdmissionRule): boolean {
  return asList(tags).length > 0 || where !== undefined || asList(ticket).length > 0;
}

/**
 * Checks tickets, and copies them. Functions are not called yet.
 * @throws `bad-option` at once, with the option's name
 */
export function checkTicketSources(value: unknown, option = "tickets"): readonly TicketSource[] {
  const sources: readonly unknown[] = asList(value);
  if (sources.length > LIMITS.ticketsMax) throw badOption(option, `has more than ${LIMITS.ticketsMax} tickets`);
  return sources.map((source) =>
    typeof source === "function" ? (source as TicketSource) : checkTicket(source, option),
  );
}

/** As `checkTicketSources`, but refuses functions. @throws `bad-option` */
export function checkTickets(value: readonly Ticket[] | undefined, option = "tickets"): readonly Ticket[] {
  return checkTicketSources(value, option).map((ticket) => checkTicket(ticket, option));
}

/**
 * Gets all tickets. Calls each function once, and all of them at the same time.
 * @throws `bad-option` if a function threw (see `cause`), or returned something else than a ticket
 */
export function issueTickets(sources: readonly TicketSource[], self: PeerId): Promise<readonly Ticket[]> {
  return Promise.all(sources.map((source) => issueTicket(source, self)));
}

/** As `issueTickets`, for one source. */
export async function issueTicket(source: TicketSource, self: PeerId): Promise<Ticket> {
  if (typeof source !== "function") return source;
  const option = "tickets";
  let made: unknown;
  try {
    made = await source(self);
  } catch (cause) {
    // The error may contain the secret that signs the ticket, so the message quotes only those of this package.
    const reason = TicketObjection.is(cause) || MosaikError.is(cause, "bad-option") ? `: ${cause.message}` : "";
    throw mosaikError("bad-option", `option \`${option}\` has a function that threw${reason}`, {
      details: { option },
      cause,
    });
  }
  return checkTicket(made, option);
}

/** @throws `bad-option` */
function checkTicket(value: unknown, option: string): Ticket {
  const { class: ticketClass, data, expires } = Object(value) as Partial<Record<keyof Ticket, unknown>>;
  if (!UniqueId.is(ticketClass)) throw badOption(option, "has a ticket whose `class` is no `UniqueId`");
  if (!(data instanceof Uint8Array)) throw badOption(option, "has a ticket whose `data` is no `Uint8Array`");
  if (data.length > LIMITS.ticketBytesMax) {
    throw badOption(option, `has a ticket of more than ${LIMITS.ticketBytesMax} bytes`);
  }
  const ticket = { class: ticketClass, data: Uint8Array.from(data) };
  // Applications written for 0.1.0 may have a field of this name with another meaning, so anything but a date is left out.
  return Object.freeze(types.isDate(expires) && !Number.isNaN(expires.getTime()) ? { ...ticket, expires } : ticket);
}

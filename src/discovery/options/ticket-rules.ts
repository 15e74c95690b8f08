import { types } from "node:util";
import {
  badOption,
  checkFields,
  checkSynchronous,
  type FieldNames,
  LIMITS,
  MosaikError,
  mosaikError,
  type OneOrMore,
} from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { Ticket } from "../catalog/index.ts";
import { asList } from "./options.ts";
import type { Peer, PeerRule } from "./peer-snapshot.ts";

/**
 * Decides whether tickets of one class are valid.
 *
 * If `validate` throws a `TicketObjection` with `isUndecided`, the previous decision stands, and it is retried every
 * second. If a validator does not respond within 10 seconds, networks and groups treat the result as undecided, and
 * streams reject the peer.
 *
 * A node is disconnected 30 seconds after its ticket expires. The validators in `mosaik/tickets` allow another 30
 * seconds for clock skew, so they disconnect a peer one minute after its ticket expires. Stream rules have no grace
 * period. After an outage, nodes with valid tickets rediscover each other within 45 seconds. While a key server is
 * down, new peers that need it wait, and join within 5 seconds of its return.
 */
export interface TicketValidator {
  readonly class: UniqueId;
  /**
   * Validates a ticket, and returns its expiry time, or `undefined` if it never expires. Throw to reject the ticket.
   * Called again when the ticket expires, when the peer changes what it advertises, and on `network.update`. While a
   * call is pending, a network or group keeps an admitted peer until its previous ticket expires, and new peers wait.
   *
   * @param ticket - as presented by the peer. Its bytes are untrusted
   */
  validate(ticket: Ticket, peer: Peer): Date | undefined | Promise<Date | undefined>;
  /**
   * Fetches what `validate` needs, such as keys. Called when a network or group starts using the rule, and retried
   * every second until it succeeds. New peers wait in the meantime.
   */
  prepare?(): Promise<void>;
  /** Briefly describes the holder of an accepted ticket, for `mosaik status`. */
  describe?(ticket: Ticket): string;
  /**
   * A problem that does not keep it from accepting tickets yet, such as keys that cannot be renewed. The node logs it
   * at most once an hour.
   */
  warning?(): string | undefined;
}

const OBJECTION = Symbol.for("mosaik.ticket-objection");

/**
 * Thrown by a validator to reject a ticket with a reason, or to report that it cannot decide yet. The message appears
 * in logs and problems, so it must not contain secrets. Any other error also rejects the ticket, but its message is not
 * shown.
 */
export class TicketObjection extends Error {
  override readonly name = "TicketObjection";
  /**
   * True if the validator cannot decide yet, for example because its key server is down. False if it rejects the
   * ticket.
   */
  readonly isUndecided: boolean;

  /**
   * The message appears in logs, so it must not contain secrets. With `isUndecided`, the previous decision about the
   * ticket stands.
   */
  constructor(message: string, { isUndecided = false, ...options }: { isUndecided?: boolean; cause?: unknown } = {}) {
    super(message, options);
    this.isUndecided = isUndecided;
    Object.defineProperty(this, OBJECTION, { value: true });
  }

  /** Like `instanceof`, but also true for an instance from another copy of the package. */
  static is(value: unknown): value is TicketObjection {
    return typeof value === "object" && value !== null && OBJECTION in value;
  }
}

/** Which tickets a peer must present. */
export interface TicketRule {
  /** Each of these validators must accept one of the peer's tickets. */
  readonly ticket?: OneOrMore<TicketValidator> | undefined;
}

/** Which peers a network, a group, a producer or a consumer accepts: a `PeerRule` with tickets. */
export type AdmissionRule = PeerRule & TicketRule;

/**
 * A ticket, or a function that issues one for this node's id. The function is called again before its ticket `expires`.
 *
 * `Network.create` waits indefinitely for a function in `tickets`, so add a timeout to yours. An `update` that is
 * fetching tickets delays later updates by up to 30 seconds.
 */
export type TicketSource = Ticket | ((self: PeerId) => Ticket | Promise<Ticket>);

/**
 * Checks a rule that peers must satisfy.
 *
 * @param known - the fields that it may have
 * @throws `bad-option`
 */
export function checkRule<Rule extends AdmissionRule, const Names extends readonly string[]>(
  option: string,
  rule: Rule | undefined,
  known: FieldNames<Rule, Names>,
): Rule {
  const given = rule ?? ({} as Rule);
  if (typeof given === "function") throw badOption(option, "must be an object; pass a function as `{ where }`");
  checkFields(given, option, known);
  const { tags, maxRttMs, where, ticket } = given;
  if (asList<unknown>(tags).some((tag) => typeof tag !== "string")) {
    throw badOption(`${option}.tags`, "must be a string or an array of strings");
  }
  if (asList<unknown>(ticket).some((validator) => !isValidator(validator))) {
    throw badOption(`${option}.ticket`, "must be a ticket validator (`{ class, validate }`) or an array of them");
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
  more: readonly ("write" | "vote")[] = [],
): AdmissionRule {
  if (isValidator(rule)) throw badOption(option, "must be a rule; pass a validator as `{ ticket: validator }`");
  const { tags, where, ticket, maxRttMs } = checkRule(option, rule, ["tags", "where", "ticket", "maxRttMs", ...more]);
  if (maxRttMs !== undefined) {
    throw badOption(
      `${option}.maxRttMs`,
      "is only supported for streams and services, because a latency spike must not evict a peer: use the network's own `maxRttMs` option, or `tags`",
    );
  }
  return { tags: [...asList(tags)], where, ticket: [...asList(ticket)] };
}

/** Whether a rule can exclude a peer. */
export function isRestrictive({ tags, where, ticket }: AdmissionRule): boolean {
  return asList(tags).length > 0 || where !== undefined || asList(ticket).length > 0;
}

/**
 * Checks tickets, and copies them. Functions are not called yet.
 * @throws `bad-option` with the option's name
 */
export function checkTicketSources(value: unknown, option = "tickets"): readonly TicketSource[] {
  const sources: readonly unknown[] = asList(value);
  if (sources.length > LIMITS.ticketsMax) throw badOption(option, `has more than ${LIMITS.ticketsMax} tickets`);
  return sources.map((source) =>
    typeof source === "function" ? (source as TicketSource) : checkTicket(source, option),
  );
}

/**
 * As `checkTicketSources`, but rejects functions.
 *
 * @throws `bad-option`
 */
export function checkTickets(value: readonly Ticket[] | undefined, option = "tickets"): readonly Ticket[] {
  return checkTicketSources(value, option).map((ticket) => checkTicket(ticket, option));
}

/**
 * Gets all tickets. Calls each function once, concurrently.
 * @throws `bad-option` if a function threw (see `cause`), or returned something other than a ticket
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
    const isOurs = TicketObjection.is(cause) || MosaikError.is(cause, "bad-option");
    const reason = isOurs ? `: ${cause.message.replace(/ \(bad-option\)$/, "")}` : "";
    throw mosaikError("bad-option", `\`${option}\` has a function that threw${reason}`, {
      details: { option },
      cause,
    });
  }
  return checkTicket(made, option);
}

/** @throws `bad-option` */
function checkTicket(value: unknown, option: string): Ticket {
  const { class: ticketClass, data, expires } = Object(value) as Partial<Record<keyof Ticket, unknown>>;
  if (!UniqueId.is(ticketClass))
    throw badOption(option, "has a ticket whose `class` is not a `UniqueId`: write `UniqueId.from(name)`");
  if (!(data instanceof Uint8Array)) throw badOption(option, "has a ticket whose `data` is not a `Uint8Array`");
  if (data.length > LIMITS.ticketBytesMax) {
    throw badOption(option, `has a ticket of more than ${LIMITS.ticketBytesMax} bytes`);
  }
  const ticket = { class: ticketClass, data: Uint8Array.from(data) };
  // An application's ticket may have a field of this name with another meaning, so anything but a date is ignored.
  return Object.freeze(types.isDate(expires) && !Number.isNaN(expires.getTime()) ? { ...ticket, expires } : ticket);
}

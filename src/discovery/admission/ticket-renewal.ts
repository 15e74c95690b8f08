import { Buffer } from "node:buffer";
import {
  backoffMs,
  bindContext,
  type Env,
  type Logger,
  MosaikError,
  mosaikError,
  orAborted,
  type ProblemReporter,
  Scope,
  utcText,
  withTimeout,
} from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Ticket } from "../catalog/index.ts";
import { issueTicket, TicketObjection, type TicketSource } from "../options/index.ts";
import { shortLine } from "./evaluate-rule.ts";

/**
 * The wall clock is read at this interval, because a host may sleep through a long timer, and its clock may be changed.
 */
const CHECK_EVERY_MS = 1_000;
const RETRY_MS = { firstMs: 1_000, maxMs: 60_000, endedMaxMs: 5_000 };
/** A function that takes longer has failed. */
const ISSUE_MS_MAX = 30_000;
/**
 * A ticket is renewed after this many thousandths of its lifetime. The jitter keeps nodes that started together from
 * calling the issuer together.
 */
const RENEW_AT = { from: 600, spread: 134 };

export interface TicketRenewalInit {
  readonly env: Env;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly selfId: PeerId;
  /**
   * Publishes new tickets.
   *
   * @throws `too-large`
   */
  readonly show: (tickets: readonly Ticket[]) => void;
  readonly onFailure: (cause: unknown) => void;
}

/** One item of the option `tickets`. */
interface Holding {
  readonly source: TicketSource;
  /** Names it in problems. */
  readonly place: number;
  ticket: Ticket;
  /** By the wall clock. */
  dueMs: number;
  /** When a failed renewal is retried at the latest, by the monotonic clock, because the wall clock may be set back. */
  retryAtMs: number;
  failures: number;
  isAsking: boolean;
}

/** Renews this node's tickets before they expire. Keeps retrying after a failure, even once the ticket has expired. */
export class TicketRenewal {
  readonly #init: TicketRenewalInit;
  readonly #scope: Scope;
  #holdings: readonly Holding[] = [];
  #isChecking = false;

  constructor(init: TicketRenewalInit) {
    this.#init = init;
    this.#scope = new Scope(init.env, init.onFailure);
  }

  /** The earliest ticket expiry, by the wall clock. `Infinity` if no ticket expires. */
  get endMs(): number {
    return Math.min(...this.#holdings.map(({ ticket }) => endMsOf(ticket)));
  }

  /**
   * Gets a ticket from each source. Nothing changes yet.
   *
   * @throws `bad-option`; `closed`
   */
  issue(sources: readonly TicketSource[]): Promise<readonly Ticket[]> {
    return Promise.all(sources.map((source) => this.#issueTicket(source)));
  }

  /**
   * Renews these from now on.
   *
   * @param tickets - what the sources returned, which the node already presents
   */
  hold(sources: readonly TicketSource[], tickets: readonly Ticket[]): void {
    for (const { place } of this.#holdings) this.#init.problems.end("ticket", `own/${place}`);
    this.#holdings = sources.map((given, at) => {
      // Renewals run in the async context of the call that passed the function.
      const source = typeof given === "function" ? bindContext(given) : given;
      const ticket = tickets[at] as Ticket;
      const dueMs = this.#renewalTimeOf(ticket);
      return { source, place: at + 1, ticket, dueMs, retryAtMs: 0, failures: 0, isAsking: false };
    });
    if (this.#isChecking || this.#holdings.every(({ ticket }) => ticket.expires === undefined)) return;
    this.#isChecking = true;
    this.#scope.every(CHECK_EVERY_MS, () => this.#renewIfDue());
  }

  close(): Promise<void> {
    return this.#scope.close(mosaikError("closed", "the network is closed"));
  }

  #renewalTimeOf({ expires }: Ticket): number {
    if (expires === undefined) return Number.POSITIVE_INFINITY;
    const { clock, random } = this.#init.env;
    const lifeMs = expires.getTime() - clock.wallMs();
    return clock.wallMs() + Math.floor((lifeMs * (RENEW_AT.from + random.below(RENEW_AT.spread))) / 1_000);
  }

  #renewIfDue(): void {
    const { clock } = this.#init.env;
    const nowMs = clock.wallMs();
    for (const holding of this.#holdings) {
      const isRetryDue = holding.failures > 0 && clock.monotonicMs() >= holding.retryAtMs;
      if ((nowMs < holding.dueMs && !isRetryDue) || holding.isAsking) continue;
      if (typeof holding.source === "function") this.#scope.spawn(() => this.#renewTicket(holding));
      else
        this.#reportRenewalProblem(
          holding,
          "cannot be renewed because it was passed as a fixed value",
          "pass a function in `tickets`, or pass a new ticket to `network.update`",
        );
    }
  }

  async #renewTicket(holding: Holding): Promise<void> {
    const { env, problems, logger } = this.#init;
    holding.isAsking = true;
    try {
      const ticket = await this.#issueTicket(holding.source);
      if (!this.#holdings.includes(holding)) return;
      if (endMsOf(ticket) <= env.clock.wallMs()) throw new TicketObjection("its function returned an expired ticket");
      const isSame = ticket.class === holding.ticket.class && Buffer.compare(ticket.data, holding.ticket.data) === 0;
      if (!isSame) this.#init.show(this.#holdings.map((one) => (one === holding ? ticket : one.ticket)));
      Object.assign(holding, { ticket, dueMs: this.#renewalTimeOf(ticket), failures: 0 });
      problems.end("ticket", `own/${holding.place}`);
    } catch (cause) {
      if (this.#scope.isClosed || !this.#holdings.includes(holding)) return;
      logger.debug({ cause }, "failed to renew a ticket");
      holding.failures += 1;
      const delayMs = this.#retryMs(holding);
      holding.dueMs = env.clock.wallMs() + delayMs;
      holding.retryAtMs = env.clock.monotonicMs() + delayMs;
      this.#reportRenewalProblem(
        holding,
        `cannot be renewed (${reasonOf(cause)})`,
        "check its issuer or its files; this node keeps retrying",
      );
    } finally {
      holding.isAsking = false;
    }
  }

  /** The delay doubles, but shrinks again near expiry, because the node is locked out for every second after it. */
  #retryMs({ ticket, failures }: Holding): number {
    const leftMs = endMsOf(ticket) - this.#init.env.clock.wallMs();
    return Math.min(backoffMs(failures, RETRY_MS), Math.max(RETRY_MS.endedMaxMs, Math.floor(leftMs / 2)));
  }

  #reportRenewalProblem({ ticket, place }: Holding, what: string, fix: string): void {
    const { env, problems } = this.#init;
    const endMs = endMsOf(ticket);
    const end = `${endMs <= env.clock.wallMs() ? "expired" : "expires"} at ${utcText(endMs)}`;
    problems.begin("ticket", `own/${place}`, `ticket ${place} of this node ${end}, and ${what}: ${fix}`);
  }

  /** @throws `bad-option`; `closed` */
  #issueTicket(source: TicketSource): Promise<Ticket> {
    const message = `\`tickets\` has a function that did not return within ${ISSUE_MS_MAX / 1_000} s`;
    const reason = (): Error => mosaikError("bad-option", message, { details: { option: "tickets" } });
    const limit = { timeoutMs: ISSUE_MS_MAX, signal: this.#scope.signal, reason };
    return withTimeout(this.#scope, limit, (signal) => orAborted(issueTicket(source, this.#init.selfId), signal));
  }
}

function endMsOf({ expires }: Ticket): number {
  return expires?.getTime() ?? Number.POSITIVE_INFINITY;
}

/** An error from the application's function may contain a key, so it appears only in the debug log. */
function reasonOf(failure: unknown): string {
  if (TicketObjection.is(failure)) return shortLine(failure.message);
  if (!MosaikError.is(failure)) return "its function threw";
  return failure.cause === undefined
    ? shortLine(failure.message)
    : TicketObjection.is(failure.cause) || MosaikError.is(failure.cause, "bad-option")
      ? reasonOf(failure.cause)
      : "its function threw";
}

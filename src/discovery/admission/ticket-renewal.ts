import { Buffer } from "node:buffer";
import {
  backoffMs,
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
import { shortLine } from "./verdict.ts";

/** The wall clock is read at this interval. A machine may sleep through a long timer, and its clock may be set. */
const LOOK_EVERY_MS = 1_000;
const RETRY_MS = { firstMs: 1_000, maxMs: 60_000, endedMaxMs: 5_000 };
/** A function that takes longer has failed. */
const ISSUE_MS_MAX = 30_000;
/** A ticket is renewed after so many thousandths of its life. The spread keeps nodes that started together from asking their issuer together. */
const RENEW_AT = { from: 600, spread: 134 };

export interface TicketRenewalInit {
  readonly env: Env;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly selfId: PeerId;
  /** Shows other tickets. @throws `too-large` */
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
  failures: number;
  isAsking: boolean;
}

/** Gets the next ticket of each function in good time, and goes on asking after a failure, also after the ticket's end. */
export class TicketRenewal {
  readonly #init: TicketRenewalInit;
  readonly #scope: Scope;
  #holdings: readonly Holding[] = [];
  #isLooking = false;

  constructor(init: TicketRenewalInit) {
    this.#init = init;
    this.#scope = new Scope(init.env, init.onFailure);
  }

  /** The end of the ticket that ends first, by the wall clock. `Infinity` if none ends. */
  get endMs(): number {
    return Math.min(...this.#holdings.map(({ ticket }) => endMsOf(ticket)));
  }

  /** Gets a ticket of each source. Nothing changes yet. @throws `bad-option`; `closed` */
  issue(sources: readonly TicketSource[]): Promise<readonly Ticket[]> {
    return Promise.all(sources.map((source) => this.#issue(source)));
  }

  /** Renews these from now on. @param tickets - what the sources gave, which the node shows already */
  hold(sources: readonly TicketSource[], tickets: readonly Ticket[]): void {
    for (const { place } of this.#holdings) this.#init.problems.end("ticket", `own/${place}`);
    this.#holdings = sources.map((source, at) => {
      const ticket = tickets[at] as Ticket;
      return { source, place: at + 1, ticket, dueMs: this.#dueMsOf(ticket), failures: 0, isAsking: false };
    });
    if (this.#isLooking || this.#holdings.every(({ ticket }) => ticket.expires === undefined)) return;
    this.#isLooking = true;
    this.#scope.every(LOOK_EVERY_MS, () => this.#look());
  }

  close(): Promise<void> {
    return this.#scope.close(mosaikError("closed", "the network is closed"));
  }

  #dueMsOf({ expires }: Ticket): number {
    if (expires === undefined) return Number.POSITIVE_INFINITY;
    const { clock, random } = this.#init.env;
    const lifeMs = expires.getTime() - clock.wallMs();
    return clock.wallMs() + Math.floor((lifeMs * (RENEW_AT.from + random.below(RENEW_AT.spread))) / 1_000);
  }

  #look(): void {
    const nowMs = this.#init.env.clock.wallMs();
    for (const holding of this.#holdings) {
      // A clock that was set back must not put off a retry.
      if (holding.failures > 0) holding.dueMs = Math.min(holding.dueMs, nowMs + RETRY_MS.maxMs);
      if (nowMs < holding.dueMs || holding.isAsking) continue;
      if (typeof holding.source === "function") this.#scope.spawn(() => this.#renew(holding));
      else
        this.#report(
          holding,
          "is no function, so nothing renews it",
          "give `tickets` a function, or a new ticket to `network.update`",
        );
    }
  }

  async #renew(holding: Holding): Promise<void> {
    const { env, problems, logger } = this.#init;
    holding.isAsking = true;
    try {
      const ticket = await this.#issue(holding.source);
      if (!this.#holdings.includes(holding)) return;
      if (endMsOf(ticket) <= env.clock.wallMs()) throw new TicketObjection("its function gave a ticket that has ended");
      const isSame = ticket.class === holding.ticket.class && Buffer.compare(ticket.data, holding.ticket.data) === 0;
      if (!isSame) this.#init.show(this.#holdings.map((one) => (one === holding ? ticket : one.ticket)));
      Object.assign(holding, { ticket, dueMs: this.#dueMsOf(ticket), failures: 0 });
      problems.end("ticket", `own/${holding.place}`);
    } catch (cause) {
      if (this.#scope.isClosed || !this.#holdings.includes(holding)) return;
      logger.debug({ cause }, "a ticket was not renewed");
      holding.failures += 1;
      holding.dueMs = env.clock.wallMs() + this.#retryMs(holding);
      this.#report(
        holding,
        `cannot be renewed (${reasonOf(cause)})`,
        "mend its issuer or its files; this node keeps asking",
      );
    } finally {
      holding.isAsking = false;
    }
  }

  /** The waits double, and get short again when the end is near. After the end each second costs the node its place. */
  #retryMs({ ticket, failures }: Holding): number {
    const leftMs = endMsOf(ticket) - this.#init.env.clock.wallMs();
    return Math.min(backoffMs(failures, RETRY_MS), Math.max(RETRY_MS.endedMaxMs, Math.floor(leftMs / 2)));
  }

  #report({ ticket, place }: Holding, what: string, mend: string): void {
    const { env, problems } = this.#init;
    const endMs = endMsOf(ticket);
    const end = `${endMs <= env.clock.wallMs() ? "ended" : "ends"} at ${utcText(endMs)}`;
    problems.begin("ticket", `own/${place}`, `ticket ${place} of this node ${end}, and ${what}: ${mend}`);
  }

  /** @throws `bad-option`; `closed` */
  #issue(source: TicketSource): Promise<Ticket> {
    const message = `option \`tickets\` has a function that has not answered within ${ISSUE_MS_MAX / 1_000} s`;
    const reason = (): Error => mosaikError("bad-option", message, { details: { option: "tickets" } });
    const limit = { timeoutMs: ISSUE_MS_MAX, signal: this.#scope.signal, reason };
    return withTimeout(this.#scope, limit, (signal) => orAborted(issueTicket(source, this.#init.selfId), signal));
  }
}

function endMsOf({ expires }: Ticket): number {
  return expires?.getTime() ?? Number.POSITIVE_INFINITY;
}

/** The error of a program's own function may hold a key, so only the debug log has it. */
function reasonOf(failure: unknown): string {
  if (TicketObjection.is(failure)) return shortLine(failure.message);
  if (!MosaikError.is(failure)) return "its function threw";
  return failure.cause === undefined
    ? shortLine(failure.message)
    : TicketObjection.is(failure.cause) || MosaikError.is(failure.cause, "bad-option")
      ? reasonOf(failure.cause)
      : "its function threw";
}

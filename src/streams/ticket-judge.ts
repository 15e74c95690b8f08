import { TicketObjection, type TicketValidator } from "../discovery/index.ts";
import type { Env, Logger, OneOrMore } from "../env/index.ts";
import { UniqueId } from "../identity/index.ts";
import { answerOf, type Candidate, questionsOf, type TicketVerdict, verdictOf } from "./matching/index.ts";

/** Asks the ticket validators of a rule about a peer. Validators may be slow, and answer in any order. */
export class TicketJudge {
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #validators: readonly TicketValidator[];

  constructor(env: Env, logger: Logger, validators: OneOrMore<TicketValidator> | undefined) {
    this.#env = env;
    this.#logger = logger;
    this.#validators = validators === undefined ? [] : [validators].flat();
  }

  get isNeeded(): boolean {
    return this.#validators.length > 0;
  }

  /** Never rejects. */
  async judge({ peer, tickets }: Candidate): Promise<TicketVerdict> {
    const questions = questionsOf(this.#validators, tickets);
    const answers = await Promise.all(
      questions.map((ofOne, i) =>
        Promise.all(
          ofOne.map(async (ticket): Promise<TicketVerdict> => {
            try {
              // A copy, since the catalog keeps the original.
              const shown = { ...ticket, data: ticket.data.slice() };
              return answerOf(await this.#validators[i]?.validate(shown, peer));
            } catch (cause) {
              this.#logger.debug({ peer: UniqueId.short(peer.id), cause }, "a ticket was refused");
              return TicketObjection.is(cause) && cause.isUndecided ? "undecided" : "refused";
            }
          }),
        ),
      ),
    );
    const { clock } = this.#env;
    return verdictOf(answers, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicUs() / 1_000 });
  }
}

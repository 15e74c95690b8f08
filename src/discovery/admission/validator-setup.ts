import { type Logger, orAborted, type ProblemReporter, type Scope, type Timer, withTimeout } from "../../env/index.ts";
import { TicketObjection, type TicketValidator } from "../options/index.ts";
import { shortLine } from "./evaluate-rule.ts";

const RETRY_MS = 1_000;
/** A `prepare` that takes longer has failed, and is called again. */
const PREPARE_MS_MAX = 5_000;

export interface PreparationInit {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  /** Names the rule in problems. */
  readonly subject: string;
  readonly validators: readonly TicketValidator[];
}

/** Calls `prepare` on each validator of a rule, and retries until it succeeds. */
export class ValidatorSetup {
  /** Resolves once each validator has succeeded or failed for the first time. Never rejects. */
  readonly tried: Promise<void>;
  readonly #init: PreparationInit;
  readonly #unready: Set<TicketValidator>;
  readonly #timers = new Map<TicketValidator, Timer>();
  #isClosed = false;

  constructor(init: PreparationInit) {
    this.#init = init;
    this.#unready = new Set(init.validators.filter((validator) => typeof validator.prepare === "function"));
    this.tried = Promise.all([...this.#unready].map((validator) => this.#prepareValidator(validator))).then(() => {});
  }

  get isReady(): boolean {
    return this.#unready.size === 0;
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers.values()) timer.cancel();
    this.#init.problems.end("ticket", this.#problemKey);
  }

  get #problemKey(): string {
    return `prepare/${this.#init.subject}`;
  }

  async #prepareValidator(validator: TicketValidator): Promise<void> {
    const { scope, problems, logger, subject } = this.#init;
    const late = (): Error => new TicketObjection(`\`prepare\` did not finish within ${PREPARE_MS_MAX / 1_000} s`);
    const limit = { timeoutMs: PREPARE_MS_MAX, signal: scope.signal, reason: late };
    try {
      await withTimeout(scope, limit, (signal) => orAborted((async () => validator.prepare?.())(), signal));
      this.#unready.delete(validator);
      if (this.isReady && !this.#isClosed) problems.end("ticket", this.#problemKey);
    } catch (cause) {
      if (this.#isClosed || scope.isClosed) return;
      logger.debug({ cause }, "a validator failed to prepare");
      const reason = TicketObjection.is(cause) ? shortLine(cause.message) : "a validator's `prepare` threw";
      problems.begin("ticket", this.#problemKey, cannotEvaluate(subject, reason));
      this.#timers.set(
        validator,
        scope.after(RETRY_MS, () => void this.#prepareValidator(validator)),
      );
    }
  }
}

/** The message of the problem. */
export function cannotEvaluate(subject: string, reason: string): string {
  return `${subject} cannot validate tickets (${reason}): admitted peers stay connected and new peers wait; restore the service that the validator depends on, such as its key server`;
}

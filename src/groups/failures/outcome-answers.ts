import type { IncarnationId } from "../../storage/index.ts";
import type { CommandPlace } from "../log/failure-records.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { FailedCommands } from "../replica/failed-commands.ts";
import type { Replica } from "../replica/replica.ts";

/** Maximum pending questions. Further ones get no answer, so the asking member treats this one as unreachable. */
const QUESTIONS_MAX = 256;

interface Question {
  readonly connection: MemberConnection;
  readonly request: number;
  readonly failed: readonly CommandPlace[];
}

/**
 * Answers members that ask whether commands took effect here. An answer waits until this member has applied the
 * command.
 */
export class OutcomeAnswers {
  readonly #incarnation: IncarnationId;
  readonly #replica: Replica;
  readonly #failures: FailedCommands;
  readonly #isSound: () => boolean;
  readonly #hadEffect: (place: CommandPlace) => boolean;
  #waiting: Question[] = [];

  /** @param options - `hadEffect`: true if the log says that the command took effect */
  constructor(options: {
    readonly incarnation: IncarnationId;
    readonly replica: Replica;
    readonly failures: FailedCommands;
    readonly isSound: () => boolean;
    readonly hadEffect: (place: CommandPlace) => boolean;
  }) {
    this.#incarnation = options.incarnation;
    this.#replica = options.replica;
    this.#failures = options.failures;
    this.#isSound = options.isSound;
    this.#hadEffect = options.hadEffect;
  }

  onAsk(question: Question): void {
    if (!this.#answerIfKnown(question) && this.#waiting.length < QUESTIONS_MAX) this.#waiting.push(question);
  }

  /** Entries were applied, or the state was replaced. */
  update(): void {
    if (this.#waiting.length > 0) this.#waiting = this.#waiting.filter((question) => !this.#answerIfKnown(question));
  }

  onDisconnected(connection: MemberConnection): void {
    this.#waiting = this.#waiting.filter((question) => question.connection !== connection);
  }

  /**
   * Answers if the outcome is known. An effect is reported immediately, even while the state cannot answer queries,
   * because a caller may know of it. Reporting that there was no effect requires a sound state.
   *
   * @returns false if the question has to wait
   */
  #answerIfKnown({ connection, request, failed }: Question): boolean {
    const applied = failed.filter((place) => this.#tookEffect(place));
    const isSure = applied.length > 0 || (this.#isSound() && failed.every((place) => this.#isOutcomeKnown(place)));
    if (!isSure) return false;
    connection.send({ type: "outcomes", incarnation: this.#incarnation, request, applied });
    return true;
  }

  #tookEffect(place: CommandPlace): boolean {
    return (place.index <= this.#replica.effectiveIndex && !this.#failures.has(place)) || this.#hadEffect(place);
  }

  #isOutcomeKnown(place: CommandPlace): boolean {
    return place.index <= this.#replica.index || this.#failures.has(place);
  }
}

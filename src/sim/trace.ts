import { createHash } from "node:crypto";

/**
 * The history of a run as lines: deliveries, timers, disk steps, applied entries, faults. Two runs of one seed must
 * have the same hash of these lines. The lines themselves are kept only if `keepLines` is set, to save memory.
 */
export class Trace {
  readonly #hash = createHash("sha256");
  readonly #lines: string[] | undefined;
  readonly #nowUs: () => number;
  readonly #onText: ((text: string) => void) | undefined;
  #pending = "";
  /** Called for each line from `add`. */
  onAdd: (who: string, what: string) => void = () => {};

  /** @param options.onText - called with all text that is hashed, in order */
  constructor(
    nowUs: () => number,
    options: { readonly keepLines?: boolean; readonly onText?: ((text: string) => void) | undefined } = {},
  ) {
    this.#nowUs = nowUs;
    this.#onText = options.onText;
    this.#lines = options.keepLines === true ? [] : undefined;
  }

  /** @param what - without a line break */
  add(who: string, what: string): void {
    this.onAdd(who, what);
    this.addStep(who, what);
  }

  /** Like `add`, for routine steps, which would bury everything else in a timeline. */
  addStep(who: string, what: string): void {
    const line = `${this.#nowUs()} ${who} ${what}\n`;
    this.#lines?.push(line);
    this.#pending += line;
    if (this.#pending.length > 0x1_0000) this.#hashPendingText();
  }

  /** The lines so far. Empty without `keepLines`. */
  get lines(): readonly string[] {
    return this.#lines ?? [];
  }

  /** SHA-256 of all lines, in hex. */
  digest(): string {
    this.#hashPendingText();
    return this.#hash.copy().digest("hex");
  }

  #hashPendingText(): void {
    this.#hash.update(this.#pending);
    this.#onText?.(this.#pending);
    this.#pending = "";
  }
}

/**
 * Reports a problem while a member's database nears `maxBytes` or fills its volume. It runs when the file reports, so
 * it needs no timer.
 */
import type { ProblemCode, ProblemReporter } from "../../env/index.ts";
import type { DatabaseSizes } from "../../metrics/index.ts";
import type { DatabaseFile } from "../member/database-file.ts";

/**
 * The database is nearly full once its usage reaches `from`, and until it drops below `until`. The alerts have the same
 * threshold.
 */
const NEARLY_FULL = { from: 0.8, until: 0.75 } as const;
const MIB = 1_024 * 1_024;
/** With less free space, even a `DELETE` may fail, because it is written to the log and the journal. */
const DELETE_BYTES_MIN = 2 * MIB;

export interface SizeWatchOptions {
  readonly name: string;
  readonly file: Pick<DatabaseFile, "stats" | "onGauges">;
  readonly problems: ProblemReporter;
}

export class SizeWatch implements DatabaseSizes {
  readonly #options: SizeWatchOptions;
  /** The `maxBytes` of each open handle. */
  readonly #limits: number[] = [];
  readonly #reported = new Set<ProblemCode>();

  constructor(options: SizeWatchOptions) {
    this.#options = options;
    options.file.onGauges = () => this.#check();
  }

  get usedBytes(): number {
    const { bytes, freeBytes = 0 } = this.#options.file.stats;
    return Math.max(0, bytes - freeBytes);
  }

  get maxBytes(): number | undefined {
    return this.#limits.length === 0 ? undefined : Math.min(...this.#limits);
  }

  get spaceBytes(): number | undefined {
    return this.#options.file.stats.spaceBytes;
  }

  /** @returns a function to call once, when the handle has closed */
  addHandle(maxBytes: number): () => void {
    this.#limits.push(maxBytes);
    this.#check();
    return () => {
      this.#limits.splice(this.#limits.indexOf(maxBytes), 1);
      this.#check();
    };
  }

  #check(): void {
    const { name, problems } = this.#options;
    const { maxBytes } = this;
    if (this.#updateFullness("group-full", maxBytes))
      problems.begin(
        "group-full",
        "",
        `database \`${name}\` uses most of the ${maxBytes} bytes that \`maxBytes\` allows: delete rows, or raise \`maxBytes\` on all members if their volumes have space`,
      );
    if (this.#updateFullness("storage-low", maxBytes === undefined ? undefined : this.spaceBytes))
      // The figures change with each write, and every new message would be logged.
      problems.begin("storage-low", "", this.#volumeText(), { isLoggedOnce: true });
  }

  /** Blames the database only if it has half of the volume's data, because deleting rows would not help otherwise. */
  #volumeText(): string {
    const { name, file } = this.#options;
    const { bytes, journalBytes, volume } = file.stats;
    const { freeBytes = 0, usedBytes = 0 } = volume ?? {};
    const sizes = `the database takes ${Math.ceil(bytes / MIB)} MiB, and the volume has ${Math.floor(freeBytes / MIB)} MiB free`;
    if (2 * (bytes + journalBytes) < usedBytes)
      return `other files have filled most of this node's volume, which leaves little space for database \`${name}\` (${sizes}): remove files outside \`dataDir\` from it, or enlarge it`;
    const fix =
      freeBytes < DELETE_BYTES_MIN
        ? "enlarge the volume, or remove other files from it"
        : "enlarge the volume, remove other files from it, or delete rows";
    return `database \`${name}\` uses most of the space that this node's volume has for it (${sizes}): ${fix}`;
  }

  /**
   * Ends the problem if there is space again.
   *
   * @returns true if the database is nearly full
   */
  #updateFullness(code: ProblemCode, limitBytes: number | undefined): boolean {
    const share = this.#reported.has(code) ? NEARLY_FULL.until : NEARLY_FULL.from;
    const isFull = limitBytes !== undefined && this.usedBytes >= share * limitBytes;
    if (isFull) this.#reported.add(code);
    else if (this.#reported.delete(code)) this.#options.problems.end(code, "");
    return isFull;
  }
}

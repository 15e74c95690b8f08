import type { Entry, Raft } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { readCommands } from "../log/batch-codec.ts";
import { decodeRun, ENTRY_COMMANDS } from "../log/entry-codec.ts";
import { type CommandPlace, doubtsIn } from "../log/failure-records.ts";

const KEPT_MAX = 256;
const PROBLEM_LASTS_MS = 300_000;

/** A command that counts as failed, although an earlier build may have applied and acknowledged it. */
export interface CommandInDoubt extends CommandPlace {
  /** The group's time when the command was appended. */
  readonly timeMs: number;
  readonly name: string;
  /** Not enumerable, because inspection clients get `inspect()` as JSON and must not see payloads. */
  readonly input: unknown;
}

/**
 * Stores and reports the commands that the log marks as in doubt, so that an operator can send them again. The mark is
 * in the log, so every member reports them, even after a rollback.
 */
export class CommandsInDoubt {
  /** The latest ones, for `inspect()`. */
  readonly kept: CommandInDoubt[] = [];
  readonly #context: Pick<MemberContext, "runtime" | "problems">;
  readonly #log: Pick<Raft, "base" | "entriesFrom">;

  constructor(context: Pick<MemberContext, "runtime" | "problems">, log: Pick<Raft, "base" | "entriesFrom">) {
    this.#context = context;
    this.#log = log;
  }

  onCommitted(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const places = doubtsIn(entry);
      if (places.length > 0) this.report(this.read(places));
    }
  }

  /** Decodes the latest of these commands from the log. */
  read(places: readonly CommandPlace[]): CommandInDoubt[] {
    return places.slice(-KEPT_MAX).flatMap((place) => this.#readCommandFromLog(place) ?? []);
  }

  /** @param commands - from this log, or from the one that a recovery replaced */
  report(commands: readonly CommandInDoubt[]): void {
    for (const command of commands) this.#keepAndReportCommand(command);
  }

  #keepAndReportCommand(command: CommandInDoubt): void {
    if (this.kept.some(({ index, ordinal }) => index === command.index && ordinal === command.ordinal)) return;
    Object.defineProperty(command, "input", { enumerable: false });
    if (this.kept.push(command) > KEPT_MAX) this.kept.shift();
    const message =
      `command \`${command.name}\` threw after a crash and has no effect, but an earlier build may have acknowledged it; ` +
      "see `commandsInDoubt` in `network.inspect()`, and send it again from one node if it is needed and its caller has not retried it";
    this.#context.problems.begin("command-in-doubt", command.name, message, { lastsMs: PROBLEM_LASTS_MS });
  }

  /** Undefined if the entry is compacted, or if this build cannot decode it. */
  #readCommandFromLog({ index, ordinal }: CommandPlace): CommandInDoubt | undefined {
    const [entry] = index > this.#log.base.index ? this.#log.entriesFrom(index, index, Number.MAX_SAFE_INTEGER) : [];
    if (entry?.kind !== ENTRY_COMMANDS) return undefined;
    const { timeMs, batches } = decodeRun(entry.data);
    let first = 0;
    for (const batch of batches) {
      if (ordinal < first + batch.count) {
        try {
          const command = readCommands(batch, this.#context.runtime.readCommand, 3)[ordinal - first];
          return command && { index, ordinal, timeMs, name: command.name, input: command.input };
        } catch {
          return undefined;
        }
      }
      first += batch.count;
    }
    return undefined;
  }
}

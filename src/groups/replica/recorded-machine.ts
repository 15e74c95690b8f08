import type { Entry } from "../../raft/index.ts";
import { inlineMessagePack } from "../../wire/index.ts";
import {
  decodeMachineRecord,
  isMachineRecord,
  isSameRecord,
  type LoggedMachine,
  type MachineRecord,
  recordedName,
} from "../log/machine-record.ts";
import type { MachineRuntime } from "../machine/runtime.ts";
import { NO_MACHINE } from "../machine/unknown-name-errors.ts";

type ReadCommand = MachineRuntime["readCommand"];

/**
 * Tracks the state machine and codec that a replica's log was written with, and compares them with those of this build.
 */
export class RecordedMachine {
  /** The record for this build. */
  readonly own: MachineRecord;
  /** The record at the last applied entry. Undefined in a log that only versions up to 0.3.0 have written. */
  current: MachineRecord | undefined;
  readonly #names: ReadonlySet<string>;
  readonly #readers: ReadonlyMap<string, ReadCommand>;
  /**
   * The codec of the commands before the first record. It is assumed to be the oldest one until `foresee` finds that
   * record.
   */
  #firstCodec: string;
  #hasForeseen = false;
  /** A command was decoded with `#firstCodec`, so that can no longer be corrected. */
  #hasReadUnrecorded = false;

  /** @param former - that of a replica of the same log */
  constructor({ name, codecName, readCommand, previous }: MachineRuntime, former?: RecordedMachine) {
    this.own = { name: recordedName(name), codec: recordedName(codecName) };
    this.#names = new Set([name, ...(previous?.names ?? [])].map(recordedName));
    const readers = [...(previous?.readers ?? []), [codecName, readCommand] as const];
    this.#readers = new Map(readers.map(([codec, read]) => [recordedName(codec), read]));
    this.#firstCodec = former === undefined ? recordedName(readers[0]?.[0] ?? codecName) : former.#firstCodec;
  }

  /** The codec of the next command in the log. */
  get codec(): string {
    return this.current?.codec ?? this.#firstCodec;
  }

  /** There is no record yet. A group that only elects a leader needs none, so that it can get a state machine later. */
  get isMissing(): boolean {
    return this.current === undefined && this.own.name !== NO_MACHINE;
  }

  /** This build has several codecs, and no record has shown yet which of them wrote the first commands. */
  get wouldGuessCodec(): boolean {
    return this.#readers.size > 1 && this.#awaitsFirstRecord;
  }

  get #awaitsFirstRecord(): boolean {
    return this.current === undefined && !this.#hasForeseen && !this.#hasReadUnrecorded;
  }

  /** What a snapshot records. */
  get forSnapshot(): MachineRecord | undefined {
    return this.isMissing ? { name: this.own.name, codec: this.codec } : this.current;
  }

  /** The decoder for the next commands. Undefined if this build lacks their codec. */
  takeReader(): ReadCommand | undefined {
    this.#hasReadUnrecorded ||= this.current === undefined;
    return this.#readers.get(this.codec);
  }

  /**
   * Looks for the first record in entries that are not applied yet.
   *
   * @throws DecodeError
   */
  foresee(entries: readonly Entry[]): void {
    const first = this.#awaitsFirstRecord ? entries.find(isMachineRecord) : undefined;
    if (first === undefined) return;
    this.#firstCodec = decodeMachineRecord(first).codecBefore;
    this.#hasForeseen = true;
  }

  /** @returns false if the commands before this record were decoded with the wrong codec */
  apply(record: LoggedMachine): boolean {
    const wasMisread = this.current === undefined && this.#hasReadUnrecorded && record.codecBefore !== this.#firstCodec;
    this.current = record;
    return !wasMisread;
  }

  /**
   * The record that a leader must append, if any.
   *
   * @param last - the last one in its log
   */
  next(last: MachineRecord | undefined = this.current): LoggedMachine | undefined {
    if (last === undefined) return this.isMissing ? { ...this.own, codecBefore: this.codec } : undefined;
    if (isSameRecord(last, this.own) || this.mismatchWith(last) !== undefined) return undefined;
    return { ...this.own, codecBefore: last.codec };
  }

  /**
   * How this build differs from what was recorded, and what to do. Undefined if it accepts that.
   *
   * @param codec - undefined if unknown
   */
  mismatchWith({ name, codec }: { readonly name: string; readonly codec?: string | undefined }): string | undefined {
    const differences: { readonly theirs: string; readonly ours: string; readonly option: string }[] = [];
    if (!this.#names.has(name)) {
      const option = `\`previousNames: [${JSON.stringify(name)}]\``;
      differences.push({ theirs: `state machine \`${name}\``, ours: `state machine \`${this.own.name}\``, option });
    }
    if (codec !== undefined && !this.#readers.has(codec)) {
      const option = `${codec === inlineMessagePack.name ? '`"default"`' : "that codec"} in \`previousCodecs\``;
      differences.push({ theirs: `codec \`${codec}\``, ours: `codec \`${this.own.codec}\``, option });
    }
    if (differences.length === 0) return undefined;
    const all = (part: "theirs" | "ours" | "option"): string => differences.map((one) => one[part]).join(" and ");
    const fix = `start the previous build or, if the change is intended, define the state machine with ${all("option")}`;
    return `${all("theirs")}, but this build has ${all("ours")}: ${fix}`;
  }
}

import { encodeMessagePack } from "../wire/index.ts";
import type { MachineCopy } from "./machine-copy.ts";

const CAPTURE_RULE = "`snapshot` must capture the whole state before it returns";
const FREEZE_RULE = "commands must get each value from the state's own methods";

/** A snapshot that is read while commands run, as with `concurrentSnapshots`. */
export interface SnapshotReading {
  /** A snapshot of the same state, during which no command ran. */
  readonly expected: readonly Uint8Array[] | undefined;
  /** Why the state could not be captured. */
  readonly refusal: string | undefined;
  /** What the option asks of this kind of state machine. */
  readonly rule: string;
  /** @returns false if there is none left */
  readChunk(): boolean;
  /**
   * Reads the rest.
   *
   * @returns undefined if a command has aborted it, after which a member would take another
   */
  finish(): readonly Uint8Array[] | undefined;
}

/** @returns undefined without `concurrentSnapshots` */
export function startReading(copy: MachineCopy): SnapshotReading | undefined {
  const captured = copy.capture();
  if (captured === undefined) return undefined;
  const chunks = captured.chunks[Symbol.iterator]();
  const read: Uint8Array[] = [];
  const readChunk = (): boolean => {
    const next = captured.abortReason === undefined ? chunks.next() : undefined;
    return next !== undefined && next.done !== true && read.push(encodeMessagePack(next.value, 2, "state").bytes) > 0;
  };
  return {
    expected: copy.snapshot(),
    refusal: captured.abortReason,
    rule: captured.plainState === undefined ? CAPTURE_RULE : FREEZE_RULE,
    readChunk,
    finish: () => {
      while (readChunk());
      captured.release();
      return captured.abortReason === undefined ? read : undefined;
    },
  };
}

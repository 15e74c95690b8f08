import type { Index } from "../../raft/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";

const STAGES = ["checking", "sound", "differs", "halted"] as const;
const FLAG = { exact: 1, accepts: 2 } as const;

/** What a member has found out about its replay of the log. See `divergence/history-guard.ts`. */
export interface HistoryStatus {
  /** `sound` means only that it found no difference. `halted` is for any other cause than a difference. */
  readonly stage: (typeof STAGES)[number];
  /** The last takeover that its state includes, or 0. */
  readonly takeoverIndex: Index;
  /** If it differs: the index of the latest state that it has stored, which needs no replay. Otherwise 0. */
  readonly keptIndex: Index;
  /** If it differs: it saved its state at its last stop. If it is sound: its replay was checked. */
  readonly isExact: boolean;
  /** It differs, and an operator has accepted that. */
  readonly accepts: boolean;
}

export function isSameHistory(a: HistoryStatus | undefined, b: HistoryStatus | undefined): boolean {
  const isSameState = a?.stage === b?.stage && a?.takeoverIndex === b?.takeoverIndex && a?.keptIndex === b?.keptIndex;
  return isSameState && a?.isExact === b?.isExact && a?.accepts === b?.accepts;
}

export function writeHistory(writer: ByteWriter, status: HistoryStatus): void {
  writer.u8(STAGES.indexOf(status.stage)).u8((status.isExact ? FLAG.exact : 0) | (status.accepts ? FLAG.accepts : 0));
  writer.varint(status.takeoverIndex).varint(status.keptIndex);
}

/**
 * An unknown stage counts as `halted`, which never leads to a takeover.
 *
 * @throws DecodeError
 */
export function readHistory(reader: ByteReader): HistoryStatus {
  const stage = STAGES[reader.u8()] ?? "halted";
  const flags = reader.u8();
  const indexes = { takeoverIndex: reader.varint(), keptIndex: reader.varint() };
  return { stage, ...indexes, isExact: (flags & FLAG.exact) !== 0, accepts: (flags & FLAG.accepts) !== 0 };
}

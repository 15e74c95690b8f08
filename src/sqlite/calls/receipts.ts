/**
 * Receipts for writes that are committed, but whose result this member's thread has not reported. The group no longer
 * tracks those, so the receipt names the position. It also names the incarnation, because positions repeat after a
 * restore or a recovery.
 */
import { type MosaikError, mosaikError, type Receipt } from "../../env/index.ts";

const PATTERN = /^d1\.([0-9a-f]{64})\.([1-9][0-9]{0,14})$/;

export interface CommittedWrite {
  readonly incarnation: string;
  readonly position: number;
}

export function receiptOf({ incarnation, position }: CommittedWrite): Receipt {
  return `d1.${incarnation}.${position}` as Receipt;
}

/** Undefined for anything else, such as a receipt of the group. */
export function committedWriteOf(receipt: unknown): CommittedWrite | undefined {
  const [, incarnation, position] = (typeof receipt === "string" ? PATTERN.exec(receipt) : null) ?? [];
  return incarnation === undefined ? undefined : { incarnation, position: Number(position) };
}

export function resultUnknown(receipt: Receipt, position: number, cause?: unknown): MosaikError {
  return mosaikError(
    "outcome-unknown",
    "the write was committed, but this member does not know whether SQLite rejected it",
    {
      outcome: "unknown",
      details: { receipt, position },
      hidden: { rejected: [] },
      cause,
    },
  );
}

import { badOption, type Receipt } from "../../env/index.ts";
import type { SessionIndex } from "./session-table.ts";

/**
 * The content of a receipt, which identifies one batch of one session. The key distinguishes that session from one with
 * the same index in another incarnation.
 */
export interface ReceiptParts {
  readonly key: string;
  readonly session: SessionIndex;
  readonly number: number;
  /** The number of commands in the batch. */
  readonly count: number;
}

const PATTERN = /^m1\.([0-9a-f]{32})\.([1-9][0-9]{0,15})\.([1-9][0-9]{0,15})\.([1-9][0-9]{0,5})$/;

export function encodeReceipt({ key, session, number, count }: ReceiptParts): Receipt {
  return `m1.${key}.${session}.${number}.${count}` as Receipt;
}

/** @throws `bad-option` if the value is not a receipt */
export function decodeReceipt(receipt: unknown): ReceiptParts {
  const [, key = "", session, number, count] = (typeof receipt === "string" ? PATTERN.exec(receipt) : null) ?? [];
  const parts = { key, session: Number(session), number: Number(number), count: Number(count) };
  if (Number.isSafeInteger(parts.session) && Number.isSafeInteger(parts.number)) return parts;
  throw badOption("receipt", "must be the `details.receipt` of an `outcome-unknown`");
}

/**
 * Sessions ensure that each command is applied only once. Each process numbers its commands within a session, and every replica tracks which numbers it has
 * applied. A receipt identifies a command, so that its outcome can be looked up later.
 */
export { decodeReceipt, encodeReceipt, type ReceiptParts } from "./receipts.ts";
export { encodeSessions, readSessions } from "./session-codec.ts";
export { type BatchOutcome, type SessionIndex, type SessionRecord, SessionTable } from "./session-table.ts";

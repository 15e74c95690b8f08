/**
 * A command that concerns the writer lock: a seed, the byte 0x80 in place of the version, one byte with its kind, and a
 * slot's id in eight bytes. A `commit`, a `resend` and a `pass` continue with a whole SQL command. The steps need
 * version 2, and `pass` needs version 4.
 */
import { CALLER_BYTES, SEED_BYTES } from "../sql/command-format.ts";
import { bufferOf } from "../sql/pages.ts";

/**
 * `resend` and `leave` act on the slot of a process's plain writes, and the others on a transaction's. A new kind needs
 * a new version.
 */
const KINDS = ["acquire", "renew", "release", "commit", "resend", "leave", "pass"] as const;
/** The latest version of the state machine. Its SQL commands are those of version 3. */
export const FIRST_VERSION_WITH_PASS = 4;
const MARK = 0x80;
/** An id can be a position, which is above 2 ** 48 after a restore. */
const ID_BYTES = 8;
const HEAD_BYTES = SEED_BYTES + 2 + ID_BYTES;
const NO_COMMAND = new Uint8Array(0);

export interface LockStep {
  readonly kind: (typeof KINDS)[number];
  readonly id: number;
  /** Empty unless it is a `commit`, a `resend` or a `pass`. */
  readonly command?: Uint8Array;
}

export function encodeLockStep(caller: Uint8Array, { kind, id, command = NO_COMMAND }: LockStep): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES + command.length);
  bytes.set(caller);
  bytes.set([MARK, KINDS.indexOf(kind)], SEED_BYTES);
  bufferOf(bytes).writeBigUInt64LE(BigInt(id), SEED_BYTES + 2);
  bytes.set(command, HEAD_BYTES);
  return bytes;
}

/** Returns undefined if the bytes are not a lock step, such as an ordinary SQL command. */
export function decodeLockStep(bytes: Uint8Array): Required<LockStep> | undefined {
  const kind = bytes[SEED_BYTES] === MARK && bytes.length >= HEAD_BYTES && KINDS[bytes[SEED_BYTES + 1] as number];
  if (!kind) return undefined;
  const id = Number(bufferOf(bytes).readBigUInt64LE(SEED_BYTES + 2));
  return Number.isSafeInteger(id) ? { kind, id, command: bytes.subarray(HEAD_BYTES) } : undefined;
}

/** The id of the process in whose name a command was sent. */
export function ownerOf(bytes: Uint8Array): string {
  return bufferOf(bytes).toString("hex", 0, CALLER_BYTES);
}

/** Like `ownerOf`, but undefined for a step that the leader may have sent in the name of a crashed process. */
export function authorOf(bytes: Uint8Array): string | undefined {
  const kind = decodeLockStep(bytes)?.kind;
  return kind === "release" || kind === "leave" ? undefined : ownerOf(bytes);
}

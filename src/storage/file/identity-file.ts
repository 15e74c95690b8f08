import { type Env, mosaikError } from "../../env/index.ts";
import { ID_BYTES } from "../../identity/index.ts";
import { crc32c } from "./crc32c.ts";
import { type FileSystem, readWhole, writeWhole } from "./file-system.ts";
import { startError } from "./translate-errors.ts";

export const IDENTITY = "identity";
const MAGIC = Buffer.from("mosaikid");
const VERSION = 1;
/** Magic, version, three zeros, the secret, and a CRC32C. */
const FILE_BYTES = MAGIC.length + 4 + ID_BYTES + 4;

/**
 * Returns the 32 secret bytes of the node's identity. If the directory has none, they are generated and stored durably,
 * in a file that only its owner can read (0600).
 *
 * @throws `storage-failed` if the file is unreadable or corrupt, because a new identity would silently turn the node
 * into a different peer; `storage-full` if there is no space for a new file
 */
export async function loadOrCreateSecret(files: FileSystem, env: Env, directory: string): Promise<Uint8Array> {
  const path = `${directory}/${IDENTITY}`;
  try {
    const found = await readWhole(files, path, FILE_BYTES);
    if (found !== undefined) {
      // After a crash the file's name may not be durable yet.
      await files.syncDirectory(directory);
      return decodeSecret(found, path);
    }
    const secret = env.random.bytes(ID_BYTES);
    await writeWhole(files, { folder: directory, name: IDENTITY }, encodeSecret(secret));
    return secret;
  } catch (cause) {
    throw startError(cause, path);
  }
}

/** True if these are the contents of such a file. */
export function isIdentityFile(bytes: Buffer): boolean {
  return bytes.length === FILE_BYTES && MAGIC.equals(bytes.subarray(0, MAGIC.length));
}

/** True if the directory has the identity of another node. */
export async function isOtherIdentity(files: FileSystem, directory: string, secret: Uint8Array): Promise<boolean> {
  try {
    const found = await readWhole(files, `${directory}/${IDENTITY}`, FILE_BYTES);
    return found !== undefined && !encodeSecret(secret).equals(found);
  } catch (cause) {
    // The file is longer than ours.
    if (cause instanceof RangeError) return true;
    throw cause;
  }
}

/** Restores the file if it was deleted. Otherwise the node would restart as a different peer. */
export async function restoreSecret(files: FileSystem, directory: string, secret: Uint8Array): Promise<void> {
  if ((await files.list(directory)).includes(IDENTITY)) return;
  await writeWhole(files, { folder: directory, name: IDENTITY }, encodeSecret(secret));
}

/** @internal */
export function encodeSecret(secret: Uint8Array): Buffer {
  const bytes = Buffer.alloc(FILE_BYTES);
  MAGIC.copy(bytes);
  bytes.writeUInt8(VERSION, MAGIC.length);
  bytes.set(secret, MAGIC.length + 4);
  bytes.writeUInt32LE(crc32c(bytes, 0, FILE_BYTES - 4), FILE_BYTES - 4);
  return bytes;
}

/** @internal */
export function decodeSecret(bytes: Buffer, path: string): Uint8Array {
  const isWhole =
    bytes.length === FILE_BYTES &&
    bytes.subarray(0, MAGIC.length).equals(MAGIC) &&
    bytes.readUInt32LE(FILE_BYTES - 4) === crc32c(bytes, 0, FILE_BYTES - 4) &&
    bytes.readUInt8(MAGIC.length) === VERSION;
  if (!isWhole) throw mosaikError("storage-failed", "the identity file is corrupt", { details: { path } });
  return new Uint8Array(bytes.subarray(MAGIC.length + 4, MAGIC.length + 4 + ID_BYTES));
}

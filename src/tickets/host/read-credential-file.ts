import { Buffer } from "node:buffer";
import { closeSync, constants, fstatSync, openSync, readSync } from "node:fs";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { fieldAt } from "../validation-helpers.ts";

/**
 * Reads and trims a small credential file, without caching. The read is synchronous, so that a validator can return in
 * the same tick.
 *
 * @param name - what messages call the file
 * @throws TicketObjection, undecided
 */
export function readSmallFile(path: string, name = path): string {
  const failure = (why: string): TicketObjection =>
    new TicketObjection(`${name} cannot be read (${why})`, { isUndecided: true });
  let file: number | undefined;
  try {
    // Without `O_NONBLOCK`, opening a named pipe would block the process until something writes to it.
    file = openSync(path, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0));
    const stats = fstatSync(file);
    if (!stats.isFile()) throw failure("not a regular file");
    if (stats.size > LIMITS.ticketSourceBytesMax) throw failure("it is too large");
    const bytes = Buffer.alloc(stats.size);
    return bytes.toString("utf8", 0, readSync(file, bytes, 0, bytes.length, 0)).trim();
  } catch (cause) {
    // Node's error is dropped because it contains the path.
    throw TicketObjection.is(cause) ? cause : failure(`${fieldAt(cause, "code")}`);
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

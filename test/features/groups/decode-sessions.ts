import type { SessionTable } from "../../../src/groups/log/session-table.ts";
import { readSessions } from "../../../src/groups/log/session-table-codec.ts";

/** Runs `readSessions` to its end. */
export function decodeSessions(bytes: Uint8Array): SessionTable {
  const walk = readSessions(bytes);
  for (;;) {
    const step = walk.next();
    if (step.done === true) return step.value;
  }
}

import { logIgnoredOption } from "../../env/index.ts";
import type { Access } from "../member/access-types.ts";

const USE_SYNC = "reads of collections are local, so await `group.sync()` first to see every earlier write";

/**
 * Logs the options that a JavaScript caller passed to a local read, which takes none. Anything but an object is left
 * alone, because `keys.map(map.get, map)` passes an index.
 */
export function logReadOptions(access: Access, method: string, options: unknown): void {
  if (typeof options !== "object" || options === null) return;
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined)
      logIgnoredOption(access.logger, method, name, name === "consistency" ? USE_SYNC : undefined);
  }
}

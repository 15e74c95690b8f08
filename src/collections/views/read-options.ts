import { badOption } from "../../env/index.ts";

const USE_SYNC = "reads of collections are local, so await `group.sync()` first to see every earlier write";

/**
 * A local read takes no options. Anything but an object is left alone, because `keys.map(map.get, map)` passes an
 * index.
 *
 * @throws `bad-option`
 */
export function checkReadOptions(method: string, options: unknown): void {
  if (typeof options !== "object" || options === null) return;
  for (const name of Object.keys(options))
    throw badOption(name, `is not supported by \`${method}\`: ${name === "consistency" ? USE_SYNC : "remove it"}`);
}

import { hash, UniqueId } from "../../identity/index.ts";

/** Derives a group's ID from its name. Inspection clients use this too, without loading the rest of the groups code. */
export function groupIdOf(network: UniqueId, name: string): UniqueId {
  return UniqueId.derive(network, UniqueId.toBytes(hash(name)));
}

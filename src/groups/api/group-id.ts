import { hash, UniqueId } from "../../identity/index.ts";

/** The id of a group, which all members make from its name. Visitors make it too, without the code of groups. */
export function groupIdOf(network: UniqueId, name: string): UniqueId {
  return UniqueId.derive(network, UniqueId.toBytes(hash(name)));
}

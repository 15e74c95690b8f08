import { describePeer, type PeerDirectory } from "../discovery/index.ts";
import type { ProblemReporter } from "../env/index.ts";
import type { Transport } from "../transport/index.ts";

/**
 * Reports a peer that advertises the same address as this relay. Each leg of a circuit is a new connection, so a load
 * balancer sends it to a node that does not know its token.
 */
export function reportSharedAddress(
  directory: PeerDirectory,
  { localAddresses }: Transport,
  problems: ProblemReporter,
): void {
  const { self } = directory;
  // Loopback and private addresses repeat, so only those from `advertise` count.
  // Two different names for one load balancer go unnoticed.
  const external = self.addresses.filter((address) => !localAddresses.includes(address));
  for (const { id, addresses } of external.length === 0 ? [] : directory.peers()) {
    const shared = external.find((address) => addresses.includes(address));
    const entry = directory.get(id);
    if (shared === undefined || entry === undefined) continue;
    // An entry from before this relay's start may belong to a crashed process that it has replaced.
    if (entry.version.startMs < self.version.startMs && entry.relays?.includes(self.id) !== true) continue;
    const cause = `this relay and ${describePeer(id, entry)} advertise the same address (${shared}), so relayed connections reach the wrong node`;
    const fix = "set `advertise` to each relay's own address, and use a load balancer only in `bootstrap`";
    return problems.begin("unreachable", "relay", `${cause}: ${fix}`);
  }
  problems.end("unreachable", "relay");
}

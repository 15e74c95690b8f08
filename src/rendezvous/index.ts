/**
 * Finds the nodes of a network without an address: `bootstrap: "mdns"` on the local network, and `bootstrap: "dht"`
 * through the Mainline DHT.
 *
 * Both publish records under a key that is derived from the network's name and secret. A record names a peer id, and
 * TLS checks that id before the hello, so a replayed record never yields a proof of the secret. Any host can send
 * packets to these sockets.
 *
 * `mdns/`, `dht/` and the real host are loaded only when a node uses them.
 */
import type { OpenRendezvous, RendezvousItem } from "../discovery/index.ts";
import { type SearchCode, SearchPerSecret } from "./search-per-secret.ts";
import type { Searcher } from "./types.ts";

export { keyOf } from "./search-per-secret.ts";
export type { Searcher, SearchOptions } from "./types.ts";

export type LoadSearch = (kind: RendezvousItem["kind"]) => Promise<SearchCode>;

export const loadRealSearch: LoadSearch = async (kind) => {
  const { REAL_HOST } = await import("./real-host.ts");
  const { startSearch } = await (kind === "mdns" ? import("./mdns/index.ts") : import("./dht/index.ts"));
  return { ...REAL_HOST, start: startSearch };
};

export function rendezvousOf(searcher: Searcher, load: LoadSearch): OpenRendezvous {
  return (item, onChange, isUnreachable) =>
    new SearchPerSecret(item, searcher, () => load(item.kind), onChange, isUnreachable);
}

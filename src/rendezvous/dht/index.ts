/**
 * `bootstrap: "dht"`: a read-only client of the Mainline DHT (BEP 5, 42, 43 and 44). See docs/internals/discovery.md.
 *
 * `bencode` and `messages` are the wire format, `queries` adds timeouts, and `traffic-budget` rate limits.
 * `bootstrap-routers` enters the DHT, and `lookup` finds the nodes around a target.
 * `records` encrypts what a node publishes, and `slots` decides which records count and where to write. `client` reads
 * and writes all slots, and `search` decides when. `record-watch` restores a record that a private DHT has lost.
 *
 * A node takes a free slot, or else displaces a node that it has failed to dial. A relay may also displace any node
 * that is not a relay, so that nodes behind NAT cannot fill all slots. Records are renewed every 3 minutes, and expire
 * after 10. After a crash, a lone node with a new id therefore waits for its previous record to expire, whereas one
 * that keeps its id replaces it.
 *
 * A writer reads its record back after 5 s, and only then settles. Two cases need more:
 *
 * - A write that took longer than those 5 s may have erased the record of a node that had already settled. Its writer
 *   stays unsettled for 4 minutes, in which that node writes again. If the late writer closes before that, a third node
 *   sees neither.
 * - A small private DHT loses all records when it restarts. Nodes there check their record every 10 s and restore it. A
 *   search settles only 22 s after its own record was last missing, so running nodes come first.
 *
 * libtorrent bans an address that sends too much, so all searches of a node share a traffic budget. With these waits, a
 * simulated lone node settles after 16 s in the public DHT, and after 23 to 46 s in a private one.
 *
 * If more than four nodes share an IP address in a private DHT, its routers need a higher `dht_block_ratelimit`. With
 * one of two routers down, nodes still meet, but a lone one forms no group.
 */
import type { SearchOptions } from "../types.ts";
import { DhtSearch } from "./search.ts";

export { distanceOf } from "./addresses-and-ids.ts";
// The simulated DHT of the tests speaks the same wire format.
export { type Bencoded, bdecode, bencode, type Encodable } from "./bencode.ts";
export { type Item, signedBytesOf, targetOf } from "./messages.ts";
export type { DhtSearch, ListedRecord } from "./search.ts";

export function startSearch(options: SearchOptions): DhtSearch {
  return new DhtSearch(options);
}

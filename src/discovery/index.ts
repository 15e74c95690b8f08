/**
 * Discovery: lets each node of a network find all the others.
 *
 * Every peer signs an entry about itself: its addresses, tags, attributes and groups. Entries spread over persistent
 * links between neighbours. A node pushes each new entry to all its neighbours immediately. Neighbours compare digests
 * of their catalogs at each new link, and every few seconds, and so find what a push missed. All nodes therefore
 * converge on the same catalog, and lookups are local.
 *
 * Folders, each of which imports only those above it:
 *
 * - `catalog/`: signed entries, the catalog of all peers, and the digest that compares two catalogs. Pure.
 * - `options/`: what users pass and see: peers, rules that select them, tickets, bootstrap addresses.
 * - `gossip/`: messages between neighbours, the links that carry them, and what to forward.
 * - `admission/`: which peers satisfy a rule, the entrance that new links pass, and the renewal of our own tickets.
 * - `dialling/`: which peers this node dials, and when.
 * - `reachability/`: whether others reach this node at its addresses.
 * - `round-trips/`: how long a round trip to a peer takes.
 *
 * `driver.ts` connects these parts and runs their timers. `peer-directory.ts` exposes the catalog to the layers above,
 * `discovery.ts` exposes it to users. `create-discovery.ts` creates all of them.
 */

export {
  ADMITTED,
  areSameTickets,
  bareCredentials,
  type Credentials,
  evaluate,
  evaluateTickets,
  type NetworkGate,
  type PeerVerdict,
  QUESTION_MS_MAX,
  REFUSED_AGAIN_MS,
  type RuleWatch,
  TicketRenewal,
  UNDECIDED_AGAIN_MS,
} from "./admission/index.ts";
export {
  Catalog,
  type CatalogRecord,
  checkDeparture,
  compareVersions,
  type Departure,
  type DirectoryChange,
  decodeSignedEntry,
  type EntryVersion,
  isNodeName,
  LocalEntry,
  type Now,
  type PeerEntry,
  type SignedEntry,
  signDeparture,
  type Ticket,
} from "./catalog/index.ts";
export { createDiscovery, type DiscoveryOptions, type DiscoveryService } from "./create-discovery.ts";
export { asSiblings, type FoundAddress, type OpenRendezvous, type Rendezvous } from "./dialling/index.ts";
export type { Discovery, PeerCount, PeerEvent } from "./discovery.ts";
export {
  DISCOVERY_PROTOCOL,
  DuplicateIdentity,
  decodeDigest,
  decodeNews,
  decodeTickets,
  encodeDigest,
  encodeNews,
  encodeTickets,
  FRAME,
  GOSSIP_FRAMES,
  Gossip,
  type GossipEffect,
  type GossipInit,
  type News,
  newCounters,
} from "./gossip/index.ts";
export {
  type AdmissionRule,
  type Advertisement,
  type Attributes,
  adviceOnAddress,
  asList,
  type BootstrapFunction,
  checkAdmissionRule,
  checkAttributes,
  checkBootstrap,
  checkRule,
  checkTags,
  checkTicketSources,
  describePeer,
  fits,
  isLabelOf,
  isRendezvous,
  isRestrictive,
  issueTickets,
  labelPeers,
  type NamedPeer,
  Peer,
  type PeerRule,
  type RendezvousItem,
  splitAddresses,
  TicketObjection,
  type TicketRule,
  type TicketSource,
  type TicketValidator,
} from "./options/index.ts";
export { type PeerDirectory, RELAY_WAIT_MS } from "./peer-directory.ts";
export { PROBE_PROTOCOL } from "./round-trips/index.ts";

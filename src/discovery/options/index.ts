/** What users pass in and get back: option validation, peers, the rules that select them, and tickets. */
export { adviceOnAddress } from "./address-advice.ts";
export {
  type Advertisement,
  asList,
  type BootstrapAddress,
  type BootstrapFunction,
  type BootstrapOption,
  checkAdvertisement,
  checkAttributes,
  checkBootstrap,
  checkPeerRule,
  checkTags,
  isRendezvous,
  parseAddresses,
  type RendezvousItem,
  splitAddresses,
} from "./options.ts";
export { isLabelOf, labelPeers, type NamedPeer } from "./peer-display-names.ts";
export {
  type Activities,
  type Attributes,
  areSameActivities,
  describePeer,
  fits,
  makePeer,
  Peer,
  type PeerRule,
  unmeasuredPeer,
} from "./peer-snapshot.ts";
export {
  type AdmissionRule,
  checkAdmissionRule,
  checkRule,
  checkTicketSources,
  checkTickets,
  isRestrictive,
  issueTicket,
  issueTickets,
  TicketObjection,
  type TicketRule,
  type TicketSource,
  type TicketValidator,
} from "./ticket-rules.ts";

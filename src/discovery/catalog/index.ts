/** The catalog holds the signed entries of all peers. Digests let two nodes compare their catalogs. */
export { Catalog, type CatalogRecord, type MergeResult, type Now, type RejectReason } from "./catalog.ts";
export { answerDigest, type DigestItem, type DigestRange, openDigest, splitRanges } from "./digest.ts";
export {
  attributesBytes,
  checkDeparture,
  decodeEntry,
  decodeSignedEntry,
  differOnlyInUpdate,
  isKnownForm,
  isNodeName,
  isTagText,
  isWellFormed,
  peekEntry,
  readTickets,
  signDeparture,
  storePrefixOf,
  writeTickets,
} from "./entry.ts";
export { BEST_EFFORT_FIELDS, isSameContent, type LocalContent, LocalEntry, sortedTickets } from "./local-entry.ts";
export { type SignatureCache, signatureCacheOf } from "./signature-cache.ts";
export type {
  ConsumerCount,
  Departure,
  DirectoryChange,
  EntryVersion,
  PeerEntry,
  SignedEntry,
  Ticket,
} from "./types.ts";
export { compareVersions, isNewer } from "./version.ts";

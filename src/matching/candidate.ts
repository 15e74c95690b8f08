import {
  type Attributes,
  areSameTickets,
  compareVersions,
  type EntryVersion,
  type Peer,
  type Ticket,
} from "../discovery/index.ts";

/** The newest known state of a peer. */
export interface Candidate {
  readonly peer: Peer;
  /** The version of the entry that `peer` and `tickets` come from. A new round trip does not change it. */
  readonly version: EntryVersion;
  /** Sorted, as in the entry. */
  readonly tickets: readonly Ticket[];
  /** Whether the `maxRttMs` of the whole node excludes the peer. */
  readonly isTooFar?: boolean;
}

/** Whether ticket validators see no difference. A renewed entry, or one with other addresses, needs no new verdict. */
export function isSameToValidators(a: Candidate, b: Candidate): boolean {
  return (
    areSameTickets(a.tickets, b.tickets) &&
    hasSameTags(a.peer.tags, b.peer.tags) &&
    hasSameAttributes(a.peer.attributes, b.peer.attributes)
  );
}

/** Whether the peer restarted between the two. */
export function hasRestarted(a: Candidate, b: Candidate): boolean {
  return a.version.startMs !== b.version.startMs;
}

export function isOlder(a: Candidate, b: Candidate): boolean {
  return compareVersions(a.version, b.version) < 0;
}

function hasSameTags(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((tag) => b.has(tag));
}

function hasSameAttributes(a: Attributes, b: Attributes): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => Object.hasOwn(b, name) && a[name] === b[name]);
}

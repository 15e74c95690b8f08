/** Totals since the start. The network's metrics read them. */
export interface DiscoveryCounters {
  dials: number;
  linksUp: number;
  linksDown: number;
  framesReceived: number;
  /** Frames that could not be decoded. Each closed its link. */
  badFrames: number;
  digests: number;
  /** Entries with a valid signature. */
  entriesVerified: number;
  /** Entries that were known already. Their signatures were not verified again. */
  entriesKnown: number;
  entriesRejected: number;
  /** Entries of a format that this version of mosaik cannot read. */
  entriesSkipped: number;
  peersJoined: number;
  peersLeft: number;
  identityConflicts: number;
}

export function newCounters(): DiscoveryCounters {
  return {
    dials: 0,
    linksUp: 0,
    linksDown: 0,
    framesReceived: 0,
    badFrames: 0,
    digests: 0,
    entriesVerified: 0,
    entriesKnown: 0,
    entriesRejected: 0,
    entriesSkipped: 0,
    peersJoined: 0,
    peersLeft: 0,
    identityConflicts: 0,
  };
}

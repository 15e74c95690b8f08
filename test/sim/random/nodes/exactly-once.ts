/** The outcomes of commands that each have their own id, and the ids that the members have counted. */
export interface Deliveries {
  readonly acknowledged: ReadonlySet<string>;
  readonly unknown: ReadonlySet<string>;
  /** By living member, how often it counted each id. */
  readonly members: ReadonlyMap<string, ReadonlyMap<string, number>>;
}

export interface DeliveryReport {
  /** Acknowledged ids that some member lacks. */
  readonly lost: readonly string[];
  /** Ids that some member counted more than once. */
  readonly duplicated: readonly string[];
  /** Ids that some member counted although they were never sent, or had definitely failed. */
  readonly phantom: readonly string[];
  /** The number of ids with an unknown outcome that were applied. */
  readonly unknownApplied: number;
}

/** Checks that each member counted each acknowledged id once, each unknown id at most once, and no other id. */
export function checkExactlyOnce({ acknowledged, unknown, members }: Deliveries): DeliveryReport {
  const [lost, duplicated, phantom, applied] = [0, 1, 2, 3].map(() => new Set<string>()) as [
    Set<string>,
    Set<string>,
    Set<string>,
    Set<string>,
  ];
  for (const counts of members.values()) {
    for (const id of acknowledged) if (!counts.has(id)) lost.add(id);
    for (const [id, count] of counts) {
      if (count !== 1) duplicated.add(id);
      if (unknown.has(id)) applied.add(id);
      else if (!acknowledged.has(id)) phantom.add(id);
    }
  }
  return {
    lost: [...lost].sort(),
    duplicated: [...duplicated].sort(),
    phantom: [...phantom].sort(),
    unknownApplied: applied.size,
  };
}

import { assert } from "../env/index.ts";

/** Intervals and limits of discovery. Nodes with different settings work together. */
export interface DiscoverySettings {
  /**
   * The number of links that a node dials proactively. In a network that is no larger, all nodes are linked to all
   * others.
   */
  readonly neighboursMax: number;
  /** With more links than this, including those that others dialled, a node asks some neighbours to leave. */
  readonly linksMax: number;
  /** A peer expires after this time without a sign of life. */
  readonly expireAfterMs: number;
  /** A peer whose link was lost has left if all dials fail for this long. */
  readonly unreachableAfterMs: number;
  /**
   * A node announces that it is alive at this interval, give or take half. `announceMsOf` makes it longer in a large
   * network.
   */
  readonly announceMs: number;
  /**
   * A node compares catalogs with a random neighbour at this interval, give or take half. `antiEntropyMsOf` makes it
   * longer in a large network.
   */
  readonly antiEntropyMs: number;
  /** A node looks for expired peers and missing links at this interval. */
  readonly sweepMs: number;
}

export const DEFAULT_SETTINGS: DiscoverySettings = {
  neighboursMax: 6,
  linksMax: 32,
  expireAfterMs: 300_000,
  unreachableAfterMs: 10_000,
  announceMs: 45_000,
  antiEntropyMs: 5_000,
  sweepMs: 1_000,
};

/**
 * The interval of announcements. It grows with the network from 64 to 170 peers. It must not grow further, because
 * it must stay well below the time after which peers forget an inactive node.
 */
export function announceMsOf({ announceMs }: DiscoverySettings, peers: number): number {
  return Math.ceil(announceMs * Math.min(8 / 3, Math.max(1, peers / 64)));
}

/**
 * The interval of comparisons. Above 32 peers it grows by `antiEntropyMs` with each doubling of the network, because
 * comparisons only find what the push has missed.
 */
export function antiEntropyMsOf({ antiEntropyMs }: DiscoverySettings, peers: number): number {
  const doublings = 32 - Math.clz32(Math.max(0, peers - 1));
  return antiEntropyMs * Math.max(1, doublings - 4);
}

/** Completes settings with the defaults. Users cannot change them, so invalid ones are a bug in the caller. */
export function makeSettings(given: Partial<DiscoverySettings> = {}): DiscoverySettings {
  const settings = { ...DEFAULT_SETTINGS, ...given };
  for (const value of Object.values(settings)) assert(value > 0, "discovery settings must be positive");
  assert(settings.neighboursMax < settings.linksMax, "`linksMax` must be greater than `neighboursMax`");
  return settings;
}

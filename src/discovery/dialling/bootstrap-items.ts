import { CapturedContext, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { isLoopbackAddress } from "../../transport/index.ts";
import type { BootstrapOption } from "../options/index.ts";
import type { FoundAddress } from "./find-addresses.ts";
import type { Rendezvous } from "./rendezvous-types.ts";

/** A failed dial showed that no peer of this network is at an address. */
export interface Absence {
  readonly atMs: number;
  /** The connection was refused or reached a different peer. Otherwise a different network answered. */
  readonly isRefusal: boolean;
}

/** One address at which a peer may answer. */
export interface BootstrapSource extends FoundAddress {
  /** The last dial led to this node itself. */
  isSelf: boolean;
  hasAnswered: boolean;
  /** The peer that answered last. */
  peer: PeerId | undefined;
  /** Dials in a row that failed. */
  failures: number;
  /** Dials in a row that led to this node itself. */
  selfDials: number;
  /** Links in a row that broke within `STEADY_MS`. */
  breaks: number;
  /** The last dial failed because of our tickets or our secret. */
  isRefused: boolean;
  /** The last dial did not reach the peer, which therefore may not exist. */
  isSilent: boolean;
  /** Undefined unless the last dial showed that. */
  absence: Absence | undefined;
  /** When the first of the failed dials in a row ended. */
  failedMs: number;
  /** When the last dial started. */
  dialledMs: number;
  /** When a group started to wait for this source. Undefined unless every dial since then has met silence. */
  awaitedMs: number | undefined;
  /** The peer is back after an outage. Until this time, the nodes that knew it may not have reconnected. */
  settlesMs: number;
  isDialling: boolean;
  timer: Timer | undefined;
}

/** One item of the option `bootstrap`, and all addresses that it stands for now. */
export interface BootstrapItem {
  readonly item: BootstrapOption;
  /** The item as problems and `inspect()` show it. */
  readonly text: string;
  /** By `keyOf`. */
  sources: ReadonlyMap<string, BootstrapSource>;
  /** The search of `mdns` or `dht`, once it has started. */
  rendezvous: Rendezvous | undefined;
  /** The async context of the call that passed the item, in which a function runs. */
  readonly context: CapturedContext;
  isLookingUp: boolean;
  /** When the last lookup ended. `-Infinity` before the first one. */
  lookedUpMs: number;
  /** Lookups in a row that failed. */
  failures: number;
  timer: Timer | undefined;
  /** Why the item leads to no peer, as the problem `no-bootstrap` reports. Undefined: it does, or still may. */
  problem: string | undefined;
}

export function newItem(item: BootstrapItem["item"], place: number): BootstrapItem {
  return {
    item,
    text: typeof item === "function" ? `function ${place + 1}` : item.text,
    sources: new Map(),
    rendezvous: undefined,
    context: new CapturedContext(),
    isLookingUp: false,
    lookedUpMs: Number.NEGATIVE_INFINITY,
    failures: 0,
    timer: undefined,
    problem: undefined,
  };
}

/** Private addresses repeat, so several peers may have the same one. */
export function keyOf({ id, address }: FoundAddress): string {
  return `${id}@${address}`;
}

export function newSource({ address, id }: FoundAddress): BootstrapSource {
  return {
    address,
    id,
    isSelf: false,
    hasAnswered: false,
    peer: undefined,
    failures: 0,
    selfDials: 0,
    breaks: 0,
    isRefused: false,
    isSilent: false,
    absence: undefined,
    failedMs: 0,
    dialledMs: Number.NEGATIVE_INFINITY,
    awaitedMs: undefined,
    settlesMs: Number.NEGATIVE_INFINITY,
    isDialling: false,
    timer: undefined,
  };
}

/**
 * Whether an item leads only to this node. `localhost` has two addresses, and a node may listen at one of them only.
 */
export function isOurselves({ sources, rendezvous }: BootstrapItem): boolean {
  const all = [...sources.values()];
  if (rendezvous !== undefined) return rendezvous.isSettled && all.every(({ isSelf, isSilent }) => isSelf || isSilent);
  const isLocal = all.some(({ isSelf, address }) => isSelf && isLoopbackAddress(address));
  return all.length > 0 && all.every((source) => source.isSelf || (isLocal && isRefusedHere(source)));
}

/** Whether the peer answers at none of the addresses that a search has found for it. */
export function isUnreachable({ sources }: BootstrapItem, peer: PeerId): boolean {
  return [...sources.values()].every(({ id, isSelf, isSilent }) => id !== peer || isSelf || isSilent);
}

/** Whether nothing answers at this loopback address. */
function isRefusedHere({ address, failures, hasAnswered }: BootstrapSource): boolean {
  return isLoopbackAddress(address) && failures > 0 && !hasAnswered;
}

export function sourcesOf(items: readonly BootstrapItem[]): readonly BootstrapSource[] {
  return items.flatMap((bootstrap) => [...bootstrap.sources.values()]);
}

/**
 * One key for each node among these sources of an item, which is its peer id if that is known. A host may have an
 * address of each IP version, so only the more frequent version counts. An item without addresses counts as one node.
 */
export function hostsOf({ text }: BootstrapItem, sources: readonly BootstrapSource[]): readonly string[] {
  const [ipv4, ipv6] = byIpVersion(sources);
  const counted = ipv6.length > ipv4.length ? ipv6 : ipv4;
  if (counted.length === 0) return [text];
  return counted.map(({ isSelf, id, peer, address }) => (isSelf ? "self" : (id ?? peer ?? address)));
}

export function byIpVersion(
  sources: readonly BootstrapSource[],
): readonly [ipv4: readonly BootstrapSource[], ipv6: readonly BootstrapSource[]] {
  const isIpv6 = ({ address }: BootstrapSource): boolean => address.startsWith("[");
  return [sources.filter((source) => !isIpv6(source)), sources.filter(isIpv6)];
}

const SIBLINGS = Symbol("siblings");

/** Marks a bootstrap function that lists the slots of this host's workers, which the application has not named. */
export function asSiblings<F extends () => readonly string[]>(addresses: F): F {
  return Object.assign(addresses, { [SIBLINGS]: true });
}

export function areSiblings(item: BootstrapOption): boolean {
  return SIBLINGS in item;
}

// Decides which bootstrap addresses have answered a node that wants to form a group. Silence is no answer.
import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type Address, DialError, isLoopbackAddress, isProofOfEnd } from "../../transport/index.ts";
import { CLOSE } from "../../wire/index.ts";
import { type Absence, type BootstrapItem, type BootstrapSource, byIpVersion, hostsOf } from "./bootstrap-items.ts";
import { isRefusedWith } from "./retry-after-rejection.ts";

/** Nothing can listen at a loopback address that fails like this, such as `::1` on a host without IPv6. */
const UNUSABLE = ["EADDRNOTAVAIL", "EAFNOSUPPORT", "ENETUNREACH"];

/**
 * Nodes that have lost their only bootstrap peer are connected to it again this soon after its return, even if a dial
 * was pending.
 */
const SETTLE_MS = LIMITS.handshakeTimeoutMs + 2_000;
/** Nodes that start together miss each other for less than this. */
const OUTAGE_MS_MIN = 1_000;
/**
 * A dead host has this long to answer each later group, because it may have returned since the last dial. It covers one
 * lost SYN.
 */
export const RECHECK_MS = 2_000;

/** How long a peer that was down may not know the other nodes yet. */
export function settleMsAfter(outageMs: number): number {
  return outageMs < OUTAGE_MS_MIN ? 0 : SETTLE_MS;
}

export interface AnswerView {
  /** Lookups and failed dials count only if they ended at this time or later. */
  readonly sinceMs: number;
  readonly nowMs: number;
  /** Dead hosts are left out, because they have had their time to answer this inquiry. */
  readonly skipsDead: boolean;
  readonly hasRelays: boolean;
  /** Whether the peer's entry lists the group. */
  readonly isMember: (id: PeerId) => boolean;
  readonly hasEntry: (id: PeerId) => boolean;
  /** Whether this node advertises the address. Many routers drop the packets that a host sends to its own public one. */
  readonly isOwn: (address: Address) => boolean;
  /** The peer whose entry lists an address. */
  readonly ownerOf: (address: Address) => PeerId | undefined;
}

/** What a failed dial shows about the peers at an address. Undefined if it shows nothing. */
export function absenceOf(cause: unknown, address: Address, atMs: number): Absence | undefined {
  if (isRefusedWith(cause, CLOSE.differentNetwork)) return { atMs, isRefusal: false };
  const code = cause instanceof DialError && (cause.cause as { code?: string } | undefined)?.code;
  const isUnusable = isLoopbackAddress(address) && UNUSABLE.includes(code || "");
  return isUnusable || isProofOfEnd(cause) ? { atMs, isRefusal: true } : undefined;
}

/** The addresses of an item that have not answered, or the item itself while its addresses are unknown. */
export function silentAddressesOf(bootstrap: BootstrapItem, view: AnswerView): readonly string[] {
  if (isUnresolved(bootstrap, view)) return [bootstrap.text];
  const isSkipped = (source: BootstrapSource): boolean => view.skipsDead && isDead(source, view);
  return silentSourcesOf(bootstrap, view).flatMap((source) => (isSkipped(source) ? [] : [source.address]));
}

/** The nodes behind those addresses, including dead ones. A failed lookup stands for those that it returned last. */
export function silentHostsOf(bootstrap: BootstrapItem, view: AnswerView): readonly string[] {
  const silent = silentSourcesOf(bootstrap, view);
  return silent.length > 0 || isUnresolved(bootstrap, view) ? hostsOf(bootstrap, silent) : [];
}

function isUnresolved({ rendezvous, failures, lookedUpMs }: BootstrapItem, view: AnswerView): boolean {
  return rendezvous === undefined && (failures > 0 || lookedUpMs < view.sinceMs);
}

/**
 * A name of dual-stack hosts has answered once nodes have answered at all its addresses of one IP version, because a
 * firewall often closes the other version, and a node that does not listen there does not list it in its entry.
 */
function silentSourcesOf({ item, rendezvous, sources }: BootstrapItem, view: AnswerView): readonly BootstrapSource[] {
  const all = [...sources.values()];
  const isNode = (source: BootstrapSource): boolean => source.absence === undefined && hasAnswered(source, view);
  const isComplete = (version: readonly BootstrapSource[]): boolean =>
    version.length * 2 >= all.length && version.every(isNode);
  if (typeof item !== "function" && rendezvous === undefined && byIpVersion(all).some(isComplete)) return [];
  return all.filter((source) => !hasAnswered(source, view));
}

/**
 * True if the source has been silent for as long as a group waits, so that another such wait would show nothing new.
 * The groups that waited first use their own clocks, which leave out pauses of this process.
 */
function isDead({ awaitedMs }: BootstrapSource, { sinceMs, nowMs }: AnswerView): boolean {
  return awaitedMs !== undefined && awaitedMs < sinceMs && nowMs - awaitedMs >= LIMITS.formingSilenceMs;
}

/** A peer's entry answers for all its addresses, because it shows whether the peer is in the group. */
function hasAnswered({ address, id, peer, isSelf, absence, settlesMs }: BootstrapSource, view: AnswerView): boolean {
  const isLoopback = isLoopbackAddress(address);
  const isKnown = (one: PeerId | undefined): boolean => one !== undefined && view.hasEntry(one);
  // A beacon answers with the members that it knows, and one that has just restarted knows none.
  if (peer !== undefined && view.nowMs < settlesMs && !view.isMember(peer)) return false;
  if (isSelf || (id === undefined && view.isOwn(address))) return true;
  // A loopback address in the entry of another peer means that peer's host.
  if (isKnown(id ?? peer) || (id === undefined && !isLoopback && isKnown(view.ownerOf(address)))) return true;
  if (absence === undefined || absence.atMs < view.sinceMs) return false;
  // Behind NAT, a private address may lead to a different host than the one that is meant. `Routes` checks that for
  // dials with an id.
  return !absence.isRefusal || !view.hasRelays || isLoopback || (id ?? peer) !== undefined;
}

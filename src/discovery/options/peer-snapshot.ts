import { badOption, checkName, kindOf, type OneOrMore } from "../../env/index.ts";
import { idOfName, type PeerId, UniqueId } from "../../identity/index.ts";
import type { PeerEntry } from "../catalog/index.ts";
import { asList } from "./options.ts";

/** Named values that describe a peer, such as its region. */
export type Attributes<Value = string> = Readonly<Record<string, Value>>;

/** An immutable snapshot of one node in the network. */
export type Peer = {
  readonly id: PeerId;
  readonly addresses: readonly string[];
  readonly tags: ReadonlySet<string>;
  readonly attributes: Attributes;
  /**
   * The round-trip time to the peer: the shortest of a few probes. Undefined until a rule with `maxRttMs` needs it, and
   * 0 for this node.
   */
  readonly rttMs: number | undefined;
};

/**
 * Tests what a peer runs, for use in `where` and `prefer`. Peers advertise only hashes of names, so you can test for a
 * name but not list them. Like tags, the answers are the peer's own claims, so use tickets for access control.
 *
 * The answers describe the moment at which the `Peer` object was created. `discovery.get(peer.id)` returns a current
 * one.
 *
 * `produces` and `serves` take a name or a definition, and `hasJoined` ignores observers. Rules run again when the peer
 * opens or closes one of these, but `discovery.events` emits no `changed`, so put the test into `where` to get `joined`
 * and `left`.
 */
export const Peer = {
  /**
   * Whether the peer has a producer of this stream.
   *
   * @throws `bad-option` for a copy of a peer
   */
  produces(peer: Peer, stream: string | { readonly name: string }): boolean {
    return advertises(peer, "streams", "stream", typeof stream === "object" ? stream?.name : stream);
  },
  /**
   * Whether the peer serves this service.
   *
   * @throws `bad-option` for a copy of a peer
   */
  serves(peer: Peer, service: string | { readonly name: string }): boolean {
    return advertises(peer, "services", "service", typeof service === "object" ? service?.name : service);
  },
  /**
   * Whether the peer has called `join` for this group, other than as an observer. The group may not have admitted it.
   * @throws `bad-option` for a copy of a peer
   */
  hasJoined(peer: Peer, group: string): boolean {
    return advertises(peer, "groups", "group", group);
  },
} as const;

/** What a peer runs, as ids. An inspection client has no entry, and so none of these. */
export type Activities = Partial<Pick<PeerEntry, "network" | ActivityKind>>;
const ACTIVITY_KINDS = ["groups", "streams", "services"] as const;
type ActivityKind = (typeof ACTIVITY_KINDS)[number];

/**
 * The key of a function on each peer that answers for its activities. It is not enumerable, so peers still clone,
 * compare and serialize as plain data. The symbol is global, because `Peer` may come from another copy of the package.
 */
const ADVERTISES = Symbol.for("mosaik.peer/1");

function advertises(peer: Peer, kind: ActivityKind, option: string, name: string): boolean {
  if (typeof peer !== "object" || peer === null)
    throw badOption("peer", `must be a peer, got ${kindOf(peer)}: check that the peer was found before you test it`);
  const test: unknown = Reflect.get(peer, ADVERTISES);
  if (typeof test !== "function")
    throw badOption(
      "peer",
      "must come from mosaik, because a copy has only the plain fields: use `discovery.get(peer.id)`",
    );
  checkName(option, name);
  return test(kind, name);
}

export function areSameActivities(a: Activities, b: Activities): boolean {
  return ACTIVITY_KINDS.every((kind) => (a[kind] ?? []).join() === (b[kind] ?? []).join());
}

/** Selects peers. A peer must satisfy every field. */
export interface PeerRule {
  /** The peer has all of these tags. */
  readonly tags?: OneOrMore<string> | undefined;
  /**
   * The peer's round-trip time is known and is at most this. Round trips are measured only for rules that set this
   * field.
   */
  readonly maxRttMs?: number | undefined;
  /** A custom predicate that must return true for the peer. */
  readonly where?: ((peer: Peer) => boolean) | undefined;
}

/** The `Peer` of each entry without a round trip. All nodes of a process share them, as they share the entries. */
const unmeasured = new WeakMap<PeerEntry, Peer>();

/** The peer of an entry without a round trip. Returns the same object for the same entry. */
export function unmeasuredPeer(entry: PeerEntry): Peer {
  let peer = unmeasured.get(entry);
  if (peer === undefined) {
    peer = makePeer(entry, undefined);
    unmeasured.set(entry, peer);
  }
  return peer;
}

export function makePeer(
  entry: Pick<PeerEntry, "id" | "addresses" | "tags" | "attributes"> & Activities,
  rttMs: number | undefined,
): Peer {
  const peer: Peer = {
    id: entry.id,
    addresses: Object.freeze([...entry.addresses]),
    tags: frozenSet(entry.tags),
    attributes: Object.freeze({ ...entry.attributes }),
    rttMs,
  };
  const { network } = entry;
  const test = (kind: ActivityKind, name: string): boolean =>
    network !== undefined && entry[kind]?.includes(idOfName(network, name)) === true;
  return Object.freeze(Object.defineProperty(peer, ADVERTISES, { value: test }));
}

export function fits(peer: Peer, rule: PeerRule): boolean {
  const { maxRttMs, where } = rule;
  for (const tag of asList(rule.tags)) if (!peer.tags.has(tag)) return false;
  if (maxRttMs !== undefined && !(peer.rttMs !== undefined && peer.rttMs <= maxRttMs)) return false;
  // JavaScript callers may pass an async function. Its promise is truthy, and must not count as `true`.
  return where === undefined || where(peer) === true;
}

/** Describes a peer in messages by its name (or id prefix) and address. */
export function describePeer(
  id: PeerId,
  known?: { readonly name: string; readonly addresses: readonly string[] } | undefined,
): string {
  const name = known === undefined || known.name === "" ? `peer ${UniqueId.short(id)}` : `\`${known.name}\``;
  const [address] = known?.addresses ?? [];
  return address === undefined ? name : `${name} at ${address}`;
}

/**
 * A set whose methods `add`, `delete` and `clear` throw. `Object.freeze` alone does not protect the content of a set.
 */
function frozenSet(items: readonly string[]): ReadonlySet<string> {
  const refuse = (): never => {
    throw new TypeError("the tags of a peer are read-only");
  };
  const set = new Set(items);
  for (const name of ["add", "delete", "clear"]) Object.defineProperty(set, name, { value: refuse });
  return Object.freeze(set);
}

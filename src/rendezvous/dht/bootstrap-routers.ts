import { deferred } from "../../env/index.ts";
import { type Address, type HostAndPort, parseAddress } from "../../transport/index.ts";
import type { SearchOptions } from "../types.ts";
import { type AddressRange, addressOf, type Contact, isClientId, rangeOf } from "./addresses-and-ids.ts";
import type { Reply } from "./messages.ts";
import type { Queries } from "./queries.ts";

/** Used only for a plain `dht`. Tests must never resolve or contact them. */
const PUBLIC_ROUTERS: readonly Address[] = [
  "dht.libtorrent.org:25401",
  "dht.transmissionbt.com:6881",
  "router.bittorrent.com:6881",
  "router.utorrent.com:6881",
];
const RESOLVE_TIMEOUT_MS = 5_000;
const ADDRESSES_PER_NAME_MAX = 8;
const ROUTERS_MAX = 32;

/** The way into the DHT. */
export interface DhtEntrance {
  /**
   * Where lookups start: the nodes that the routers returned, and the configured routers, which may store items too.
   */
  readonly contacts: readonly Contact[];
  /** The configured routers. */
  readonly routers: readonly Contact[];
  /** The addresses that may be contacted. */
  readonly ranges: ReadonlySet<AddressRange>;
  /** The hosts of the configured routers, and in a private DHT those that they name. */
  readonly routerHosts: ReadonlySet<string>;
  /** The public DHT has millions of nodes, so a few answers are never a majority of it. */
  readonly isPublic: boolean;
  readonly routerCount: number;
  readonly answerCount: number;
}

/**
 * Resolves the routers, and asks each for nodes. It uses `find_node`, because some routers do not know `get`.
 *
 * @param isPatient - wait for all public routers, even after a router has returned nodes
 */
export async function enter(
  { item, resolve }: Pick<SearchOptions, "item" | "resolve">,
  queries: Queries,
  signal: AbortSignal,
  isPatient = false,
): Promise<DhtEntrance> {
  const resolveAll = async (names: readonly Address[]): Promise<readonly HostAndPort[]> => {
    const lists = names.map((name) => resolve(name, { signal, timeoutMs: RESOLVE_TIMEOUT_MS }).catch(() => []));
    const usable = (list: readonly Address[]): readonly HostAndPort[] =>
      list.flatMap((address) => parseAddress(address) ?? []).filter((router) => rangeOf(router) !== "unusable");
    return (await Promise.all(lists))
      .flatMap((list) => usable(list).slice(0, ADDRESSES_PER_NAME_MAX))
      .slice(0, ROUTERS_MAX);
  };
  const configured = await resolveAll(item.routers);
  signal.throwIfAborted();
  const ranges = new Set<AddressRange>(["public", ...configured.map(rangeOf)]);
  if (ranges.has("loopback")) ranges.add("private");
  const routerHosts = new Set(configured.map(({ host }) => host));
  const named: Contact[] = [];
  const asked = new Set<string>();
  let answerCount = 0;
  const { promise: hasNamed, resolve: onNamed } = deferred();
  const ask = async (router: HostAndPort): Promise<Contact> => {
    asked.add(addressOf(router));
    const outcome = await queries.ask(router, { method: "find_node", target: queries.id });
    if (typeof outcome === "string") return { ...router, id: undefined };
    answerCount++;
    if (!item.hasPublicRouters) for (const { host } of outcome.contacts) routerHosts.add(host);
    named.push(...usableContacts(outcome, { ranges, routerHosts }));
    if (named.length > 0 && !isPatient) onNamed();
    return { ...router, id: outcome.id };
  };
  const defaults = (item.hasPublicRouters ? PUBLIC_ROUTERS : []).map(async (name) => {
    // A DNS filter may resolve a public router to a local address.
    const routers = (await resolveAll([name])).filter((router) => rangeOf(router) === "public");
    if (!signal.aborted) await Promise.all(routers.filter((router) => !asked.has(addressOf(router))).map(ask));
  });
  const [own] = await Promise.all([Promise.all(configured.map(ask)), Promise.race([hasNamed, Promise.all(defaults)])]);
  return {
    contacts: [...own, ...named],
    routers: own,
    ranges,
    routerHosts,
    isPublic: item.hasPublicRouters,
    routerCount: asked.size,
    answerCount,
  };
}

/**
 * Whether only one port of this host counts, so that one host cannot pose as many nodes, and a reply cannot aim many
 * packets at one victim. `routerHosts` are exempt: one of them may run a whole private DHT, and clients that each chose
 * one of its ports would not see each other.
 */
export function countsOnce(contact: HostAndPort, { routerHosts }: Pick<DhtEntrance, "routerHosts">): boolean {
  return rangeOf(contact) === "public" && !routerHosts.has(contact.host);
}

/** The contacts of a reply that may be queried. */
export function usableContacts(
  { contacts }: Reply,
  entrance: Pick<DhtEntrance, "ranges" | "routerHosts">,
): readonly Contact[] {
  return contacts.filter((contact, index) => {
    const isRepeated = countsOnce(contact, entrance) && contacts.findIndex(({ host }) => host === contact.host) < index;
    return entrance.ranges.has(rangeOf(contact)) && !isRepeated && !isClientId(contact.id);
  });
}

import { type Address, type HostAndPort, parseAddress } from "../../transport/index.ts";
import type { SearchOptions } from "../types.ts";
import { type AddressRange, type Contact, isClientId, rangeOf } from "./contacts.ts";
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
  /** Where lookups start: the nodes that the routers returned, and the configured routers, which may store items too. */
  readonly contacts: readonly Contact[];
  /** The addresses that may be contacted. */
  readonly ranges: ReadonlySet<AddressRange>;
  /** The public DHT has millions of nodes, so a few answers are never a majority of it. */
  readonly isPublic: boolean;
  readonly routerCount: number;
  readonly answerCount: number;
}

/** Resolves the routers, and asks each for nodes. It uses `find_node`, because some routers do not know `get`. */
export async function enter(
  { item, resolve }: Pick<SearchOptions, "item" | "resolve">,
  queries: Queries,
  signal: AbortSignal,
): Promise<DhtEntrance> {
  const resolveAll = async (names: readonly Address[]): Promise<readonly HostAndPort[]> => {
    const lists = names.map((name) => resolve(name, { signal, timeoutMs: RESOLVE_TIMEOUT_MS }).catch(() => []));
    const usable = (list: readonly Address[]): readonly HostAndPort[] =>
      list.flatMap((address) => parseAddress(address) ?? []).filter((router) => rangeOf(router) !== "unusable");
    return (await Promise.all(lists))
      .flatMap((list) => usable(list).slice(0, ADDRESSES_PER_NAME_MAX))
      .slice(0, ROUTERS_MAX);
  };
  const [configured, defaults] = await Promise.all([
    resolveAll(item.routers),
    resolveAll(item.hasPublicRouters ? PUBLIC_ROUTERS : []),
  ]);
  signal.throwIfAborted();
  const ranges = new Set<AddressRange>(["public", ...configured.map(rangeOf)]);
  if (ranges.has("loopback")) ranges.add("private");
  // A DNS filter may resolve a public router to a local address.
  const routers = [...configured, ...defaults.filter((router) => rangeOf(router) === "public")];
  const outcomes = await Promise.all(routers.map((to) => queries.ask(to, { method: "find_node", target: queries.id })));
  const replies = outcomes.map((outcome) => (typeof outcome === "string" ? undefined : outcome));
  const contacts = [
    ...configured.map((router, index) => ({ ...router, id: replies[index]?.id })),
    ...replies.flatMap((reply) => (reply === undefined ? [] : usableContacts(reply, ranges))),
  ];
  const answerCount = replies.filter(Boolean).length;
  return { contacts, ranges, isPublic: item.hasPublicRouters, routerCount: routers.length, answerCount };
}

/** The contacts of a reply that may be queried. Only one port per public host counts, so a reply cannot aim many packets at one victim. */
export function usableContacts({ contacts }: Reply, ranges: DhtEntrance["ranges"]): readonly Contact[] {
  return contacts.filter((contact, index) => {
    const range = rangeOf(contact);
    const isRepeated = range === "public" && contacts.findIndex(({ host }) => host === contact.host) < index;
    return ranges.has(range) && !isRepeated && !isClientId(contact.id);
  });
}

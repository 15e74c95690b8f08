/**
 * `bootstrap: "mdns"`: announces this node with multicast DNS (RFC 6762 and 6763), and lists the other nodes that have
 * the same key. docs/internals/discovery.md explains when a search is settled.
 *
 * `records` has what a node publishes, and `packets` decodes untrusted input. `search` runs an `interface-search` on
 * each interface, which asks, and whose `responder` answers.
 *
 * A node publishes a DNS-SD instance (RFC 6762 and 6763) on each IPv4 interface on which it listens. It asks for a
 * subtype that depends on the key, so other networks do not respond. Responses are multicast, so one query serves all
 * nodes, and a large network sends about one packet per second.
 *
 * Loopback, tunnels and container bridges often cannot multicast, so a search settles without them while another
 * interface works.
 *
 * Any host on the LAN can send packets. A keyed hash covers each record's id and address, so a replay cannot redirect a
 * dial. Goodbyes are ignored, because anyone can turn an announcement into one. Records have no timestamp, because
 * clocks may be wrong, so a host that keeps replaying one can keep a lone node waiting. Without a secret, any host that
 * knows the network's name can forge records.
 *
 * A lone node waits and reports `no-bootstrap` while it hears a node that it cannot connect to, or while multicast
 * fails on a LAN interface. `listen` must name one address if the LAN has only link-local (169.254) addresses, or if a
 * firewall blocks a second interface. On a LAN with only IPv6, a node finds only those on its own host. After a long
 * outage of the LAN, nodes take about a minute to find each other again.
 */
import type { StartSearch } from "../types.ts";
import { MdnsSearch } from "./search.ts";

export const startSearch: StartSearch = (options) => new MdnsSearch(options);

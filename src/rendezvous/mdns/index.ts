/**
 * `bootstrap: "mdns"`: announces this node with multicast DNS (RFC 6762 and 6763), and lists the other nodes that have the same key.
 * docs/internals/rendezvous.md describes the records and the limits.
 */
import type { StartSearch } from "../types.ts";
import { MdnsSearch } from "./search.ts";

export const startSearch: StartSearch = (options) => new MdnsSearch(options);

import {
  badOption,
  checkFields,
  checkOptionsIfAny,
  type FieldNames,
  fieldsOf,
  kindOf,
  LIMITS,
  type OneOrMore,
} from "../../env/index.ts";
import { type Address, type PeerAddress, parseAddress, parsePeerAddress } from "../../transport/index.ts";
import { attributesBytes, isTagText, isWellFormed } from "../catalog/index.ts";
import { adviceOnAddress, adviceOnRouter } from "./address-advice.ts";
import type { Attributes, PeerRule } from "./peer-snapshot.ts";

export function asList<T>(value: OneOrMore<T> | undefined): readonly T[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? (value as readonly T[]) : [value as T];
}

/**
 * Checks tags, sorts them and drops duplicates.
 *
 * @throws `bad-option` with the option's name
 */
export function checkTags(value: unknown, option = "tags"): readonly string[] {
  const tags = checkTexts(value, option);
  for (const tag of tags) {
    if (isTagText(tag)) continue;
    throw badOption(
      option,
      `has a tag that is empty, contains a control character, or is longer than ${LIMITS.tagBytesMax} bytes`,
    );
  }
  const sorted = [...new Set(tags)].sort();
  if (sorted.length > LIMITS.tagsMax) throw badOption(option, `has more than ${LIMITS.tagsMax} tags`);
  return sorted;
}

/**
 * Checks attributes, and omits those that are `undefined`.
 * @throws `bad-option` with the option's name
 */
export function checkAttributes(value: unknown, option = "attributes"): Readonly<Record<string, string>> {
  if (value === undefined) return {};
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw badOption(option, `must be an object of strings, got ${kindOf(value)}`);
  }
  const pairs: [string, string][] = [];
  for (const [key, text] of Object.entries(value)) {
    if (text === undefined) continue;
    if (typeof text !== "string") {
      throw badOption(option, `must have only string values, got ${kindOf(text)} for \`${key.slice(0, 64)}\``);
    }
    if (!isWellFormed(key) || !isWellFormed(text)) throw badOption(option, "contains invalid Unicode");
    pairs.push([key, text]);
  }
  const attributes: Record<string, string> = Object.fromEntries(pairs);
  if (attributesBytes(attributes) > LIMITS.attributesBytesMax) {
    throw badOption(option, `has more than ${LIMITS.attributesBytesMax} bytes`);
  }
  return attributes;
}

/**
 * Checks the rule of `peers`, `events` or `when.found`. Without this check a misspelt rule would select all peers.
 *
 * @param more - the fields that are allowed besides those of a `PeerRule`
 * @throws `bad-option`
 */
export function checkPeerRule<Rule extends PeerRule, const Names extends readonly string[]>(
  rule: Rule,
  more: FieldNames<Omit<Rule, keyof PeerRule>, Names>,
): void {
  if (typeof rule === "function") throw badOption("rule", "must be an object; pass a function as `{ where }`");
  if (typeof rule === "string") throw badOption("rule", "must be an object: write `{ tags: ... }`");
  if (typeof rule === "number" && more.includes("minimumOf")) {
    throw badOption("rule", `must be an object: write \`{ minimumOf: ${rule} }\``);
  }
  checkOptionsIfAny(rule as unknown, [...fieldsOf<PeerRule>()(["tags", "maxRttMs", "where"]), ...more]);
  const minimumOf: unknown = typeof rule === "object" && rule !== null ? Reflect.get(rule, "minimumOf") : undefined;
  if (minimumOf === undefined || Number(minimumOf) >= 0) return;
  throw badOption("minimumOf", `must be a number of peers, got ${kindOf(minimumOf)}`);
}

/** A change to this node's tags and attributes. */
export interface Advertisement {
  readonly addTags?: OneOrMore<string> | undefined;
  readonly removeTags?: OneOrMore<string> | undefined;
  /** Attributes to set. A value of `undefined` removes the attribute. */
  readonly attributes?: Attributes<string | undefined> | undefined;
}

/**
 * Checks the argument of `advertise`.
 *
 * @throws `bad-option`
 */
export function checkAdvertisement(change: Advertisement): void {
  checkFields(change, "change", ["addTags", "removeTags", "attributes"]);
}

/** Returns the addresses of other nodes, for example from a cloud, a registry or a database. */
export type BootstrapFunction = () => OneOrMore<string> | Promise<OneOrMore<string>>;

/** A bootstrap address, as it was given (in lower case) and parsed. */
export interface BootstrapAddress {
  readonly text: string;
  readonly address: PeerAddress;
}

/** `mdns`, or all of `dht` and `dht:host:port` together. */
export interface RendezvousItem {
  readonly kind: "mdns" | "dht";
  readonly text: string;
  /** The addresses of `dht:host:port`. */
  readonly routers: readonly Address[];
  /** True for a plain `dht`. */
  readonly hasPublicRouters: boolean;
}

export type BootstrapOption = BootstrapAddress | BootstrapFunction | RendezvousItem;

export function isRendezvous(item: BootstrapOption): item is RendezvousItem {
  return "kind" in item && typeof item !== "function";
}

/**
 * Checks the option `bootstrap`: `host:port`, `<peer-id>@host:port`, functions that return such addresses, `mdns` and
 * `dht`. One text may hold several, separated by commas, spaces or newlines, as is common in files and manifests.
 * Duplicates are dropped.
 * @throws `bad-option` with the option's name
 */
export function checkBootstrap(value: unknown): readonly BootstrapOption[] {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value];
  const functions = items.filter((item): item is BootstrapFunction => typeof item === "function");
  const texts = functions.length === 0 ? value : items.filter((item) => typeof item !== "function");
  const words = splitAddresses(texts, "bootstrap");
  if (words.some((word) => /^mdns:(?!\d+$)/i.test(word)))
    throw badOption("bootstrap", "takes nothing after `mdns`: write only `mdns`");
  const addresses = parseAddresses(
    words.filter((word) => !RENDEZVOUS.test(word)),
    "bootstrap",
  );
  const searches = [...new Set(words.filter((word) => RENDEZVOUS.test(word)).map((word) => word.toLowerCase()))];
  const wanted = [...addresses, ...new Set(functions)];
  if (wanted.length + searches.length <= LIMITS.bootstrapMax) return [...wanted, ...rendezvousItems(searches)];
  throw badOption("bootstrap", `has more than ${LIMITS.bootstrapMax} addresses`);
}

/** `dht:7000` is the address of a host with that name. */
const RENDEZVOUS = /^(mdns|dht|dht:(?!\d+$).*)$/is;

function rendezvousItems(words: readonly string[]): readonly RendezvousItem[] {
  const items: RendezvousItem[] = [];
  if (words.includes("mdns")) items.push({ kind: "mdns", text: "mdns", routers: [], hasPublicRouters: false });
  const dht = words.filter((word) => word !== "mdns");
  const routers = dht.filter((word) => word !== "dht").map((word) => word.slice("dht:".length));
  for (const router of routers) {
    if (parseAddress(router) === undefined || /:0+$/.test(router))
      throw badOption("bootstrap", `needs \`host:port\` after \`dht:\`${adviceOnRouter(router)}`);
    if (router.startsWith("[")) throw badOption("bootstrap", `needs an IPv4 router after \`dht:\`, got \`${router}\``);
  }
  if (dht.length > 0) items.push({ kind: "dht", text: dht.join(" "), routers, hasPublicRouters: dht.includes("dht") });
  return items;
}

/**
 * Parses addresses as `checkBootstrap` does, but takes no functions and any number.
 *
 * @throws `bad-option`
 */
export function parseAddresses(value: unknown, option: string): readonly BootstrapAddress[] {
  const wanted = new Map<string, BootstrapAddress>();
  for (const given of splitAddresses(value, option)) {
    // Host names and ids are case-insensitive.
    const text = given.toLowerCase();
    const address = parsePeerAddress(text);
    if (address === undefined) throw badOption(option, `must be \`host:port\`${adviceOnAddress(given)}`);
    wanted.set(text, { text, address });
  }
  return [...wanted.values()];
}

/**
 * Splits texts into addresses. An empty text, such as an empty environment variable, has none.
 *
 * @throws `bad-option`
 */
export function splitAddresses(value: unknown, option: string): readonly string[] {
  return checkTexts(value, option).flatMap((text) => text.split(/[\s,]+/).filter((part) => part !== ""));
}

function checkTexts(value: unknown, option: string): readonly string[] {
  const list: readonly unknown[] = value === undefined ? [] : Array.isArray(value) ? value : [value];
  for (const item of list) {
    if (typeof item === "string") continue;
    throw badOption(
      option,
      `must be a string, or an array of strings, got ${list === value ? "an array that contains " : ""}${kindOf(item)}`,
    );
  }
  return list as readonly string[];
}

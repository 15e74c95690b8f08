import { createHmac, timingSafeEqual } from "node:crypto";
import type { Answer, Question } from "dns-packet";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { HostAndPort } from "../../transport/index.ts";
import { isSameName } from "./packets.ts";

/** Unknown records and TXT keys are skipped, so a new hash needs a new TXT key. */
const SERVICE = "_mosaik._tcp.local";
/** Browsers ask for this name to list the service types (RFC 6763, section 9). */
export const SERVICE_TYPES = "_services._dns-sd._udp.local";
/**
 * The lifetime of every record. RFC 6762 suggests 75 minutes for PTR and TXT, but a node that crashed would be listed
 * for that long.
 */
export const TTL_SECONDS = 120;
/** A node sends one instance per packet, and a proxy may combine some. Each costs a keyed hash. */
const INSTANCES_MAX = 8;

/** A node, and the address at which it listens on one interface. */
export interface Instance extends HostAndPort {
  readonly id: PeerId;
}

/** The DNS-SD records (RFC 6763) of the nodes that share one key. */
export class ServiceRecords {
  readonly #key: Uint8Array;
  /** Asks for a subtype that depends on the key, so that the nodes of other networks do not respond. */
  readonly question: Question;

  constructor(key: Uint8Array) {
    this.#key = key;
    this.question = { type: "PTR", name: `_${this.#hmacOf("subtype").slice(0, 16)}._sub.${SERVICE}` };
  }

  /** The names depend on the id and the key. No other host can choose them by accident, so they need no probing. */
  recordsOf(instance: Instance): readonly Answer[] {
    const { id, host, port } = instance;
    // A whole id would exceed the 63 bytes of a label.
    const label = `${id.slice(0, 12)}-${this.#hmacOf(`name ${id}`).slice(0, 12)}`;
    const [name, target] = [`${label}.${SERVICE}`, `${label}.local`];
    const shared = { ttl: TTL_SECONDS };
    const unique = { ttl: TTL_SECONDS, flush: true };
    return [
      { ...shared, type: "PTR", name: SERVICE_TYPES, data: SERVICE },
      { ...shared, type: "PTR", name: SERVICE, data: name },
      { ...shared, type: "PTR", name: this.question.name, data: name },
      { ...unique, type: "SRV", name, data: { target, port } },
      { ...unique, type: "TXT", name, data: ["txtvers=1", `id=${id}`, `mac=${this.#macOf(instance)}`] },
      { ...unique, type: "A", name: target, data: host },
      // States that the host has no other address, so that a resolver does not wait for one.
      { ...unique, type: "NSEC", name: target, data: { nextDomain: target, rrtypes: ["A"] } },
    ];
  }

  /**
   * The instances in a response that were announced with this key. Goodbyes are skipped: any host can make one from an
   * announcement, because the hash does not cover the TTL.
   */
  instancesIn(records: readonly Answer[]): readonly Instance[] {
    const find = (type: Answer["type"], name: string): Answer | undefined =>
      records.find((record) => record.type === type && isSameName(record.name, name));
    const texts = records.filter(({ type, name }) => type === "TXT" && name.toLowerCase().endsWith(`.${SERVICE}`));
    return texts.slice(0, INSTANCES_MAX).flatMap((text) => {
      const service = find("SRV", text.name);
      if (text.type !== "TXT" || text.ttl === 0 || service?.type !== "SRV") return [];
      const address = find("A", service.data.target);
      const strings = [text.data].flat().map(String);
      const field = (key: string): string => strings.find((one) => one.startsWith(key))?.slice(key.length) ?? "";
      const id = field("id=");
      if (address?.type !== "A" || !UniqueId.is(id)) return [];
      const instance = { id: id as PeerId, host: address.data, port: service.data.port };
      const [given, expected] = [Buffer.from(field("mac=")), Buffer.from(this.#macOf(instance))];
      return given.length === expected.length && timingSafeEqual(given, expected) ? [instance] : [];
    });
  }

  /**
   * Questions for the nodes that a response names without their records. A reflector answers our question from its
   * cache, and forwards it with known answers, so those nodes do not respond. No cache has their IPv6 address, and they
   * respond to that question with all their records.
   */
  followUpsTo(records: readonly Answer[]): readonly Question[] {
    if (this.instancesIn(records).length > 0) return [];
    return records.flatMap((record): Question[] => {
      if (record.type !== "PTR" || record.ttl === 0 || !isSameName(record.name, this.question.name)) return [];
      const label = /^[\da-f]{12}-[\da-f]{12}(?=\.)/.exec(record.data)?.[0];
      return label === undefined ? [] : [{ type: "AAAA", name: `${label}.local` }];
    });
  }

  /** Covers the address, so that a replay can only repeat what the node itself announced. */
  #macOf({ id, host, port }: Instance): string {
    return this.#hmacOf(`instance ${id}@${host}:${port}`).slice(0, 32);
  }

  #hmacOf(text: string): string {
    return createHmac("sha256", this.#key).update(`mosaik/mdns/1 ${text}`).digest("hex");
  }
}

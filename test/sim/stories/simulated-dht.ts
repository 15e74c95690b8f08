import type { Env } from "../../../src/env/index.ts";
import { type PeerId, UniqueId, verifySignature } from "../../../src/identity/index.ts";
import {
  type Bencoded,
  bdecode,
  bencode,
  distanceOf,
  type Encodable,
  type Item,
  signedBytesOf,
  targetOf,
} from "../../../src/rendezvous/dht/index.ts";
import type { HostAndPort, MemoryDatagrams } from "../../../src/transport/index.ts";

/**
 * - `forgetful` acknowledges writes, and drops them.
 * - `careless` lets a write replace one with the same sequence number.
 * - `routing` answers only `find_node`, as Transmission does.
 * - `rejecting` answers everything else with an error.
 * - `replaying` returns the first value that it ever got.
 * - `forging` returns invented values with high sequence numbers, and invented contacts next to the target.
 * - `garbling` sends random bytes.
 */
export type Behavior =
  | "honest"
  | "silent"
  | "forgetful"
  | "careless"
  | "replaying"
  | "forging"
  | "garbling"
  | "routing"
  | "rejecting";

export interface DhtNode extends HostAndPort {
  readonly id: Uint8Array;
  behavior: Behavior;
  /** By target, in hex. */
  readonly items: Map<string, Item>;
  /** The routing table. */
  known: readonly Pick<DhtNode, "id" | "host" | "port">[];
}

type Fields = ReadonlyMap<string, Bencoded>;
type Reply = Readonly<Record<string, Encodable | undefined>>;

const PORT = 6_881;
const BUCKET_SIZE = 8;
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

export function compactContacts(contacts: DhtNode["known"]): Uint8Array {
  const bytes = ({ id, host, port }: DhtNode["known"][number]) => [
    ...id,
    ...host.split(".").map(Number),
    port >> 8,
    port,
  ];
  return Uint8Array.from(contacts.flatMap(bytes));
}

/** A Mainline DHT with fixed routing tables, at documentation addresses, which count as public. Its first node serves as the router. */
export class SimulatedDht {
  readonly nodes: readonly DhtNode[];
  readonly bootstrap = `dht:198.51.100.1:${PORT}`;
  /** Every query that arrived, even at a silent node. */
  readonly queries: Readonly<{ method: string; to: string; atMs: number; replyBytes: number }>[] = [];
  readonly #env: Env;

  constructor(
    wire: Pick<MemoryDatagrams, "of">,
    env: Env,
    size: number,
    behaviorOf: (index: number) => Behavior = () => "honest",
    hostOf: (index: number) => number = (index) => index + 1,
  ) {
    this.#env = env;
    this.nodes = Array.from({ length: size }, (_, index) => {
      const host = hostOf(index);
      const port = host === index + 1 ? PORT : PORT + index;
      const place = { id: env.random.bytes(20), host: `198.51.100.${host}`, port };
      return { ...place, behavior: index === 0 ? "honest" : behaviorOf(index), items: new Map(), known: [] };
    });
    for (const node of this.nodes) {
      const buckets: number[] = [];
      node.known = this.nodes.filter((other) => {
        const bucket = Math.clz32(Buffer.from(other.id).readInt32BE() ^ Buffer.from(node.id).readInt32BE());
        buckets[bucket] = (buckets[bucket] ?? 0) + 1;
        return other !== node && buckets[bucket] <= BUCKET_SIZE;
      });
      const socket = wire.of({ env, interfaces: () => [{ address: node.host, prefixBits: 24 }] }, node.port).open({
        onPacket: (packet, from) => {
          const message = bdecode(packet) as Fields;
          const method = Buffer.from(message.get("q") as Uint8Array).toString();
          const answer = this.#answer(node, method, message, from.host);
          this.queries.push({ method, to: node.host, atMs: env.clock.monotonicMs(), replyBytes: answer?.length ?? 0 });
          if (answer !== undefined) void socket.then((open) => open.send(answer, from));
        },
      });
    }
  }

  setAll(behavior: Behavior): void {
    for (const node of this.nodes) node.behavior = behavior;
  }

  /** The number of slots that have a value. */
  get targetCount(): number {
    return new Set(this.nodes.flatMap(({ items }) => [...items.keys()])).size;
  }

  #answer(node: DhtNode, method: string, message: Fields, from: string): Uint8Array | undefined {
    if (message.get("ro") !== 1) throw new Error("a query is not marked as read-only");
    if (node.behavior === "silent") return undefined;
    if (node.behavior === "garbling") return this.#env.random.bytes(this.#env.random.below(100));
    const t = message.get("t") as Uint8Array;
    if (method !== "find_node" && node.behavior === "routing") return undefined;
    if (method !== "find_node" && node.behavior === "rejecting")
      return Buffer.concat([Buffer.from("d1:eli204e15:Method\nUnknown!e"), bencode({ t, y: "e" }).subarray(1)]);
    const fields = message.get("a") as Fields;
    const token = Buffer.from(`${node.host} ${from}`);
    const reply = method === "put" ? this.#put(node, fields, token) : this.#get(node, fields);
    if (reply === undefined) return bencode({ t, y: "e" });
    return bencode({
      t,
      y: "r",
      r: { id: node.id, ...(method === "find_node" ? { nodes: reply["nodes"] } : { token, ...reply }) },
    });
  }

  #get(node: DhtNode, fields: Fields): Reply {
    const { random } = this.#env;
    const target = fields.get("target") as Uint8Array;
    if (node.behavior === "forging") {
      const invented = Array.from({ length: BUCKET_SIZE }, () => {
        const id = Uint8Array.of(...target.subarray(0, 16), ...random.bytes(4));
        return { id, host: `203.0.113.${random.below(256)}`, port: 1 + random.below(65_535) };
      });
      return { nodes: compactContacts(invented), seq: 2 ** 50, v: random.bytes(120) };
    }
    const closest = node.known
      .map((contact) => ({ contact, distance: distanceOf(contact.id, target) }))
      .sort((a, b) => (a.distance < b.distance ? -1 : 1))
      .slice(0, BUCKET_SIZE);
    const item = node.items.get(hex(target));
    // Readers skip the key and the signature, but their size counts.
    const stored = item && { seq: item.sequence, v: item.value, k: new Uint8Array(32), sig: new Uint8Array(64) };
    return { nodes: compactContacts(closest.map(({ contact }) => contact)), ...stored };
  }

  /** Like libtorrent, it acknowledges a write with the stored sequence number, and keeps the old value. */
  #put(node: DhtNode, fields: Fields, token: Uint8Array): Reply | undefined {
    const publicKey = fields.get("k") as Uint8Array;
    const item = { sequence: fields.get("seq") as number, value: fields.get("v") as Uint8Array };
    const isValid =
      hex(fields.get("token") as Uint8Array) === hex(token) &&
      bencode(item.value).length <= 1_000 &&
      isSigned(publicKey, item, fields.get("sig") as Uint8Array);
    if (!isValid) throw new Error("a put is invalid");
    if (fields.has("cas")) throw new Error("a put has `cas`, which freezes the item on some nodes");
    const target = hex(targetOf(publicKey));
    const stored = node.items.get(target)?.sequence;
    if (stored !== undefined) {
      if (item.sequence < stored) return undefined;
      if ((item.sequence === stored && node.behavior !== "careless") || node.behavior === "replaying") return {};
    }
    if (node.behavior !== "forgetful") node.items.set(target, item);
    return {};
  }
}

/** Eight nodes get the same item, and verifying is slow. */
let lastVerified = "";

function isSigned(publicKey: Uint8Array, item: Item, signature: Uint8Array): boolean {
  const bytes = signedBytesOf(item);
  const all = [publicKey, bytes, signature].map(hex).join();
  if (all !== lastVerified && !verifySignature(UniqueId.fromBytes(publicKey) as PeerId, bytes, signature)) return false;
  lastVerified = all;
  return true;
}

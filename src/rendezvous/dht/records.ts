import { createCipheriv, createDecipheriv } from "node:crypto";
import { LIMITS, type Random } from "../../env/index.ts";
import { hashBytes, Identity, type PeerId, UniqueId } from "../../identity/index.ts";
import { type Address, parseAddress } from "../../transport/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
import { type Item, type SignedItem, signedBytesOf, targetOf, VALUE_BYTES_MAX } from "./messages.ts";

const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** The id, two varints, the flags and the number of addresses. */
const HEADER_BYTES_MAX = 32 + 8 + 8 + 1 + 1;
const FLAG = { relay: 1, withdrawn: 2 } as const;

/** What a node publishes in a slot. */
export interface DhtRecord {
  readonly peer: PeerId;
  /** Orders the records of one peer across slots and restarts, even if its clock goes back. */
  readonly version: number;
  /** When it was written, by the writer's clock. */
  readonly wallMs: number;
  readonly isRelay: boolean;
  /** The node has closed. The DHT cannot delete an item, so this record replaces it. */
  readonly isWithdrawn: boolean;
  readonly addresses: readonly Address[];
}

/** The first addresses that fit into a record. */
export function fittingAddresses(addresses: readonly Address[]): readonly Address[] {
  let bytesLeft = VALUE_BYTES_MAX - NONCE_BYTES - TAG_BYTES - HEADER_BYTES_MAX;
  return addresses.slice(0, LIMITS.dhtAddressesMax).filter((address) => {
    bytesLeft -= 2 + address.length;
    return bytesLeft >= 0;
  });
}

export function encodeRecord({ peer, version, wallMs, isRelay, isWithdrawn, addresses }: DhtRecord): Uint8Array {
  const flags = (isRelay ? FLAG.relay : 0) | (isWithdrawn ? FLAG.withdrawn : 0);
  const writer = new ByteWriter().id(peer).varint(version).varint(wallMs).u8(flags).varint(addresses.length);
  for (const address of addresses) writer.text(address);
  return writer.finish();
}

/**
 * Skips unknown flags, unknown kinds of addresses and trailing fields. Any other change needs new slot keys.
 *
 * @throws DecodeError
 */
export function decodeRecord(bytes: Uint8Array): DhtRecord {
  const reader = new ByteReader(bytes);
  const peer = reader.id() as PeerId;
  const version = reader.varint(Number.MAX_SAFE_INTEGER - 1);
  const wallMs = reader.varint();
  const flags = reader.u8();
  const addresses = Array.from({ length: reader.count(VALUE_BYTES_MAX) }, () => reader.text(VALUE_BYTES_MAX))
    .filter((address) => (parseAddress(address)?.port ?? 0) > 0)
    .slice(0, LIMITS.dhtAddressesMax);
  const [isRelay, isWithdrawn] = [(flags & FLAG.relay) !== 0, (flags & FLAG.withdrawn) !== 0];
  return { peer, version, wallMs, isRelay, isWithdrawn, addresses };
}

/**
 * The keys of one slot. The DHT checks the signature, so only the network's nodes can write. The cipher hides the
 * record from the DHT.
 */
export class SlotKeys {
  readonly target: Uint8Array;
  readonly #signer: Identity;
  readonly #cipherKey: Uint8Array;

  constructor(key: Uint8Array, slot: number) {
    this.#signer = Identity.fromSeed(hashBytes("mosaik/dht/1/sign", key, Uint8Array.of(slot)));
    this.#cipherKey = hashBytes("mosaik/dht/1/seal", key, Uint8Array.of(slot));
    this.target = targetOf(UniqueId.toBytes(this.#signer.peerId));
  }

  seal(record: DhtRecord, sequence: number, random: Pick<Random, "bytes">): SignedItem {
    const nonce = random.bytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#cipherKey, nonce).setAAD(Buffer.from(String(sequence)));
    const value = Buffer.concat([nonce, cipher.update(encodeRecord(record)), cipher.final(), cipher.getAuthTag()]);
    const signature = this.#signer.sign(signedBytesOf({ sequence, value }));
    return { sequence, value, signature, publicKey: UniqueId.toBytes(this.#signer.peerId) };
  }

  /**
   * The cipher's tag covers the slot, the sequence number and the record, so readers need not verify the much slower
   * signature.
   *
   * @returns undefined unless a node of this network wrote the item
   */
  open({ sequence, value }: Item): DhtRecord | undefined {
    if (value.length < NONCE_BYTES + TAG_BYTES) return undefined;
    const cipher = createDecipheriv(CIPHER, this.#cipherKey, value.subarray(0, NONCE_BYTES));
    cipher.setAAD(Buffer.from(String(sequence))).setAuthTag(value.subarray(-TAG_BYTES));
    const plain = cipher.update(value.subarray(NONCE_BYTES, -TAG_BYTES));
    try {
      cipher.final();
    } catch {
      return undefined;
    }
    try {
      return decodeRecord(plain);
    } catch (cause) {
      if (cause instanceof DecodeError) return undefined;
      throw cause;
    }
  }
}

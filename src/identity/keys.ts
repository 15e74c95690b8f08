import { createPrivateKey, createPublicKey, type KeyObject, sign, verify } from "node:crypto";
import { inspect } from "node:util";
import { ID_BYTES, type PeerId, UniqueId } from "./ids.ts";

// RFC 8410: the fixed DER before the 32 bytes of a private (PKCS #8) or public (SPKI) Ed25519 key.
const PRIVATE_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");
const PUBLIC_PREFIX = Buffer.from("302a300506032b6570032100", "hex");
export const SIGNATURE_BYTES = 64;

/**
 * The key pair of this node. It prints as its public id. The private key leaves the object only through `exportSeed`.
 */
export class Identity {
  readonly peerId: PeerId;
  readonly #seed: Uint8Array;
  readonly #privateKey: KeyObject;

  private constructor(seed: Uint8Array) {
    this.#seed = Uint8Array.from(seed);
    this.#privateKey = createPrivateKey({ key: Buffer.concat([PRIVATE_PREFIX, seed]), format: "der", type: "pkcs8" });
    const spki = createPublicKey(this.#privateKey).export({ format: "der", type: "spki" });
    this.peerId = UniqueId.fromBytes(spki.subarray(PUBLIC_PREFIX.length)) as PeerId;
  }

  /** @param seed - the 32 bytes of an Ed25519 secret key (RFC 8032, section 5.1.5) */
  static fromSeed(seed: Uint8Array): Identity {
    if (seed.length !== ID_BYTES) throw new RangeError(`a seed must have ${ID_BYTES} bytes, got ${seed.length}`);
    return new Identity(seed);
  }

  /** Signs the bytes with Ed25519. The signature has 64 bytes and is deterministic (RFC 8032). */
  sign(bytes: Uint8Array): Uint8Array {
    return new Uint8Array(sign(null, bytes, this.#privateKey));
  }

  /** The private key. Only the key file and the transport's certificate may use it. */
  exportSeed(): Uint8Array {
    return Uint8Array.from(this.#seed);
  }

  toJSON(): string {
    return this.toString();
  }

  toString(): string {
    return `Identity(${UniqueId.short(this.peerId)})`;
  }

  [inspect.custom](): string {
    return this.toString();
  }
}

/**
 * Returns whether the peer signed the bytes. Returns false for an id that is not a point on the curve, and never
 * throws.
 */
export function verifySignature(peer: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean {
  if (signature.length !== SIGNATURE_BYTES) return false;
  try {
    const key = keys.get(peer) ?? parsePublicKey(peer);
    const isValid = verify(null, bytes, key, signature);
    if (isValid) remember(peer, key);
    return isValid;
  } catch {
    return false;
  }
}

/**
 * Caches parsed public keys, least recently used first, because parsing costs nearly as much as a verification. A key
 * is cached only after a valid signature, so made-up ids cannot evict the keys of real peers.
 */
const keys = new Map<PeerId, KeyObject>();
const KEYS_MAX = 1_024;

function remember(peer: PeerId, key: KeyObject): void {
  keys.delete(peer);
  keys.set(peer, key);
  if (keys.size <= KEYS_MAX) return;
  const [oldest] = keys.keys();
  if (oldest !== undefined) keys.delete(oldest);
}

/** @throws if the id is not a point of the curve */
function parsePublicKey(peer: PeerId): KeyObject {
  const spki = Buffer.concat([PUBLIC_PREFIX, UniqueId.toBytes(peer)]);
  return createPublicKey({ key: spki, format: "der", type: "spki" });
}

import type { Buffer } from "node:buffer";
import { constants, createHmac, type KeyObject, type SigningOptions, sign, timingSafeEqual, verify } from "node:crypto";
import { isSoundRsaKey } from "../validation-helpers.ts";

/** How `node:crypto` computes each algorithm that uses a key pair. */
const SIGNATURES = {
  RS256: { hash: "sha256", options: { padding: constants.RSA_PKCS1_PADDING } },
  RS384: { hash: "sha384", options: { padding: constants.RSA_PKCS1_PADDING } },
  RS512: { hash: "sha512", options: { padding: constants.RSA_PKCS1_PADDING } },
  PS256: { hash: "sha256", options: { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 } },
  PS384: { hash: "sha384", options: { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 48 } },
  PS512: { hash: "sha512", options: { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 64 } },
  ES256: { hash: "sha256", options: { dsaEncoding: "ieee-p1363" } },
  ES256K: { hash: "sha256", options: { dsaEncoding: "ieee-p1363" } },
  ES384: { hash: "sha384", options: { dsaEncoding: "ieee-p1363" } },
  ES512: { hash: "sha512", options: { dsaEncoding: "ieee-p1363" } },
  // Two names of one algorithm. Issuers use both.
  EdDSA: { hash: null, options: {} },
  Ed25519: { hash: null, options: {} },
} as const satisfies Record<string, { hash: string | null; options: SigningOptions }>;

/**
 * The hash size of each algorithm that uses a shared secret. The secret must be at least as long (RFC 7518, section
 * 3.2).
 */
export const HMAC_BYTES = { HS256: 32, HS384: 48, HS512: 64 } as const;

export type PairAlgorithm = keyof typeof SIGNATURES;
export type HmacAlgorithm = keyof typeof HMAC_BYTES;

/** A key with the algorithms that it may be used with. The first one signs. */
export type SignatureKey = { readonly id: string | undefined } & (
  | { readonly algorithms: readonly [HmacAlgorithm, ...HmacAlgorithm[]]; readonly secret: Uint8Array }
  | { readonly algorithms: readonly [PairAlgorithm, ...PairAlgorithm[]]; readonly key: KeyObject }
);

export const KEYS_SUPPORTED = "RSA of 2048 to 8192 bits, P-256, P-384, P-521, secp256k1 or Ed25519";

export function isHmac(name: string): name is HmacAlgorithm {
  return Object.hasOwn(HMAC_BYTES, name);
}

export function isKnownAlgorithm(name: string): boolean {
  return isHmac(name) || Object.hasOwn(SIGNATURES, name);
}

/** Returns no algorithms for a weak or unsupported key. */
export function algorithmsOf(key: KeyObject): readonly PairAlgorithm[] {
  const curve = key.asymmetricKeyDetails?.namedCurve;
  if (key.asymmetricKeyType === "ed25519") return ["EdDSA", "Ed25519"];
  if (curve === "prime256v1") return ["ES256"];
  if (curve === "secp256k1") return ["ES256K"];
  if (curve === "secp384r1") return ["ES384"];
  if (curve === "secp521r1") return ["ES512"];
  return isSoundRsaKey(key) ? ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"] : [];
}

export function signWith(key: SignatureKey, signed: Uint8Array): Buffer {
  if ("secret" in key) return hmac(key.algorithms[0], key.secret, signed);
  const { hash, options } = SIGNATURES[key.algorithms[0]];
  return sign(hash, signed, { key: key.key, ...options });
}

/** @param algorithm - the one that the signer claims. It must be one of the key's algorithms */
export function verifyWith(key: SignatureKey, algorithm: string, signed: Uint8Array, signature: Uint8Array): boolean {
  if ("secret" in key) {
    const named = key.algorithms.find((name) => name === algorithm);
    if (named === undefined || signature.length !== HMAC_BYTES[named]) return false;
    return timingSafeEqual(hmac(named, key.secret, signed), signature);
  }
  const allowed = key.algorithms.find((name) => name === algorithm);
  if (allowed === undefined) return false;
  const { hash, options } = SIGNATURES[allowed];
  try {
    return verify(hash, signed, { key: key.key, ...options }, signature);
  } catch {
    // Node throws for an ECDSA signature of a wrong length.
    return false;
  }
}

function hmac(algorithm: HmacAlgorithm, secret: Uint8Array, signed: Uint8Array): Buffer {
  return createHmac(`sha${algorithm.slice(2)}`, secret)
    .update(signed)
    .digest();
}

import type { Buffer } from "node:buffer";
import { constants, createHmac, type KeyObject, type SigningOptions, sign, timingSafeEqual, verify } from "node:crypto";
import { isSoundRsaKey } from "../values.ts";

/** How `node:crypto` computes each algorithm that uses a key pair. */
const SIGNATURES = {
  RS256: { hash: "sha256", options: { padding: constants.RSA_PKCS1_PADDING } },
  PS256: { hash: "sha256", options: { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 } },
  ES256: { hash: "sha256", options: { dsaEncoding: "ieee-p1363" } },
  ES384: { hash: "sha384", options: { dsaEncoding: "ieee-p1363" } },
  // Two names of one algorithm. Issuers use both.
  EdDSA: { hash: null, options: {} },
  Ed25519: { hash: null, options: {} },
} as const satisfies Record<string, { hash: string | null; options: SigningOptions }>;

export type PairAlgorithm = keyof typeof SIGNATURES;

/** A key with the algorithms that it may be used with. The first one signs. */
export type SignatureKey = { readonly id: string | undefined } & (
  | { readonly algorithms: readonly ["HS256"]; readonly secret: Uint8Array }
  | { readonly algorithms: readonly [PairAlgorithm, ...PairAlgorithm[]]; readonly key: KeyObject }
);

export const KEYS_SUPPORTED = "RSA of 2048 to 8192 bits, P-256, P-384 or Ed25519";

export function isKnownAlgorithm(name: string): boolean {
  return name === "HS256" || Object.hasOwn(SIGNATURES, name);
}

/** Returns no algorithms for a weak or unsupported key. */
export function algorithmsOf(key: KeyObject): readonly PairAlgorithm[] {
  const curve = key.asymmetricKeyDetails?.namedCurve;
  if (key.asymmetricKeyType === "ed25519") return ["EdDSA", "Ed25519"];
  if (curve === "prime256v1") return ["ES256"];
  if (curve === "secp384r1") return ["ES384"];
  return isSoundRsaKey(key) ? ["RS256", "PS256"] : [];
}

export function signWith(key: SignatureKey, signed: Uint8Array): Buffer {
  if ("secret" in key) return createHmac("sha256", key.secret).update(signed).digest();
  const { hash, options } = SIGNATURES[key.algorithms[0]];
  return sign(hash, signed, { key: key.key, ...options });
}

/** @param algorithm - the one that the signer claims. It must be one of the key's algorithms */
export function verifyWith(key: SignatureKey, algorithm: string, signed: Uint8Array, signature: Uint8Array): boolean {
  if ("secret" in key) {
    return algorithm === "HS256" && signature.length === 32 && timingSafeEqual(signWith(key, signed), signature);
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

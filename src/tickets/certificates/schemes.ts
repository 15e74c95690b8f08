// The supported certificate key types and signature algorithms (RFC 4055, 5480, 5758, 8410).
import { Buffer } from "node:buffer";
import type { JsonWebKey } from "node:crypto";
import { bytesOf, contentOf, type DerValue, itemsOf, objectIdOf, readValue, TAG } from "./der.ts";

export interface SignatureScheme {
  readonly keyType: "rsa" | "ec" | "ed25519";
  readonly hash: string | null;
  readonly isPss?: true;
}

const KEY = { rsa: "1.2.840.113549.1.1.1", ec: "1.2.840.10045.2.1", ed25519: "1.3.101.112" } as const;
const CURVES: Readonly<Record<string, { readonly crv: string; readonly bytes: number }>> = {
  "1.2.840.10045.3.1.7": { crv: "P-256", bytes: 32 },
  "1.3.132.0.34": { crv: "P-384", bytes: 48 },
  "1.3.132.0.35": { crv: "P-521", bytes: 66 },
};
/** An RSA key of 8192 bits is the longest. */
const KEY_BYTES_MAX = 1_100;
const UNCOMPRESSED_POINT = 4;
const SCHEMES: Readonly<Record<string, SignatureScheme>> = {
  "1.2.840.113549.1.1.11": { keyType: "rsa", hash: "sha256" },
  "1.2.840.113549.1.1.12": { keyType: "rsa", hash: "sha384" },
  "1.2.840.113549.1.1.13": { keyType: "rsa", hash: "sha512" },
  "1.2.840.10045.4.3.2": { keyType: "ec", hash: "sha256" },
  "1.2.840.10045.4.3.3": { keyType: "ec", hash: "sha384" },
  "1.2.840.10045.4.3.4": { keyType: "ec", hash: "sha512" },
  [KEY.ed25519]: { keyType: "ed25519", hash: null },
};
const RSA_PSS = { id: "1.2.840.113549.1.1.10", hashTag: 0xa0 } as const;
const HASHES: Readonly<Record<string, string>> = {
  "2.16.840.1.101.3.4.2.1": "sha256",
  "2.16.840.1.101.3.4.2.2": "sha384",
  "2.16.840.1.101.3.4.2.3": "sha512",
};

/**
 * Returns undefined for an algorithm that is weak or not supported.
 *
 * @throws DecodeError
 */
export function readSignatureScheme(algorithm: DerValue | undefined): SignatureScheme | undefined {
  const [id, parameters] = itemsOf(algorithm);
  if (objectIdOf(id) !== RSA_PSS.id) return SCHEMES[objectIdOf(id)];
  const [named] = itemsOf(parameters);
  // Parameters that name no hash mean SHA-1.
  const hash = named?.tag === RSA_PSS.hashTag ? HASHES[objectIdOf(itemsOf(readValue(named.content))[0])] : undefined;
  return hash === undefined ? undefined : { keyType: "rsa", hash, isPss: true };
}

/**
 * Reads a public key as a JWK, which Node imports several times as fast as DER. Returns undefined for another kind of
 * key.
 *
 * @throws DecodeError
 */
export function readJwk(info: DerValue | undefined): JsonWebKey | undefined {
  const [algorithm, bits] = itemsOf(info);
  const [id, parameter] = itemsOf(algorithm);
  const [type, key] = [objectIdOf(id), bytesOf(bits)];
  if (key.length > KEY_BYTES_MAX) return undefined;
  if (type === KEY.ed25519) return { kty: "OKP", crv: "Ed25519", x: base64(key) };
  if (type === KEY.rsa) {
    const [modulus, exponent] = itemsOf(readValue(key));
    return { kty: "RSA", n: base64(contentOf(modulus, TAG.integer)), e: base64(contentOf(exponent, TAG.integer)) };
  }
  const curve = type === KEY.ec && parameter?.tag === TAG.objectId ? CURVES[objectIdOf(parameter)] : undefined;
  if (curve === undefined || key[0] !== UNCOMPRESSED_POINT || key.length !== 1 + 2 * curve.bytes) return undefined;
  return {
    kty: "EC",
    crv: curve.crv,
    x: base64(key.subarray(1, 1 + curve.bytes)),
    y: base64(key.subarray(1 + curve.bytes)),
  };
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64url");
}

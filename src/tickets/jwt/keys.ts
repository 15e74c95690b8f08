import { Buffer } from "node:buffer";
import { createPrivateKey, createPublicKey, KeyObject } from "node:crypto";
import { types } from "node:util";
import { asList } from "../../discovery/index.ts";
import { badOption, kindOf, LIMITS } from "../../env/index.ts";
import { fieldAt, isJsonObject, isPem, type JsonObject, parseJsonObject, pemBlocks } from "../values.ts";
import { algorithmsOf, KEYS_SUPPORTED, type SignatureKey } from "./algorithms.ts";

/**
 * A key as PEM, JWK, JWKS or `KeyObject` (RSA of at least 2048 bits, P-256, P-384 or Ed25519), or a shared secret of at least 32 bytes.
 * With a shared secret, every node that validates tokens can also issue them. The key determines the algorithm, never the token.
 */
export type JwtKey = string | object | Uint8Array;

type KeyUse = "sign" | "verify";

/** RFC 7518, section 3.2. */
const SECRET_BYTES_MIN = 32;

/** Reads the keys of a validator. @throws `bad-option` */
export function checkVerifyingKeys(value: unknown): readonly SignatureKey[] {
  const keys = asList(value).flatMap((one) => readKeys("keys", one, "verify"));
  if (keys.length === 0) throw badOption("keys", "must not be an empty list");
  if (keys.length > LIMITS.ticketKeysMax) throw badOption("keys", `has more than ${LIMITS.ticketKeysMax} keys`);
  return keys;
}

/** Reads the key of an issuer. @throws `bad-option` */
export function checkSigningKey(value: unknown): SignatureKey {
  const [key, other] = readKeys("key", value, "sign");
  if (key === undefined || other !== undefined)
    throw badOption("key", "contains several keys; pass only the signing key");
  return key;
}

/** Reads the `keys` of a published JWKS. A set may hold keys for other purposes, which are left out (RFC 7517, section 5). */
export function readPublishedKeys(jwks: readonly unknown[]): readonly SignatureKey[] {
  // Anybody can sign with a private key that was published.
  const publicOnes = jwks.slice(0, 4 * LIMITS.ticketKeysMax).filter((jwk) => fieldAt(jwk, "d") === undefined);
  return publicOnes.flatMap((jwk) => readJwk(jwk, "verify") ?? []).slice(0, LIMITS.ticketKeysMax);
}

/** Returns at least one key. Node's errors are dropped because they may quote the key. */
function readKeys(option: string, value: unknown, use: KeyUse): readonly SignatureKey[] {
  if (types.isUint8Array(value)) return [readSecret(option, value)];
  if (types.isCryptoKey(value)) return readKeys(option, KeyObject.from(value), use);
  if (types.isKeyObject(value) && value.type === "secret") return [readSecret(option, value.export())];
  const keys = readPairKeys(option, value, use);
  if (keys.length > 0 && keys.every((key) => key !== undefined)) return keys;
  const wanted = use === "sign" ? "an unencrypted private key" : "a public key for signatures";
  throw badOption(option, `must be ${wanted}: ${KEYS_SUPPORTED}`);
}

/** A key that cannot be used is undefined in the result. */
function readPairKeys(option: string, value: unknown, use: KeyUse): readonly (SignatureKey | undefined)[] {
  const create = use === "sign" ? createPrivateKey : createPublicKey;
  if (types.isKeyObject(value)) return [use === "sign" && value.type !== "private" ? undefined : pairKey(() => value)];
  if (typeof value === "string" && isPem(value)) {
    const label = use === "sign" ? /PRIVATE KEY$/ : /KEY$|^CERTIFICATE$/;
    return pemBlocks(value, label).map((block) => pairKey(() => create(block)));
  }
  const json = typeof value === "string" ? parseJsonObject(value) : value;
  const set = fieldAt(json, "keys");
  if (Array.isArray(set)) return set.flatMap((jwk) => readJwk(jwk, use) ?? []);
  const type = fieldAt(json, "kty");
  if (type === "oct")
    throw badOption(option, 'must be bytes if it is a shared secret; pass `Buffer.from(jwk.k, "base64url")`');
  if (type !== undefined) return [readJwk(json, use)];
  const advice =
    typeof value === "string" && value !== ""
      ? "; pass a key file's content rather than its path, or a shared secret as bytes"
      : "";
  throw badOption(option, `must be a key as PEM, JWK or JWKS, or the bytes of a secret, got ${kindOf(value)}${advice}`);
}

function readSecret(option: string, bytes: Uint8Array): SignatureKey {
  const secret = Buffer.from(bytes);
  // A key file read without an encoding would otherwise become a publicly known secret.
  if (isKeyFile(secret)) {
    throw badOption(
      option,
      'contains the bytes of a key file, but bytes are treated as a shared secret; pass PEM or JWK as a string: `readFileSync(path, "utf8")`',
    );
  }
  if (secret.length < SECRET_BYTES_MIN) {
    throw badOption(
      option,
      `must have at least ${SECRET_BYTES_MIN} random bytes if it is a shared secret, got ${secret.length}`,
    );
  }
  return { id: undefined, algorithms: ["HS256"], secret };
}

function isKeyFile(bytes: Buffer): boolean {
  const text = bytes.toString();
  if (isPem(text) || parseJsonObject(text) !== undefined) return true;
  // DER starts with a sequence tag.
  if (bytes[0] !== 0x30) return false;
  const types = ["spki", "pkcs1"] as const;
  return types.some((type) => pairKey(() => createPublicKey({ key: bytes, format: "der", type })) !== undefined);
}

function readJwk(jwk: unknown, use: KeyUse): SignatureKey | undefined {
  if (!isJsonObject(jwk)) return undefined;
  const { use: purpose = "sig", key_ops: operations = [use] } = jwk;
  if (purpose !== "sig" || !Array.isArray(operations) || !operations.includes(use)) return undefined;
  return pairKey(() => (use === "sign" ? createPrivateKey : createPublicKey)({ key: jwk, format: "jwk" }), jwk);
}

/** The `alg` of a JWK narrows the algorithms of its key, and never widens them. */
function pairKey(create: () => KeyObject, { alg, kid }: JsonObject = {}): SignatureKey | undefined {
  let key: KeyObject;
  try {
    key = create();
  } catch {
    return undefined;
  }
  const all = algorithmsOf(key);
  const named = all.filter((name) => alg === undefined || name === alg);
  const synonyms = key.asymmetricKeyType === "ed25519" ? all.filter((name) => !named.includes(name)) : [];
  const [first, ...more] = named;
  if (first === undefined) return undefined;
  return { id: typeof kid === "string" ? kid : undefined, algorithms: [first, ...more, ...synonyms], key };
}

import { Buffer } from "node:buffer";
import { createPrivateKey, createPublicKey, KeyObject, X509Certificate } from "node:crypto";
import { types } from "node:util";
import { asList } from "../../discovery/index.ts";
import { badOption, kindOf, LIMITS } from "../../env/index.ts";
import { isPem, parseKeyJson, pemBlocks, problemWithKeyText } from "../../identity/index.ts";
import { fieldAt, isJsonObject, type JsonObject, parseJsonObject } from "../validation-helpers.ts";
import { algorithmsOf, HMAC_BYTES, KEYS_SUPPORTED, type SignatureKey } from "./algorithms.ts";
import { type KeySet, keySetOf, type SkippedKey } from "./key-set.ts";

/**
 * A key as PEM, JWK, JWKS or `KeyObject`, or a shared secret. With a shared secret, every node that validates tokens
 * can also issue them.
 *
 * The key determines which algorithms a token may use, unless a JWK's `alg` allows only one:
 *
 * - Ed25519: EdDSA.
 * - P-256, P-384, P-521, secp256k1: ES256, ES384, ES512, ES256K.
 * - RSA (2048 to 8192 bits): RS256, RS384, RS512, PS256, PS384 or PS512.
 * - At least 32 random bytes: HS256; HS384 from 48 bytes, and HS512 from 64.
 *
 * If a token needs a key in a JWKS that cannot be used, the rejection says what is wrong with that key. Keys,
 * certificates and tokens must be UTF-8, and may have a byte order mark, CRLF and a final line break. Keys and
 * certificates may also have `\n` as text. A shared secret is its exact bytes, including a final line break.
 *
 * In `mosaik/sim`, `issueJwt` and validators with `keys` use the virtual clock. Use Ed25519 or a shared secret there,
 * because the ES and PS algorithms use real randomness.
 */
export type JwtKey = string | object | Uint8Array;

type KeyUse = "sign" | "verify";

type KeyEntry = SignatureKey | SkippedKey;

/** Occurs in PEM, a JWK or an SSH key. */
const KEY_MARKER = /-----BEGIN|"kty\\?"|BEGIN[A-Z ]{1,20}KEY|(ssh|ecdsa)-\S+ AAAA/;
/** The object id of PKCS #7 `signedData`, which marks a `.p7b` file of certificates. */
const PKCS7_BUNDLE = Buffer.from("06092a864886f70d010702", "hex");

/**
 * Reads the keys of a validator.
 *
 * @throws `bad-option`
 */
export function checkVerifyingKeys(value: unknown): KeySet {
  const keys = keySetOf(asList(value).flatMap((one) => readKeys("keys", one, "verify")));
  if (keys.usable.length === 0) throw badOption("keys", "must not be an empty list");
  if (keys.usable.length > LIMITS.ticketKeysMax) throw badOption("keys", `has more than ${LIMITS.ticketKeysMax} keys`);
  return keys;
}

/**
 * Reads the key of an issuer.
 *
 * @param algorithm - default: the key's first.
 * @throws `bad-option`
 */
export function checkSigningKey(value: unknown, algorithm?: string): SignatureKey {
  const [key, other] = keySetOf(readKeys("key", value, "sign")).usable;
  if (key === undefined || other !== undefined)
    throw badOption("key", "contains several keys; pass only the signing key");
  if (algorithm === undefined) return key;
  if (key.algorithms.some((name) => name === algorithm)) return { ...key, algorithms: [algorithm] } as SignatureKey;
  const advice = "secret" in key ? "; HS384 needs a secret of 48 bytes, and HS512 one of 64" : "";
  throw badOption(
    "algorithm",
    `must be ${key.algorithms.join(" or ")} for this key, got ${algorithm.slice(0, 12)}${advice}`,
  );
}

/** Reads the `keys` of a published JWKS. */
export function readPublishedKeys(jwks: readonly unknown[]): KeySet {
  return keySetOf(
    jwks.map((jwk, at) => {
      if (at >= LIMITS.ticketKeysMax) return skip(jwk, `comes after the first ${LIMITS.ticketKeysMax} of its set`);
      if (fieldAt(jwk, "d") !== undefined)
        return skip(jwk, "was published with its private part, so anyone can sign with it");
      return readJwk(jwk, "verify");
    }),
  );
}

/**
 * Returns at least one usable key. Only a JWKS may also contain others. Node's errors are dropped because they may
 * quote the key.
 */
function readKeys(option: string, value: unknown, use: KeyUse): readonly KeyEntry[] {
  if (types.isUint8Array(value)) return [readSecret(option, value)];
  if (types.isCryptoKey(value)) return readKeys(option, KeyObject.from(value), use);
  if (types.isKeyObject(value) && value.type === "secret") return [readSecret(option, value.export())];
  const keys = readPairKeys(option, value, use);
  const { usable, skipped } = keySetOf(keys);
  if (usable.length > 0) return keys;
  throw unusable(option, use, skipped[0]?.problem ?? "contains no such key");
}

function unusable(option: string, use: KeyUse, problem: string): Error {
  const wanted = use === "sign" ? "an unencrypted private key" : "a public key for signatures";
  return badOption(option, `must be ${wanted}, but it ${problem}`);
}

function readPairKeys(option: string, value: unknown, use: KeyUse): readonly KeyEntry[] {
  if (types.isKeyObject(value))
    return [use === "sign" && value.type !== "private" ? skip({}, "is public") : pairKey(() => value)];
  const text = typeof value === "string" ? value.trim() : undefined;
  if (text !== undefined && isPem(text)) return readPemKeys(option, text, use);
  const json = text === undefined ? value : parseKeyJson(text);
  const set = Array.isArray(json) ? json : fieldAt(json, "keys");
  if (Array.isArray(set)) return set.map((jwk) => readJwk(jwk, use));
  const type = fieldAt(json, "kty");
  if (type === "oct")
    throw badOption(option, 'must be bytes if it is a shared secret; pass `Buffer.from(jwk.k, "base64url")`');
  if (type !== undefined) return [readJwk(json, use)];
  const problem = text === undefined ? undefined : problemWithKeyText(text);
  if (problem !== undefined) throw unusable(option, use, problem);
  if (text !== undefined && json === undefined && /^[{[]/.test(text))
    throw unusable(
      option,
      use,
      "is damaged JSON; check for missing quotes or brackets, and put several keys in one JWKS",
    );
  const advice = text ? "; pass a key file's content rather than its path, or a shared secret as bytes" : "";
  throw badOption(option, `must be a key as PEM, JWK or JWKS, or the bytes of a secret, got ${kindOf(value)}${advice}`);
}

function readPemKeys(option: string, text: string, use: KeyUse): readonly KeyEntry[] {
  const [create, label] = use === "sign" ? [createPrivateKey, /PRIVATE KEY$/] : [createPublicKey, /KEY$|^CERTIFICATE$/];
  const keys = pemBlocks(text, label).map((block) => pairKey(() => create(block)));
  const [textProblem, keyProblem] = [problemWithKeyText(text), keySetOf(keys).skipped[0]?.problem];
  if (keyProblem !== undefined) throw unusable(option, use, textProblem ?? keyProblem);
  return textProblem === undefined ? keys : [...keys, skip({}, textProblem)];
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
  if (secret.length < HMAC_BYTES.HS256) {
    throw badOption(
      option,
      `must have at least ${HMAC_BYTES.HS256} random bytes if it is a shared secret, got ${secret.length}`,
    );
  }
  const longer = (["HS384", "HS512"] as const).filter((name) => secret.length >= HMAC_BYTES[name]);
  return { id: undefined, algorithms: ["HS256", ...longer], secret };
}

/** Also recognizes forms that cannot be read as a key, such as UTF-16 and base64, because they are just as public. */
function isKeyFile(bytes: Buffer): boolean {
  const textOf = (form: Buffer): string =>
    form
      .toString()
      .replaceAll(/[\0\ufffd]/g, "")
      .trim();
  const text = textOf(bytes);
  const forms = [bytes, Buffer.from(text, "base64"), Buffer.from(text.replaceAll(/^["']?0x|[\s:"']/g, ""), "hex")];
  return (
    parseJsonObject(text) !== undefined ||
    // DER starts with a sequence tag.
    forms.some((form) => KEY_MARKER.test(textOf(form)) || (form[0] === 0x30 && hasPublicKey(form)))
  );
}

function hasPublicKey(der: Buffer): boolean {
  const readers = [
    () => createPublicKey({ key: der, format: "der", type: "spki" }),
    () => createPublicKey({ key: der, format: "der", type: "pkcs1" }),
    () => new X509Certificate(der),
  ];
  return (
    der.includes(PKCS7_BUNDLE) ||
    readers.some((read) => {
      try {
        read();
        return true;
      } catch {
        return false;
      }
    })
  );
}

function readJwk(jwk: unknown, use: KeyUse): KeyEntry {
  if (!isJsonObject(jwk)) return skip(jwk, "is not a JWK");
  const { kty, use: purpose = "sig", key_ops: operations = [use] } = jwk;
  if (kty === "oct") return skip(jwk, "is a shared secret, which must be passed as bytes");
  if (purpose !== "sig") return skip(jwk, "has a `use` other than `sig`");
  if (!Array.isArray(operations) || !operations.includes(use)) return skip(jwk, `lacks \`${use}\` in its \`key_ops\``);
  return pairKey(() => (use === "sign" ? createPrivateKey : createPublicKey)({ key: jwk, format: "jwk" }), jwk);
}

/** The `alg` of a JWK narrows the algorithms of its key, and never widens them. */
function pairKey(create: () => KeyObject, jwk: JsonObject = {}): KeyEntry {
  let key: KeyObject;
  try {
    key = create();
  } catch {
    return skip(jwk, "is damaged, incomplete or of an unknown type");
  }
  const all = algorithmsOf(key);
  if (all.length === 0) return skip(jwk, `is weak or unsupported (use ${KEYS_SUPPORTED})`);
  const named = all.filter((name) => jwk["alg"] === undefined || name === jwk["alg"]);
  const synonyms = key.asymmetricKeyType === "ed25519" ? all.filter((name) => !named.includes(name)) : [];
  const [first, ...more] = named;
  if (first === undefined) return skip(jwk, `has an \`alg\` other than ${all.join(" or ")}`);
  return { id: idOf(jwk), algorithms: [first, ...more, ...synonyms], key };
}

function skip(jwk: unknown, problem: string): SkippedKey {
  return { id: idOf(jwk), problem };
}

function idOf(jwk: unknown): string | undefined {
  const id = fieldAt(jwk, "kid");
  return typeof id === "string" ? id : undefined;
}

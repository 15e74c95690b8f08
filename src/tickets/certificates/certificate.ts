import { Buffer } from "node:buffer";
import { constants, createPublicKey, type KeyObject, verify } from "node:crypto";
import { DecodeError } from "../../wire/index.ts";
import { isSoundRsaKey, pemBlocks } from "../values.ts";
import { type CertificateFields, namesIssuer, readFields } from "./fields.ts";

/** A parsed certificate. Nothing in it is verified. */
export interface ParsedCertificate extends CertificateFields {
  readonly der: Uint8Array;
  /** Undefined for a key that is weak, damaged or not supported. */
  readonly key: KeyObject | undefined;
}

/** Caches verified signatures, so a cached intermediate is verified once per issuer. */
const signers = new WeakMap<ParsedCertificate, WeakSet<ParsedCertificate>>();

/** @throws DecodeError */
export function readCertificate(der: Uint8Array): ParsedCertificate {
  const fields = readFields(der);
  return { ...fields, der, key: soundKeyOf(fields) };
}

/** Reads all certificates in a PEM text. Returns undefined if there are none or one is damaged, as in a half-written file. */
export function readPemCertificates(text: string): readonly ParsedCertificate[] | undefined {
  const blocks = pemBlocks(text, /^CERTIFICATE$/);
  if (blocks.length === 0 || blocks.length !== text.split("-----BEGIN CERTIFICATE-----").length - 1) return undefined;
  try {
    return blocks.map((block) => readCertificate(Buffer.from(block.replaceAll(/-----[A-Z ]+-----/g, ""), "base64")));
  } catch (cause) {
    if (cause instanceof DecodeError) return undefined;
    throw cause;
  }
}

/** True if `certificate` names `issuer` as its issuer and is signed by it. Does not check that `issuer` is a CA. */
export function isSignedBy(certificate: ParsedCertificate, issuer: ParsedCertificate): boolean {
  const { scheme, signed, signature } = certificate;
  const { key } = issuer;
  if (key === undefined || scheme === undefined || scheme.keyType !== key.asymmetricKeyType) return false;
  if (signers.get(certificate)?.has(issuer) === true) return true;
  const padding = scheme.isPss ? { padding: constants.RSA_PKCS1_PSS_PADDING } : {};
  if (!namesIssuer(certificate, issuer) || !verify(scheme.hash, signed, { key, ...padding }, signature)) return false;
  signers.set(certificate, (signers.get(certificate) ?? new WeakSet()).add(issuer));
  return true;
}

function soundKeyOf({ jwk }: CertificateFields): KeyObject | undefined {
  if (jwk === undefined) return undefined;
  try {
    const key = createPublicKey({ key: jwk, format: "jwk" });
    return jwk.kty !== "RSA" || isSoundRsaKey(key) ? key : undefined;
  } catch {
    // Node throws for a point that is not on its curve.
    return undefined;
  }
}

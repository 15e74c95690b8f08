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

/** Caches verified signatures, so a kept intermediate is verified once for each issuer. */
const signers = new WeakMap<ParsedCertificate, WeakSet<ParsedCertificate>>();

/** @throws DecodeError */
export function readCertificate(der: Uint8Array): ParsedCertificate {
  const fields = readFields(der);
  return { ...fields, der, key: soundKeyOf(fields) };
}

/** Reads all certificates of a PEM text. Returns undefined if it has none, or a damaged one, as while it is being written. */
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

/** True if `issuer` has the name that `certificate` gives for its issuer, and has signed it. Whether it may do so is not checked here. */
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

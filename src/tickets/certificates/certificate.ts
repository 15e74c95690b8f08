import { Buffer } from "node:buffer";
import { constants, createPublicKey, type KeyObject, verify } from "node:crypto";
import { countPemBlocks, pemBlocks, problemWithKeyText } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { isSoundRsaKey } from "../validation-helpers.ts";
import { type CertificateFields, namesIssuer, readFields } from "./fields.ts";

/** A parsed certificate. Nothing in it is verified. */
export interface ParsedCertificate extends CertificateFields {
  readonly der: Uint8Array;
  /** Undefined for a key that is weak, damaged or not supported. */
  readonly key: KeyObject | undefined;
}

/** Caches the results of signature checks, so each pair is verified once, however many paths and tickets contain it. */
const signers = new WeakMap<ParsedCertificate, WeakMap<ParsedCertificate, boolean>>();

/** @throws DecodeError */
export function readCertificate(der: Uint8Array): ParsedCertificate {
  const fields = readFields(der);
  return { ...fields, der, key: soundKeyOf(fields) };
}

/**
 * Reads all certificates in a PEM text. Returns undefined if there are none or one is damaged, as in a half-written
 * file.
 */
export function readPemCertificates(text: string): readonly ParsedCertificate[] | undefined {
  const blocks = pemBlocks(text, /^CERTIFICATE$/);
  if (blocks.length === 0 || blocks.length !== countPemBlocks(text, "CERTIFICATE-----")) return undefined;
  try {
    return blocks.map((block) => readCertificate(Buffer.from(block.replaceAll(/-----[A-Z ]+-----/g, ""), "base64")));
  } catch (cause) {
    if (cause instanceof DecodeError) return undefined;
    throw cause;
  }
}

/** Explains why `readPemCertificates` returned undefined, as the predicate of a sentence about the text. */
export function whyNoCertificates(text: string): string {
  const problem = unreadBlockOf(text) ?? problemWithKeyText(text);
  return `contains no PEM certificate, or a damaged one${problem === undefined ? "" : `: it ${problem}`}`;
}

/** Names a block of certificates that `readPemCertificates` skips, as the predicate of a sentence about the text. */
export function unreadBlockOf(text: string): string | undefined {
  // The trust settings in such a block may forbid its use, so it cannot be read as a plain certificate.
  const commands = { "TRUSTED CERTIFICATE": "x509", "X509 CERTIFICATE": "x509", PKCS7: "pkcs7 -print_certs" };
  const [label, command] = Object.entries(commands).find(([name]) => countPemBlocks(text, name) > 0) ?? [];
  return label && `has a ${label} block, which is not supported; convert it with \`openssl ${command}\``;
}

/** True if `certificate` names `issuer` as its issuer and is signed by it. Does not check that `issuer` is a CA. */
export function isSignedBy(certificate: ParsedCertificate, issuer: ParsedCertificate): boolean {
  const { scheme, signed, signature } = certificate;
  const { key } = issuer;
  if (key === undefined || scheme === undefined || scheme.keyType !== key.asymmetricKeyType) return false;
  if (!namesIssuer(certificate, issuer)) return false;
  const known = signers.get(certificate) ?? new WeakMap<ParsedCertificate, boolean>();
  const padding = scheme.isPss ? { padding: constants.RSA_PKCS1_PSS_PADDING } : {};
  const isSigned = known.get(issuer) ?? verify(scheme.hash, signed, { key, ...padding }, signature);
  signers.set(certificate, known.set(issuer, isSigned));
  return isSigned;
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

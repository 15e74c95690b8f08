import { Buffer } from "node:buffer";
import { type KeyObject, X509Certificate } from "node:crypto";
import { DecodeError } from "../../wire/index.ts";
import { isSoundRsaKey, pemBlocks } from "../values.ts";
import { type CertificateFields, readFields } from "./fields.ts";

/** A parsed certificate. Nothing in it is verified. */
export interface ParsedCertificate extends CertificateFields {
  readonly x509: X509Certificate;
  readonly key: KeyObject;
}

/** @throws DecodeError */
export function readCertificate(der: Uint8Array): ParsedCertificate {
  const fields = readFields(der);
  let parsed: ParsedCertificate;
  try {
    const x509 = new X509Certificate(der);
    parsed = { ...fields, x509, key: x509.publicKey };
  } catch (cause) {
    throw new DecodeError("no certificate", { cause });
  }
  // Node first looks for PEM anywhere in its input. A forged certificate around a real one would have its own fields and the real one's signature.
  if (!parsed.x509.raw.equals(der)) throw new DecodeError("a certificate within a certificate");
  return parsed;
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

export function hasSoundKey({ keyType, key }: ParsedCertificate): boolean {
  return keyType === "rsa" ? isSoundRsaKey(key) : keyType !== undefined;
}

/** True if `issuer` has the name that `certificate` gives for its issuer, and has signed it. Whether it may do so is not checked here. */
export function isSignedBy(certificate: ParsedCertificate, issuer: ParsedCertificate): boolean {
  // OpenSSL also matches names that are encoded differently, but it denies an issuer that is no CA without saying so.
  const isNamed = Buffer.compare(certificate.issuer, issuer.subject) === 0 || certificate.x509.checkIssued(issuer.x509);
  return isNamed && certificate.x509.verify(issuer.key);
}

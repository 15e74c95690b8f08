// Parses a certificate (RFC 5280, section 4). Node's `X509Certificate` exposes neither path lengths nor critical
// extensions, and takes half a millisecond.
import { Buffer } from "node:buffer";
import type { JsonWebKey } from "node:crypto";
import { DecodeError } from "../../wire/index.ts";
import { bytesOf, contentOf, type DerValue, itemsOf, objectIdOf, readValue, TAG } from "./der.ts";
import { readJwk, readSignatureScheme, type SignatureScheme } from "./schemes.ts";

const EXTENSION = {
  keyUsage: "2.5.29.15",
  alternativeNames: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  nameConstraints: "2.5.29.30",
  extendedKeyUsage: "2.5.29.37",
} as const;
const COMMON_NAME = "2.5.4.3";
/** `serverAuth`, `clientAuth`, and any purpose. */
const PEER_PURPOSES = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"];
const CONTEXT_TAG = { version: 0xa0, extensions: 0xa3, dnsName: 0x82, uri: 0x86 } as const;
const KEY_USAGE = { digitalSignature: 0x80, keyCertSign: 0x04 } as const;

export interface CertificateFields {
  /** The bytes that the issuer has signed. All fields below `signature` are read from them. */
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
  /** Undefined for an algorithm that is weak or not supported. */
  readonly scheme: SignatureScheme | undefined;
  /** The encoded names. */
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  readonly commonName: string | undefined;
  /** In lower case. */
  readonly dnsNames: readonly string[];
  readonly uris: readonly string[];
  /** Undefined for a key that is not supported. */
  readonly jwk: JsonWebKey | undefined;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** True if the basic constraints mark it as a CA and the key usage allows signing certificates. */
  readonly isAuthority: boolean;
  /** How many intermediates may follow below it. */
  readonly pathLengthMax: number;
  /** True if the key usage allows signatures. */
  readonly maySign: boolean;
  /** False if the extended key usage excludes TLS. */
  readonly isForPeers: boolean;
  readonly hasNameConstraints: boolean;
  /** The id of a critical extension that nothing here checks. */
  readonly uncheckedExtension: string | undefined;
}

interface Extension {
  readonly isCritical: boolean;
  readonly bytes: Uint8Array;
}

/** @throws DecodeError */
export function readFields(der: Uint8Array): CertificateFields {
  const [signed, outerAlgorithm, signature, more] = itemsOf(readValue(der));
  if (signed === undefined || more !== undefined) throw new DecodeError("not a certificate");
  const parts = itemsOf(signed);
  const [, algorithm, issuer, validity, subject, key, ...optional] = parts.slice(
    parts[0]?.tag === CONTEXT_TAG.version ? 1 : 0,
  );
  if (Buffer.compare(contentOf(algorithm, TAG.sequence), contentOf(outerAlgorithm, TAG.sequence)) !== 0) {
    throw new DecodeError("certificate specifies two different signature algorithms");
  }
  const [notBefore, notAfter] = itemsOf(validity);
  const extensions = readExtensions(optional.find(({ tag }) => tag === CONTEXT_TAG.extensions));
  const extension = (id: string): DerValue | undefined => {
    const bytes = extensions.get(id)?.bytes;
    return bytes === undefined ? undefined : readValue(bytes);
  };
  const usage = readKeyUsage(extension(EXTENSION.keyUsage));
  const { isAuthority, pathLengthMax } = readBasicConstraints(extension(EXTENSION.basicConstraints));
  const [names, purposes] = [extension(EXTENSION.alternativeNames), extension(EXTENSION.extendedKeyUsage)];
  const known: readonly string[] = Object.values(EXTENSION);
  return {
    signed: signed.whole,
    signature: bytesOf(signature),
    scheme: readSignatureScheme(algorithm),
    issuer: contentOf(issuer, TAG.sequence),
    subject: contentOf(subject, TAG.sequence),
    commonName: readCommonName(subject),
    dnsNames: readNames(names, CONTEXT_TAG.dnsName).map((name) => name.toLowerCase()),
    uris: readNames(names, CONTEXT_TAG.uri),
    jwk: readJwk(key),
    notBeforeMs: readTime(notBefore),
    notAfterMs: readTime(notAfter),
    isAuthority: isAuthority && (usage & KEY_USAGE.keyCertSign) !== 0,
    pathLengthMax,
    maySign: (usage & KEY_USAGE.digitalSignature) !== 0,
    isForPeers: purposes === undefined || itemsOf(purposes).some((id) => PEER_PURPOSES.includes(objectIdOf(id))),
    hasNameConstraints: extensions.has(EXTENSION.nameConstraints),
    uncheckedExtension: [...extensions].find(([id, { isCritical }]) => isCritical && !known.includes(id))?.[0],
  };
}

/** True if the issuer name of `certificate` is the subject of `issuer`. */
export function namesIssuer(certificate: CertificateFields, issuer: CertificateFields): boolean {
  return Buffer.compare(certificate.issuer, issuer.subject) === 0;
}

/**
 * Returns the value of one extension, by its dotted id.
 *
 * @throws DecodeError
 */
export function extensionOf({ signed }: CertificateFields, id: string): Uint8Array | undefined {
  return readExtensions(itemsOf(readValue(signed)).find(({ tag }) => tag === CONTEXT_TAG.extensions)).get(id)?.bytes;
}

function readExtensions(wrapped: DerValue | undefined): ReadonlyMap<string, Extension> {
  const extensions = new Map<string, Extension>();
  for (const item of wrapped === undefined ? [] : itemsOf(readValue(wrapped.content))) {
    const parts = itemsOf(item);
    const id = objectIdOf(parts[0]);
    // Two parsers could disagree on which copy applies.
    if (extensions.has(id)) throw new DecodeError("duplicate certificate extension");
    extensions.set(id, { isCritical: isTrue(parts[1]), bytes: contentOf(parts.at(-1), TAG.octetString) });
  }
  return extensions;
}

/** Returns the first eight bits. A certificate without the extension allows every use. */
function readKeyUsage(value: DerValue | undefined): number {
  return value === undefined ? 0xff : (contentOf(value, TAG.bitString)[1] ?? 0);
}

function readBasicConstraints(value: DerValue | undefined): Pick<CertificateFields, "isAuthority" | "pathLengthMax"> {
  const parts = value === undefined ? [] : itemsOf(value);
  const length = parts.find(({ tag }) => tag === TAG.integer)?.content;
  if (length !== undefined && (length[0] ?? 0x80) >= 0x80) throw new DecodeError("negative path length in certificate");
  return {
    isAuthority: isTrue(parts[0]),
    pathLengthMax: length?.reduce((sum, byte) => sum * 256 + byte, 0) ?? Number.POSITIVE_INFINITY,
  };
}

function readNames(names: DerValue | undefined, wanted: number): readonly string[] {
  const all = names === undefined ? [] : itemsOf(names);
  return all.filter(({ tag }) => tag === wanted).map(({ content }) => Buffer.from(content).toString("latin1"));
}

function readCommonName(subject: DerValue | undefined): string | undefined {
  const attributes = itemsOf(subject).flatMap((set) => itemsOf(set, TAG.set).map((attribute) => itemsOf(attribute)));
  const name = attributes.find(([id]) => objectIdOf(id) === COMMON_NAME)?.[1];
  return name === undefined ? undefined : Buffer.from(name.content).toString();
}

/** Two-digit years range from 1950 to 2049. */
export function readTime(value: DerValue | undefined): number {
  const isShort = value?.tag === TAG.utcTime;
  const digits = Buffer.from(contentOf(value, isShort ? TAG.utcTime : TAG.generalizedTime)).toString("latin1");
  const whole = isShort ? `${digits < "50" ? "20" : "19"}${digits}` : digits;
  const form = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/;
  const ms = form.test(whole) ? Date.parse(whole.replace(form, "$1-$2-$3T$4:$5:$6Z")) : Number.NaN;
  if (Number.isNaN(ms)) throw new DecodeError("invalid time in certificate");
  return ms;
}

function isTrue(value: DerValue | undefined): boolean {
  return value?.tag === TAG.boolean && value.content.some((byte) => byte !== 0);
}

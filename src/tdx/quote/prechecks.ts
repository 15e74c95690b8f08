// Checks that take a fraction of a millisecond. Only a quote that a genuine processor has signed may cause a fetch or
// occupy the worker thread.
import { Buffer } from "node:buffer";
import { createHash, createPublicKey, type KeyObject, verify } from "node:crypto";
import { TicketObjection } from "../../discovery/index.ts";
import {
  contentOf,
  extensionOf,
  isSignedBy,
  itemsOf,
  objectIdOf,
  type ParsedCertificate,
  readCertificate,
  readValue,
  TAG,
} from "../../tickets/certificates/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { PlatformKind } from "./collateral.ts";
import { RecentValues } from "./lru-cache.ts";
import type { ParsedQuote } from "./parse-quote.ts";

const SGX_EXTENSION = "1.2.840.113741.1.13.1";
const FMSPC = `${SGX_EXTENSION}.4`;
const PROCESSORS_MAX = 1_024;
const AUTHORITIES_MAX = 16;
/** The bytes of a DER certificate besides its signed part and its ECDSA signature: two headers and the algorithm. */
const WRAPPING_BYTES = 19;
const MALFORMED = "the quote's certificate chain is malformed";
const FOREIGN = "the quote's certificate chain does not lead to the trusted root";
const SEPT_VE_DISABLE = 1n << 28n;
const FORBIDDEN_ATTRIBUTES: readonly (readonly [bits: bigint, reason: string])[] = [
  [1n, "the guest runs in debug mode, so its host can read its memory"],
  [0x70n, "the guest lets its host profile it"],
  [1n << 29n, "the guest can be migrated"],
];
const SERVICE_TD = 1n << 17n;

/** A processor whose certificate leads to the root. Revocations are not checked yet. */
export interface CertifiedProcessor {
  /** A hash of the signed parts of its chain, so re-encoding the chain does not change it. */
  readonly id: string;
  readonly platform: PlatformKind;
  readonly key: KeyObject;
  /** Rebuilt from the certificates that were checked. */
  readonly chainPem: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

export class QuoteScreen {
  readonly #root: ParsedCertificate;
  // Only certificates that passed get in, so forged ones evict nothing.
  readonly #authorities = new RecentValues<string, ParsedCertificate>(AUTHORITIES_MAX);
  readonly #processors = new RecentValues<string, CertifiedProcessor>(PROCESSORS_MAX);

  constructor(root: ParsedCertificate) {
    this.#root = root;
  }

  /**
   * Returns the processor that signed the quote.
   *
   * @throws TicketObjection
   */
  check(quote: ParsedQuote, atMs: number): CertifiedProcessor {
    checkAttributes(quote);
    const processor = this.#verifyCertificateChain(quote.chain);
    if (atMs >= processor.untilMs) throw new TicketObjection("a certificate in the quote has expired");
    if (atMs < processor.fromMs) throw new TicketObjection("a certificate in the quote is not valid yet");
    const binding = createHash("sha256").update(quote.attestationKey).update(quote.enclaveData).digest();
    if (!binding.equals(quote.enclaveReport.subarray(320, 352)))
      throw new TicketObjection("the quoting enclave's report does not vouch for the quote's key");
    if (!isSignature(quote.enclaveSignature, quote.enclaveReport, processor.key))
      throw new TicketObjection("the quoting enclave's report has an invalid signature");
    if (!isSignature(quote.signature, quote.signed, keyOf(quote.attestationKey)))
      throw new TicketObjection("the quote has an invalid signature");
    return processor;
  }

  #verifyCertificateChain(chain: Uint8Array): CertifiedProcessor {
    const blocks = Buffer.from(chain).toString("latin1").split("-----END CERTIFICATE-----", 5);
    const [leaf, authority, root] = blocks.slice(0, -1).map(derOf);
    if (leaf === undefined || authority === undefined || root === undefined || blocks.length !== 4)
      throw new TicketObjection("the quote's certificate chain must have three certificates");
    if (!root.equals(this.#root.der)) throw new TicketObjection(FOREIGN);
    try {
      const issuer = this.#authorities.obtain(hashOf(authority), () => readIssued(authority, this.#root));
      return this.#processors.obtain(hashOf(leaf, authority), () =>
        processorOf(readIssued(leaf, issuer), issuer, this.#root),
      );
    } catch (cause) {
      throw cause instanceof DecodeError ? new TicketObjection(MALFORMED, { cause }) : cause;
    }
  }
}

/** Which of Intel's two CAs for processors this is, if any. */
export function kindOfAuthority({ commonName = "" }: ParsedCertificate): PlatformKind["ca"] | undefined {
  if (commonName.endsWith("PCK Platform CA")) return "platform";
  return commonName.endsWith("PCK Processor CA") ? "processor" : undefined;
}

export function hashOf(...parts: readonly (Uint8Array | string)[]): string {
  return parts.reduce((hash, part) => hash.update(part), createHash("sha256")).digest("base64");
}

/** dcap-qvl checks these too, but anyone who owns a processor could keep it busy with such guests. */
function checkAttributes({ attributes, hasServiceTd }: ParsedQuote): void {
  for (const [bits, reason] of FORBIDDEN_ATTRIBUTES) if ((attributes & bits) !== 0n) throw new TicketObjection(reason);
  if (hasServiceTd || (attributes & SERVICE_TD) !== 0n) throw new TicketObjection("the guest is bound to a service TD");
  if ((attributes & SEPT_VE_DISABLE) === 0n) throw new TicketObjection("the guest was started without SEPT_VE_DISABLE");
}

function derOf(block: string): Buffer {
  const [, base64] = /^\s*-----BEGIN CERTIFICATE-----([A-Za-z\d+/=\r\n]+)$/.exec(block) ?? [];
  if (base64 === undefined) throw new TicketObjection(MALFORMED);
  return Buffer.from(base64, "base64");
}

function readIssued(der: Uint8Array, issuer: ParsedCertificate): ParsedCertificate {
  const certificate = readCertificate(der);
  if (!issuer.isAuthority || !isSignedBy(certificate, issuer)) throw new TicketObjection(FOREIGN);
  // dcap-qvl rejects padded lengths outside the signed part. That verdict would be cached for the genuine quote, too.
  if (der.length !== certificate.signed.length + certificate.signature.length + WRAPPING_BYTES)
    throw new TicketObjection(MALFORMED);
  return certificate;
}

function processorOf(leaf: ParsedCertificate, issuer: ParsedCertificate, root: ParsedCertificate): CertifiedProcessor {
  const [ca, extension] = [kindOfAuthority(issuer), extensionOf(leaf, SGX_EXTENSION)];
  if (ca === undefined || extension === undefined || leaf.key === undefined)
    throw new TicketObjection("the quote's certificate does not belong to a processor");
  const fields = itemsOf(readValue(extension)).map((field) => itemsOf(field));
  const fmspc = contentOf(fields.find(([id]) => objectIdOf(id) === FMSPC)?.[1], TAG.octetString);
  if (fmspc.length !== 6) throw new TicketObjection(MALFORMED);
  const chain = [leaf, issuer, root];
  return {
    id: hashOf(leaf.signed, issuer.signed),
    platform: { fmspc: Buffer.from(fmspc).toString("hex").toUpperCase(), ca },
    key: leaf.key,
    chainPem: chain.map(pemOf).join(""),
    fromMs: Math.max(...chain.map(({ notBeforeMs }) => notBeforeMs)),
    untilMs: Math.min(...chain.map(({ notAfterMs }) => notAfterMs)),
  };
}

function pemOf({ der }: ParsedCertificate): string {
  return `-----BEGIN CERTIFICATE-----\n${Buffer.from(der).toString("base64")}\n-----END CERTIFICATE-----\n`;
}

function keyOf(point: Uint8Array): KeyObject | undefined {
  const coordinate = (at: number): string => Buffer.from(point.subarray(at, at + 32)).toString("base64url");
  try {
    return createPublicKey({ key: { kty: "EC", crv: "P-256", x: coordinate(0), y: coordinate(32) }, format: "jwk" });
  } catch {
    // Node throws for a point that is not on the curve.
    return undefined;
  }
}

function isSignature(signature: Uint8Array, signed: Uint8Array, key: KeyObject | undefined): boolean {
  return key?.asymmetricKeyType === "ec" && verify("sha256", signed, { key, dsaEncoding: "ieee-p1363" }, signature);
}

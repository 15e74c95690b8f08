// The layout of quote versions 4 and 5, from Intel's "TDX DCAP Quoting Library API", appendix A. Numbers are
// little-endian.
import { Buffer } from "node:buffer";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import type { Measurements } from "../measurements.ts";

const TEE = { sgx: 0, tdx: 0x81 } as const;
const ECDSA_P256 = 2;
const CERTIFICATION = { chain: 5, enclaveReport: 6 } as const;
const TDX_1_0_BYTES = 584;
/** By body type: TDX 1.0, 1.5, and 1.5 with extensions. Each begins like the one before it. */
const BODY_BYTES: Readonly<Record<number, number>> = { 2: TDX_1_0_BYTES, 3: 648, 4: 885 };

/** The parts of a quote. Nothing in it is verified. All bytes are views of the input. */
export interface ParsedQuote {
  readonly version: 4 | 5;
  /** The length without trailing padding. */
  readonly length: number;
  readonly measurements: Measurements;
  readonly reportData: Uint8Array;
  /** TDATTRIBUTES. Bit 0 marks a debug guest. */
  readonly attributes: bigint;
  readonly hasServiceTd: boolean;
  /** The header and the body, which `attestationKey` signs. */
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
  readonly attestationKey: Uint8Array;
  /**
   * The quoting enclave's report, which the processor signs. It holds the hash of `attestationKey` and `enclaveData`.
   */
  readonly enclaveReport: Uint8Array;
  readonly enclaveSignature: Uint8Array;
  readonly enclaveData: Uint8Array;
  /** The certificates of the processor, its CA and the root, as PEM. */
  readonly chain: Uint8Array;
}

/**
 * Splits a quote into its parts, and ignores any padding after it.
 *
 * @throws TicketObjection
 */
export function parseQuote(bytes: Uint8Array): ParsedQuote {
  if (bytes.length > LIMITS.tdxQuoteBytesMax) {
    throw new TicketObjection(`the quote is too large: ${bytes.length} bytes, at most ${LIMITS.tdxQuoteBytesMax}`);
  }
  const quote = new QuoteCursor(bytes, "the quote is truncated");
  const version = readHeader(quote);
  const body = quote.take(version === 4 ? TDX_1_0_BYTES : readBodySize(quote));
  const signed = bytes.subarray(0, quote.at);
  const proof = readProof(quote.take(quote.number(4)));
  const register = (at: number): string => body.toString("hex", at, at + 48);
  return {
    version,
    length: quote.at,
    measurements: {
      mrTd: register(136),
      rtMr0: register(328),
      rtMr1: register(376),
      rtMr2: register(424),
      rtMr3: register(472),
    },
    reportData: body.subarray(520, 584),
    attributes: body.readBigUInt64LE(120),
    hasServiceTd: body.subarray(600, 648).some((byte) => byte !== 0),
    signed,
    ...proof,
  };
}

function readHeader(quote: QuoteCursor): 4 | 5 {
  const [version, keyType, tee] = [quote.number(2), quote.number(2), quote.number(4)];
  if (tee === TEE.sgx && version >= 3 && version <= 5)
    throw new TicketObjection("the quote is from an SGX enclave, not from a TDX guest");
  if (version !== 4 && version !== 5)
    throw new TicketObjection(`the quote has version ${version}; only 4 and 5 are supported`);
  if (tee !== TEE.tdx) throw new TicketObjection(`the quote is not from a TDX guest: its TEE type is ${tee}`);
  if (keyType !== ECDSA_P256)
    throw new TicketObjection(`the quote has key type ${keyType}; only ECDSA P-256 is supported`);
  quote.take(40);
  return version;
}

function readBodySize(quote: QuoteCursor): number {
  const [type, size] = [quote.number(2), quote.number(4)];
  if (BODY_BYTES[type] === size) return size;
  throw new TicketObjection(`the quote has an unsupported body: type ${type} with ${size} bytes`);
}

type QuoteProof = Pick<
  ParsedQuote,
  "signature" | "attestationKey" | "chain" | `enclave${"Report" | "Signature" | "Data"}`
>;

function readProof(bytes: Uint8Array): QuoteProof {
  const malformed = "the quote is malformed: the lengths in its signature data do not add up";
  const proof = new QuoteCursor(bytes, malformed);
  // Both certification sections extend to the end of the quote.
  const enter = (expected: number): void => {
    const type = proof.number(2);
    if (type !== expected)
      throw new TicketObjection(`the quote carries no certificate chain: its certification data has type ${type}`);
    if (proof.number(4) !== bytes.length - proof.at) throw new TicketObjection(malformed);
  };
  const [signature, attestationKey] = [proof.take(64), proof.take(64)];
  enter(CERTIFICATION.enclaveReport);
  const [enclaveReport, enclaveSignature, enclaveData] = [proof.take(384), proof.take(64), proof.take(proof.number(2))];
  enter(CERTIFICATION.chain);
  return { signature, attestationKey, enclaveReport, enclaveSignature, enclaveData, chain: bytes.subarray(proof.at) };
}

class QuoteCursor {
  at = 0;
  readonly #bytes: Buffer;
  readonly #tooShort: string;

  constructor(bytes: Uint8Array, tooShort: string) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#tooShort = tooShort;
  }

  take(length: number): Buffer {
    if (length > this.#bytes.length - this.at) throw new TicketObjection(this.#tooShort);
    this.at += length;
    return this.#bytes.subarray(this.at - length, this.at);
  }

  number(length: 2 | 4): number {
    return this.take(length).readUIntLE(0, length);
  }
}

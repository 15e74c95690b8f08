// Encodes and signs a certificate ticket: a count, each length-prefixed DER certificate, the expiry in milliseconds,
// and the length-prefixed signature. The count, lengths and expiry are varints.
import { Buffer } from "node:buffer";
import { type KeyObject, sign, verify } from "node:crypto";
import { LIMITS } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";

/**
 * A ticket's class is the hash of its format name, so a new format needs a new class.
 *
 * The leaf comes first. The leaf's key signs `DOMAIN`, the 32-byte peer id, the expiry and the length-prefixed leaf.
 * RSA uses PKCS #1 v1.5 and ECDSA uses IEEE P1363, both with SHA-256.
 */
export const CERTIFICATE_CLASS = UniqueId.from("mosaik/tickets/certificate/1");

/** Domain separation: the certificate's key also signs TLS handshakes, which never start with this prefix. */
const DOMAIN = "mosaik certificate ticket 1\0";
/** The signature size of an 8192-bit RSA key. */
const SIGNATURE_BYTES_MAX = 1_024;

/** A statement, signed with a certificate's key, that one peer may use the certificate until `untilMs`. */
export interface CertificateProof {
  readonly leaf: Uint8Array;
  /** In any order. */
  readonly intermediates: readonly Uint8Array[];
  readonly untilMs: number;
  readonly signature: Uint8Array;
}

export function encodeProof({ leaf, intermediates, untilMs, signature }: CertificateProof): Uint8Array {
  const writer = new ByteWriter().varint(1 + intermediates.length).bytes(leaf);
  for (const der of intermediates) writer.bytes(der);
  return writer.varint(untilMs).bytes(signature).finish();
}

/** @throws DecodeError */
export function decodeProof(bytes: Uint8Array): CertificateProof {
  if (bytes.length > LIMITS.ticketBytesMax) throw new DecodeError("ticket is too large");
  const reader = new ByteReader(bytes);
  const count = reader.count(LIMITS.ticketCertificatesMax);
  const [leaf, ...intermediates] = Array.from({ length: count }, () => reader.bytes(LIMITS.ticketBytesMax));
  if (leaf === undefined) throw new DecodeError("ticket contains no certificate");
  const proof = { leaf, intermediates, untilMs: reader.varint(), signature: reader.bytes(SIGNATURE_BYTES_MAX) };
  reader.end();
  return proof;
}

export function signProof(key: KeyObject, peer: PeerId, proof: Omit<CertificateProof, "signature">): CertificateProof {
  return { ...proof, signature: sign(hashOf(key), signedBytes(peer, proof), { key, dsaEncoding: "ieee-p1363" }) };
}

export function isProofFor(key: KeyObject, peer: PeerId, proof: CertificateProof): boolean {
  try {
    return verify(hashOf(key), signedBytes(peer, proof), { key, dsaEncoding: "ieee-p1363" }, proof.signature);
  } catch {
    // Node throws for an ECDSA signature of a wrong length.
    return false;
  }
}

/** The leaf is signed too. Otherwise a peer could move its signature to another certificate of the same key. */
function signedBytes(peer: PeerId, { leaf, untilMs }: Omit<CertificateProof, "signature">): Uint8Array {
  return new ByteWriter().fixed(Buffer.from(DOMAIN)).id(peer).varint(untilMs).bytes(leaf).finish();
}

function hashOf(key: KeyObject): string | null {
  return key.asymmetricKeyType === "ed25519" ? null : "sha256";
}

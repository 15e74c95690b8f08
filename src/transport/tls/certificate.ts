import { constants, type KeyObject, type X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { ID_BYTES, type Identity, type PeerId, UniqueId } from "../../identity/index.ts";

// RFC 8410: the fixed DER before the 32 bytes of a private (PKCS #8) or public (SPKI) Ed25519 key.
const PRIVATE_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");
const PUBLIC_PREFIX = Buffer.from("302a300506032b6570032100", "hex");

/**
 * The signed part of a certificate, up to its key (RFC 5280, section 4.1.2; RFC 8410): version 3, serial number 1,
 * Ed25519, issuer and subject CN=mosaik, valid from 2020 without an end.
 */
const TO_SIGN_PREFIX = Buffer.from(
  [
    "308183", // 131 bytes, including the key
    "a003020102",
    "020101",
    "300506032b6570",
    "3011310f300d060355040313066d6f7361696b",
    // RFC 5280, section 4.1.2.5: the year 9999 means that there is no defined end.
    "3020170d3230303130313030303030305a180f39393939313233313233353935395a",
    "3011310f300d060355040313066d6f7361696b",
  ].join(""),
  "hex",
);
const CERTIFICATE_PREFIX = Buffer.from("3081d0", "hex");
const SIGNATURE_PREFIX = Buffer.from("300506032b6570034100", "hex");

/** A private key and its certificate, as PEM. */
export interface TlsCredentials {
  readonly key: string;
  readonly cert: string;
}

/** Makes the TLS context for both dialling and accepting: TLS 1.3 with our own certificate. */
export function makeSecureContext(credentials: TlsCredentials): SecureContext {
  return createSecureContext({
    ...credentials,
    // A peer is known by its key, so no CA is trusted. Without this list Node parses all its root certificates, which
    // takes 100 ms.
    ca: [],
    minVersion: "TLSv1.3",
    maxVersion: "TLSv1.3",
    sigalgs: "ed25519",
    // With this option OpenSSL sends references to a session cache instead of tickets. Node keeps that cache empty, so
    // no session can be resumed.
    secureOptions: constants.SSL_OP_NO_TICKET,
  });
}

/**
 * Creates this node's certificate, which only carries the public key. No peer checks its names or dates, so it is
 * identical on every start.
 */
export function makeCredentials(identity: Identity): TlsCredentials {
  const pkcs8 = Buffer.concat([PRIVATE_PREFIX, identity.exportSeed()]);
  const toSign = Buffer.concat([TO_SIGN_PREFIX, PUBLIC_PREFIX, UniqueId.toBytes(identity.peerId)]);
  const certificate = Buffer.concat([CERTIFICATE_PREFIX, toSign, SIGNATURE_PREFIX, identity.sign(toSign)]);
  return { key: pemOf("PRIVATE KEY", pkcs8), cert: pemOf("CERTIFICATE", certificate) };
}

/** Encodes DER as PEM (RFC 7468). */
function pemOf(label: string, der: Buffer): string {
  const lines = der.toString("base64").match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ""].join("\n");
}

/**
 * Returns the peer id of a certificate, or undefined if its key is not Ed25519. TLS has proved that the peer holds the
 * private key.
 */
export function peerIdOf(certificate: X509Certificate): PeerId | undefined {
  const key = publicKeyOf(certificate);
  if (key?.asymmetricKeyType !== "ed25519") return undefined;
  const spki = key.export({ format: "der", type: "spki" });
  const isPlain = spki.length === PUBLIC_PREFIX.length + ID_BYTES && spki.indexOf(PUBLIC_PREFIX) === 0;
  return isPlain ? (UniqueId.fromBytes(spki.subarray(PUBLIC_PREFIX.length)) as PeerId) : undefined;
}

function publicKeyOf(certificate: X509Certificate): KeyObject | undefined {
  try {
    return certificate.publicKey;
  } catch {
    return undefined; // an algorithm that OpenSSL does not know
  }
}

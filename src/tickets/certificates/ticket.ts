import { Buffer } from "node:buffer";
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { type Ticket, TicketObjection } from "../../discovery/index.ts";
import { badOption, checkFields, LIMITS, runningEnv } from "../../env/index.ts";
import { isPem, type PeerId, pemBlocks, problemWithKeyText } from "../../identity/index.ts";
import { readSmallFile } from "../host/read-credential-file.ts";
import { checkText } from "../validation-helpers.ts";
import { isSignedBy, type ParsedCertificate, readPemCertificates, whyNoCertificates } from "./certificate.ts";
import { type CertificateChain, endOfPath, problemWithLeaf, problemWithTime } from "./chain.ts";
import { namesIssuer } from "./fields.ts";
import { CERTIFICATE_CLASS, encodeProof, signProof } from "./ticket-codec.ts";

/**
 * A certificate may last for years. The ticket expires sooner, so the node picks up a replaced certificate within this
 * time.
 */
const TICKET_MS_MAX = 3_600_000;

/**
 * Creates tickets from a certificate issued by your CA, by signing this node's id with its key. A ticket lasts an hour,
 * or until the certificate expires. The files are read again for each ticket, so you can renew them in place.
 * `certificateValidator` validates the ticket.
 *
 * @throws `bad-option`
 */
export function certificateTicket(files: {
  /**
   * The path of a PEM file: the certificate and its intermediates, in any order. If the key has several valid
   * certificates, the first is used.
   */
  readonly certificate: string;
  /** The path of a PEM file with the unencrypted key: RSA of at least 2048 bits, P-256, P-384, P-521 or Ed25519. */
  readonly key: string;
}): (self: PeerId) => Promise<Ticket> {
  checkFields(files, "files", ["certificate", "key"], { cert: "use `certificate`" });
  const [certificatePath, keyPath] = [checkPath("certificate", files.certificate), checkPath("key", files.key)];
  return async (self) => {
    const nowMs = runningEnv().clock.wallMs();
    const certificates = readCertificates(certificatePath);
    const key = readKey(keyPath);
    const leaf = leafOf(certificates, key, nowMs);
    const problem = nowMs >= leaf.notAfterMs ? "has expired; renew it" : problemWithLeaf(leaf, nowMs);
    const isMatch = isKeyOf(leaf, key);
    if (problem !== undefined && (isMatch || leaf.key === undefined))
      throw new TicketObjection(`a certificate in ${certificatePath} ${problem}`);
    if (!isMatch) {
      const advice = "pass the key of that certificate, or retry if the files are being renewed";
      throw new TicketObjection(
        `the key does not match the first certificate in ${certificatePath}, or any other; ${advice}`,
      );
    }
    const untilMs = Math.min(leaf.notAfterMs, nowMs + TICKET_MS_MAX);
    const proof = signProof(key, self, { leaf: leaf.der, intermediates: [], untilMs });
    const current = certificates.filter((one) => nowMs < one.notAfterMs);
    // Expired issuers are included if they fit, so that a validator that needs one can report why it rejects the
    // ticket.
    for (const candidates of [new Set([...current, ...certificates]), current]) {
      const issuers = issuersOf(leaf, [...candidates]);
      const data = encodeProof({ ...proof, intermediates: issuers.map(({ der }) => der) });
      if (issuers.length >= LIMITS.ticketCertificatesMax || data.length > LIMITS.ticketBytesMax) continue;
      // Only validators know which issuers are spare, so an issuer's expiry brings the renewal forward but does not end
      // the proof.
      const renewMs = Math.min(untilMs, endOfPath(issuers.filter((one) => current.includes(one))));
      return Object.freeze({ class: CERTIFICATE_CLASS, data, expires: new Date(renewMs) });
    }
    const room = `${LIMITS.ticketCertificatesMax} certificates and ${LIMITS.ticketBytesMax} bytes`;
    throw new TicketObjection(`the chain in ${certificatePath} is too long; a ticket holds at most ${room}`);
  };
}

function checkPath(option: string, value: unknown): string {
  const path = checkText(option, value);
  if (isPem(path)) throw badOption(option, "must be a file path, got PEM content");
  return path;
}

function readCertificates(path: string): CertificateChain {
  const text = readSmallFile(path);
  const [first, ...more] = readPemCertificates(text) ?? [];
  if (first === undefined) throw new TicketObjection(`${path} ${whyNoCertificates(text)}`);
  return [first, ...more];
}

/** Prefers a certificate that is valid now, because a renewed one may have been appended to its predecessor. */
function leafOf(certificates: CertificateChain, key: KeyObject, nowMs: number): ParsedCertificate {
  const own = certificates.filter((one) => isKeyOf(one, key));
  return (
    own.find((one) => nowMs < one.notAfterMs && problemWithTime(one, nowMs) === undefined) ?? own[0] ?? certificates[0]
  );
}

/**
 * Returns the certificates on any path up from the leaf, without duplicates. Roots are omitted, because validators
 * already have them. The order is depth first.
 */
function issuersOf(leaf: ParsedCertificate, candidates: readonly ParsedCertificate[]): readonly ParsedCertificate[] {
  const found = [leaf];
  const visit = (certificate: ParsedCertificate): void => {
    for (const issuer of candidates.filter((one) => namesIssuer(certificate, one))) {
      if (found.length > LIMITS.ticketCertificatesMax) return;
      if (found.some(({ der }) => Buffer.compare(der, issuer.der) === 0) || isRoot(issuer)) continue;
      // A weak link cannot be verified. It is kept, so that validators can report it.
      if (certificate.scheme !== undefined && issuer.key !== undefined && !isSignedBy(certificate, issuer)) continue;
      found.push(issuer);
      visit(issuer);
    }
  };
  visit(leaf);
  return found.slice(1);
}

/** An old root may have signed itself with a weak algorithm. */
function isRoot(certificate: ParsedCertificate): boolean {
  return certificate.scheme === undefined
    ? namesIssuer(certificate, certificate)
    : isSignedBy(certificate, certificate);
}

/** Keys of different types are not compared, because OpenSSL would leave an error behind for a later call. */
function isKeyOf({ key }: ParsedCertificate, privateKey: KeyObject): boolean {
  return (
    key !== undefined &&
    key.asymmetricKeyType === privateKey.asymmetricKeyType &&
    key.equals(createPublicKey(privateKey))
  );
}

/** Messages omit the path, because the caller may have passed the key itself by mistake. */
function readKey(path: string): KeyObject {
  const name = "the `key` file";
  const text = readSmallFile(path, name);
  try {
    return createPrivateKey(pemBlocks(text, /PRIVATE KEY$/).join(""));
  } catch {
    const problem = problemWithKeyText(text);
    throw new TicketObjection(
      `${name} contains no unencrypted PEM private key${problem === undefined ? ", or a damaged one" : `: it ${problem}`}`,
    );
  }
}

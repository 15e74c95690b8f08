import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { type Ticket, TicketObjection } from "../../discovery/index.ts";
import { badOption, checkFields, LIMITS, runningEnv } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { readSmallFile } from "../host/files.ts";
import { checkText, isPem } from "../values.ts";
import { isSignedBy, type ParsedCertificate, readPemCertificates } from "./certificate.ts";
import { type CertificatePath, endOfPath, flawOfLeaf } from "./chain.ts";
import { namesIssuer } from "./fields.ts";
import { CERTIFICATE_CLASS, encodeProof, signProof } from "./proof.ts";

/** A certificate may last for years. The ticket expires sooner, so the node picks up a replaced certificate within this time. */
const TICKET_MS_MAX = 3_600_000;

/**
 * Creates tickets from a certificate issued by your CA, by signing this node's id with its key. A ticket lasts an hour, or until the certificate
 * expires. The files are read again for each ticket, so you can renew them in place. `certificateValidator` validates the ticket.
 *
 * @throws `bad-option`
 */
export function certificateTicket(files: {
  /** The path of a PEM file: the certificate, then its intermediates. */
  readonly certificate: string;
  /** The path of a PEM file with the unencrypted key: RSA of at least 2048 bits, P-256, P-384, P-521 or Ed25519. */
  readonly key: string;
}): (self: PeerId) => Promise<Ticket> {
  checkFields(files, "files", ["certificate", "key"], { cert: "use `certificate`" });
  const [certificatePath, keyPath] = [checkPath("certificate", files.certificate), checkPath("key", files.key)];
  return async (self) => {
    const nowMs = runningEnv().clock.wallMs();
    const chain = readChain(certificatePath);
    const [leaf, ...intermediates] = chain;
    const key = readKey(keyPath);
    const endMs = endOfPath(chain);
    const flaw = nowMs >= endMs ? "has expired; renew it" : flawOfLeaf(leaf, nowMs);
    if (flaw !== undefined) throw new TicketObjection(`a certificate in ${certificatePath} ${flaw}`);
    if (!isKeyOf(leaf, key)) {
      const advice = "put the matching certificate first, or retry if the files are being renewed";
      throw new TicketObjection(`the key does not match the first certificate in ${certificatePath}; ${advice}`);
    }
    const untilMs = Math.min(endMs, nowMs + TICKET_MS_MAX);
    const unsigned = { leaf: leaf.der, intermediates: intermediates.map(({ der }) => der), untilMs };
    const data = encodeProof(signProof(key, self, unsigned));
    if (chain.length > LIMITS.ticketCertificatesMax || data.length > LIMITS.ticketBytesMax) {
      const room = `${LIMITS.ticketCertificatesMax} certificates and ${LIMITS.ticketBytesMax} bytes`;
      throw new TicketObjection(`the chain in ${certificatePath} is too long; a ticket holds at most ${room}`);
    }
    return Object.freeze({ class: CERTIFICATE_CLASS, data, expires: new Date(untilMs) });
  };
}

function checkPath(option: string, value: unknown): string {
  const path = checkText(option, value);
  if (isPem(path)) throw badOption(option, "must be a file path, got PEM content");
  return path;
}

/** Omits roots, because validators already have them. */
function readChain(path: string): CertificatePath {
  const [leaf, ...above] = readPemCertificates(readSmallFile(path)) ?? [];
  if (leaf === undefined) throw new TicketObjection(`${path} contains no PEM certificate, or a damaged one`);
  return [leaf, ...above.filter((issuer) => !isRoot(issuer))];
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
    return createPrivateKey(text);
  } catch {
    throw new TicketObjection(`${name} contains no unencrypted PEM private key`);
  }
}

// Certificate path validation (RFC 5280, section 6). Name constraints and unknown critical extensions are rejected.
import { TicketObjection } from "../../discovery/index.ts";
import { CLOCK_TOLERANCE_MS } from "../values.ts";
import { isSignedBy, type ParsedCertificate } from "./certificate.ts";
import { namesIssuer } from "./fields.ts";

const WEAK_KEY = "has a weak or unsupported key";

/** A leaf, then each certificate's issuer. */
export type CertificatePath = readonly [leaf: ParsedCertificate, ...issuers: ParsedCertificate[]];

/**
 * Follows the presented certificates up to a root. Further certificates are ignored, so a ticket may include one signed by an older root.
 *
 * @returns when the path expires, or undefined if no root has signed any of the certificates
 * @throws TicketObjection if no path is valid and the reason is known
 */
export function endOfChain(
  shown: CertificatePath,
  roots: readonly ParsedCertificate[],
  nowMs: number,
): number | undefined {
  let firstFlaw: string | undefined;
  for (const [at, certificate] of shown.entries()) {
    // A renewed root has the same name and key as its predecessor, so several roots may match.
    const paths = roots
      .filter((root) => isSignedBy(certificate, root))
      .map((root) => [...shown.slice(0, at + 1), root]);
    const flaws = paths.map((path) => flawOfPath(path, nowMs));
    const valid = paths.filter((_, index) => flaws[index] === undefined);
    if (valid.length > 0) return Math.max(...valid.map(endOfPath));
    firstFlaw ??= flaws[0];
    if (certificate.scheme === undefined)
      firstFlaw ??= "its certificate, or one of its issuers, is signed with a weak algorithm";
    const next = shown[at + 1];
    if (next === undefined) break;
    if (next.key === undefined) firstFlaw ??= `an issuer of its certificate ${WEAK_KEY}`;
    if (!isSignedBy(certificate, next)) break;
  }
  if (firstFlaw !== undefined) throw new TicketObjection(firstFlaw);
  return undefined;
}

export function endOfPath(path: readonly ParsedCertificate[]): number {
  return Math.min(...path.map(({ notAfterMs }) => notAfterMs));
}

/** Returns why a certificate cannot sign a ticket, as the predicate of a sentence about the certificate. */
export function flawOfLeaf(leaf: ParsedCertificate, nowMs: number): string | undefined {
  if (!leaf.maySign) return "lacks the key usage `digitalSignature`";
  return flawOfContent(leaf) ?? flawOfTime(leaf, nowMs);
}

/** Returns why a certificate can never issue others, as the predicate of a sentence about the certificate. */
export function flawOfAuthority(authority: ParsedCertificate): string | undefined {
  return authority.isAuthority ? flawOfContent(authority) : "is not allowed to issue certificates";
}

/** The leaf has already been checked. A root is trusted as is, so its signature is not verified. */
function flawOfPath(path: readonly ParsedCertificate[], nowMs: number): string | undefined {
  let intermediates = 0;
  for (const issuer of path.slice(1)) {
    const flaw = flawOfAuthority(issuer) ?? flawOfTime(issuer, nowMs);
    if (flaw !== undefined) return `an issuer of its certificate ${flaw}`;
    if (intermediates > issuer.pathLengthMax) return "its certificate chain exceeds a CA's path length limit";
    if (!namesIssuer(issuer, issuer)) intermediates++;
  }
  return undefined;
}

function flawOfContent(certificate: ParsedCertificate): string | undefined {
  const { hasNameConstraints, uncheckedExtension, isForPeers } = certificate;
  if (certificate.key === undefined) return WEAK_KEY;
  if (hasNameConstraints) return "has name constraints, which are not supported";
  if (uncheckedExtension !== undefined)
    return `has the critical extension ${uncheckedExtension.slice(0, 60)}, which is not supported`;
  return isForPeers ? undefined : "is not valid for TLS client or server authentication";
}

function flawOfTime({ notBeforeMs, notAfterMs }: ParsedCertificate, nowMs: number): string | undefined {
  if (nowMs >= notAfterMs + CLOCK_TOLERANCE_MS) return "has expired";
  return nowMs < notBeforeMs - CLOCK_TOLERANCE_MS ? "is not valid yet; check that the clocks are in sync" : undefined;
}

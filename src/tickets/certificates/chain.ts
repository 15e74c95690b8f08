// Path validation (RFC 5280, section 6). What is not checked is refused: name constraints, and other critical extensions.
import { TicketObjection } from "../../discovery/index.ts";
import { CLOCK_TOLERANCE_MS } from "../values.ts";
import { isSignedBy, type ParsedCertificate } from "./certificate.ts";
import { namesIssuer } from "./fields.ts";

const WEAK_KEY = "has a key that is weak or not supported";

/** A leaf, then each certificate's issuer. */
export type CertificatePath = readonly [leaf: ParsedCertificate, ...issuers: ParsedCertificate[]];

/**
 * Follows the shown certificates up to a root. Certificates after that are ignored, so a ticket may carry one that an older root has signed.
 *
 * @returns the end of the path, or undefined if no root has signed any of them
 * @throws TicketObjection if no path is valid, and a flaw tells why
 */
export function endOfChain(
  shown: CertificatePath,
  roots: readonly ParsedCertificate[],
  nowMs: number,
): number | undefined {
  let firstFlaw: string | undefined;
  for (const [at, certificate] of shown.entries()) {
    // A renewed root has the name and the key of the one before, so several may fit.
    const paths = roots
      .filter((root) => isSignedBy(certificate, root))
      .map((root) => [...shown.slice(0, at + 1), root]);
    const flaws = paths.map((path) => flawOfPath(path, nowMs));
    const valid = paths.filter((_, index) => flaws[index] === undefined);
    if (valid.length > 0) return Math.max(...valid.map(endOfPath));
    firstFlaw ??= flaws[0];
    if (certificate.scheme === undefined)
      firstFlaw ??= "its certificate, or one above it, is signed with a weak algorithm";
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

/** Says what keeps a certificate from signing a ticket, as the rest of a sentence about it. */
export function flawOfLeaf(leaf: ParsedCertificate, nowMs: number): string | undefined {
  if (!leaf.maySign) return "lacks the key usage `digitalSignature`";
  return flawOfContent(leaf) ?? flawOfTime(leaf, nowMs);
}

/** Says what keeps a certificate from ever issuing others, as the rest of a sentence about it. */
export function flawOfAuthority(authority: ParsedCertificate): string | undefined {
  return authority.isAuthority ? flawOfContent(authority) : "may not issue certificates";
}

/** The leaf itself is checked before. A root is trusted as it is, so its own signature does not count. */
function flawOfPath(path: readonly ParsedCertificate[], nowMs: number): string | undefined {
  let intermediates = 0;
  for (const issuer of path.slice(1)) {
    const flaw = flawOfAuthority(issuer) ?? flawOfTime(issuer, nowMs);
    if (flaw !== undefined) return `an issuer of its certificate ${flaw}`;
    if (intermediates > issuer.pathLengthMax) return "its chain of certificates is longer than a CA allows";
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
  return isForPeers ? undefined : "is neither for TLS clients nor for TLS servers";
}

function flawOfTime({ notBeforeMs, notAfterMs }: ParsedCertificate, nowMs: number): string | undefined {
  if (nowMs >= notAfterMs + CLOCK_TOLERANCE_MS) return "has expired";
  return nowMs < notBeforeMs - CLOCK_TOLERANCE_MS ? "is not valid yet; compare the clocks" : undefined;
}

// Certificate path validation (RFC 5280, section 6). Name constraints and unknown critical extensions are rejected.
import { CLOCK_TOLERANCE_MS } from "../validation-helpers.ts";
import { isSignedBy, type ParsedCertificate } from "./certificate.ts";
import { namesIssuer } from "./fields.ts";

const WEAK_KEY = "has a weak or unsupported key";

/** A leaf, then the certificates that may link it to a root. */
export type CertificateChain = readonly [leaf: ParsedCertificate, ...intermediates: ParsedCertificate[]];

/**
 * Tries every path from the leaf to a root, so the order of the intermediates does not matter and spare ones do no
 * harm. A root is any trusted CA certificate, self-signed or not, and its own constraints apply.
 *
 * A ticket holds at most four intermediates and a path uses each only once, so there are at most 65 paths, with 16
 * signatures between them to verify.
 *
 * @returns when the longest-lived valid path expires, or else why no path is valid, or undefined if no path leads to a
 * root
 */
export function endOfChain(
  [leaf, ...intermediates]: CertificateChain,
  roots: readonly ParsedCertificate[],
  nowMs: number,
): number | string | undefined {
  const ends: number[] = [];
  let pathProblem: string | undefined;
  let weakness: string | undefined;
  const extend = (path: readonly ParsedCertificate[], last: ParsedCertificate): void => {
    // A renewed root has the same name and key as its predecessor, so several roots may match.
    for (const root of roots.filter((one) => isSignedBy(last, one))) {
      const problem = problemWithPath([...path, root], nowMs);
      if (problem === undefined) ends.push(endOfPath([...path, root]));
      pathProblem ??= problem;
    }
    if (last.scheme === undefined)
      weakness ??= "its certificate, or one of its issuers, is signed with a weak algorithm";
    for (const next of intermediates.filter((one) => !path.includes(one) && namesIssuer(last, one))) {
      if (next.key === undefined) weakness ??= `an issuer of its certificate ${WEAK_KEY}`;
      if (isSignedBy(last, next)) extend([...path, next], next);
    }
  };
  extend([leaf], leaf);
  return ends.length > 0 ? Math.max(...ends) : (pathProblem ?? weakness);
}

export function endOfPath(path: readonly ParsedCertificate[]): number {
  return Math.min(...path.map(({ notAfterMs }) => notAfterMs));
}

/** Returns why a certificate cannot sign a ticket, as the predicate of a sentence about the certificate. */
export function problemWithLeaf(leaf: ParsedCertificate, nowMs: number): string | undefined {
  if (!leaf.maySign) return "lacks the key usage `digitalSignature`";
  return problemWithContent(leaf) ?? problemWithTime(leaf, nowMs);
}

/** Returns why a certificate can never issue others, as the predicate of a sentence about the certificate. */
export function problemWithAuthority(authority: ParsedCertificate): string | undefined {
  if (authority.isAuthority) return problemWithContent(authority);
  return "is not allowed to issue certificates: it lacks basicConstraints CA:TRUE, as X.509 v1 does, or the key usage keyCertSign";
}

/** The leaf has already been checked. A root is trusted as is, so its signature is not verified. */
function problemWithPath(path: readonly ParsedCertificate[], nowMs: number): string | undefined {
  let intermediates = 0;
  for (const issuer of path.slice(1)) {
    const problem = problemWithAuthority(issuer) ?? problemWithTime(issuer, nowMs);
    if (problem !== undefined) return `an issuer of its certificate ${problem}`;
    if (intermediates > issuer.pathLengthMax) return "its certificate chain exceeds a CA's path length limit";
    if (!namesIssuer(issuer, issuer)) intermediates++;
  }
  return undefined;
}

function problemWithContent(certificate: ParsedCertificate): string | undefined {
  const { hasNameConstraints, uncheckedExtension, isForPeers } = certificate;
  if (certificate.key === undefined) return WEAK_KEY;
  if (hasNameConstraints) return "has name constraints, which are not supported";
  if (uncheckedExtension !== undefined)
    return `has the critical extension ${uncheckedExtension.slice(0, 60)}, which is not supported`;
  return isForPeers ? undefined : "is not valid for TLS client or server authentication";
}

export function problemWithTime({ notBeforeMs, notAfterMs }: ParsedCertificate, nowMs: number): string | undefined {
  if (nowMs >= notAfterMs + CLOCK_TOLERANCE_MS) return "has expired";
  return nowMs < notBeforeMs - CLOCK_TOLERANCE_MS ? "is not valid yet; check that the clocks are in sync" : undefined;
}

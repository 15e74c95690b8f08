import { type Ticket, TicketObjection, type TicketValidator } from "../../discovery/index.ts";
import { checkFields, type OneOrMore, type Options, runningEnv } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { CLOCK_TOLERANCE_MS, checkOptionalTexts } from "../validation-helpers.ts";
import { readCertificate } from "./certificate.ts";
import { type CertificateChain, endOfChain, problemWithLeaf } from "./chain.ts";
import { type CertificateFields, readFields } from "./fields.ts";
import { IntermediateCache } from "./intermediate-cache.ts";
import { rootReader, type TrustedRoots } from "./roots.ts";
import { CERTIFICATE_CLASS, type CertificateProof, decodeProof, isProofFor } from "./ticket-codec.ts";

/**
 * Accepts a ticket from `certificateTicket` if its certificate chains to one of the roots. Checks neither revocation
 * lists nor OCSP, so use short-lived certificates. Checks the validity periods, CA flags, key usages and path lengths
 * of the whole chain. `roots` lists the supported keys and extensions.
 *
 * @throws `bad-option`
 */
export function certificateValidator(
  rule: {
    /**
     * Root or intermediate CA certificates, as PEM or as paths of PEM files. Files are read again for each check.
     *
     * One valid path to any root is enough. It may have up to four intermediates, including cross-signed copies. Keys
     * are RSA (2048 to 8192 bits), P-256, P-384, P-521 or Ed25519, and an extended key usage must allow TLS clients or
     * servers. Name constraints, unknown critical extensions, SHA-1 or MD5 signatures, compressed points and X.509 v1
     * CAs are rejected.
     */
    readonly roots: OneOrMore<string>;
  } & Options<{
    /**
     * DNS names or URIs, one of which must be a subject alternative name of the certificate. Wildcards are not
     * expanded. Default: any name.
     */
    names: OneOrMore<string>;
  }>,
): TicketValidator {
  checkFields(rule, "rule", ["roots", "names"], { ca: "use `roots`" });
  const readRoots = rootReader(rule.roots);
  const names = checkOptionalTexts("names", rule.names);
  const intermediates = new IntermediateCache();
  // `describe` follows each admission, and would parse the same leaf again.
  const leaves = new WeakMap<Ticket, CertificateFields>();
  return {
    class: CERTIFICATE_CLASS,
    validate(ticket, peer) {
      const decoded = decode(ticket.data, intermediates);
      leaves.set(ticket, decoded.chain[0]);
      return validate(decoded, peer.id, names, readRoots);
    },
    async prepare() {
      const { failure } = readRoots();
      if (failure !== undefined) throw failure;
    },
    describe(ticket) {
      const leaf = leaves.get(ticket) ?? readFields(decodeProof(ticket.data).leaf);
      const name = names?.find((one) => hasName(leaf, one)) ?? leaf.uris[0] ?? leaf.dnsNames[0] ?? leaf.commonName;
      return name === undefined ? "a certificate" : `a certificate for ${name}`;
    },
  };
}

interface Decoded {
  readonly proof: CertificateProof;
  readonly chain: CertificateChain;
}

function validate(
  { proof, chain }: Decoded,
  peer: PeerId,
  names: readonly string[] | undefined,
  readRoots: () => TrustedRoots,
): Date {
  const nowMs = runningEnv().clock.wallMs();
  const [leaf] = chain;
  const problem = problemWithLeaf(leaf, nowMs);
  if (problem !== undefined) throw new TicketObjection(`its certificate ${problem}`);
  if (names?.some((name) => hasName(leaf, name)) === false)
    throw new TicketObjection("its certificate matches none of the allowed `names`");
  if (nowMs >= proof.untilMs + CLOCK_TOLERANCE_MS) throw new TicketObjection("its certificate ticket has expired");
  if (leaf.key === undefined || !isProofFor(leaf.key, peer, proof))
    throw new TicketObjection("its certificate ticket is for another peer");
  const { roots, failure, unread } = readRoots();
  const endMs = endOfChain(chain, roots, nowMs);
  if (typeof endMs !== "number") {
    const reason = endMs ?? "its certificate is not from a trusted CA, or lacks an intermediate";
    throw failure ?? new TicketObjection(unread === undefined ? reason : `${reason}; \`roots\` ${unread}`);
  }
  return new Date(Math.min(endMs, proof.untilMs) + CLOCK_TOLERANCE_MS);
}

function decode(data: Uint8Array, intermediates: IntermediateCache): Decoded {
  try {
    const proof = decodeProof(data);
    return {
      proof,
      chain: [readCertificate(proof.leaf), ...proof.intermediates.map((der) => intermediates.read(der))],
    };
  } catch (cause) {
    throw cause instanceof DecodeError ? new TicketObjection("its certificate cannot be read", { cause }) : cause;
  }
}

/** Only a URI contains a colon, so a CA that issues arbitrary DNS names cannot be used to forge a URI. */
function hasName({ dnsNames, uris }: CertificateFields, name: string): boolean {
  return name.includes(":") ? uris.includes(name) : dnsNames.includes(name.toLowerCase());
}

import { type Ticket, TicketObjection, type TicketValidator } from "../../discovery/index.ts";
import { checkFields, type OneOrMore, type Options, runningEnv } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { CLOCK_TOLERANCE_MS, checkOptionalTexts } from "../values.ts";
import { readCertificate } from "./certificate.ts";
import { type CertificatePath, endOfChain, flawOfLeaf } from "./chain.ts";
import { type CertificateFields, readFields } from "./fields.ts";
import { Intermediates } from "./intermediates.ts";
import { CERTIFICATE_CLASS, type CertificateProof, decodeProof, isProofFor } from "./proof.ts";
import { rootReader, type TrustedRoots } from "./roots.ts";

/**
 * Accepts a ticket of `certificateTicket` whose certificate leads to one of the roots. It checks the times, the CA flags, the key usages and the path
 * lengths of the whole chain. It refuses chains with name constraints, and reads no revocation lists.
 *
 * @throws `bad-option`
 */
export function certificateValidator(
  rule: {
    /** Certificates of CAs: PEM, or the path of a PEM file. A file is read anew for each check, so its roots may be replaced. */
    readonly roots: OneOrMore<string>;
  } & Options<{
    /** DNS names or URIs. The certificate must have one of them among its alternative names. No wildcard is expanded. Default: any name. */
    names: OneOrMore<string>;
  }>,
): TicketValidator {
  checkFields(rule, "rule", ["roots", "names"], { ca: "it is called `roots`" });
  const readRoots = rootReader(rule.roots);
  const names = checkOptionalTexts("names", rule.names);
  const intermediates = new Intermediates();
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
  readonly chain: CertificatePath;
}

function validate(
  { proof, chain }: Decoded,
  peer: PeerId,
  names: readonly string[] | undefined,
  readRoots: () => TrustedRoots,
): Date {
  const nowMs = runningEnv().clock.wallMs();
  const [leaf] = chain;
  const flaw = flawOfLeaf(leaf, nowMs);
  if (flaw !== undefined) throw new TicketObjection(`its certificate ${flaw}`);
  if (names?.some((name) => hasName(leaf, name)) === false)
    throw new TicketObjection("its certificate has another name");
  if (nowMs >= proof.untilMs + CLOCK_TOLERANCE_MS) throw new TicketObjection("its certificate ticket has expired");
  if (leaf.key === undefined || !isProofFor(leaf.key, peer, proof))
    throw new TicketObjection("its certificate ticket is for another peer");
  const { roots, failure } = readRoots();
  const endMs = endOfChain(chain, roots, nowMs);
  if (endMs === undefined)
    throw failure ?? new TicketObjection("its certificate is of no trusted CA, or lacks an intermediate");
  return new Date(Math.min(endMs, proof.untilMs) + CLOCK_TOLERANCE_MS);
}

function decode(data: Uint8Array, intermediates: Intermediates): Decoded {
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

/** Only a URI has a colon. So a CA that issues any DNS name cannot issue a URI by that way. */
function hasName({ dnsNames, uris }: CertificateFields, name: string): boolean {
  return name.includes(":") ? uris.includes(name) : dnsNames.includes(name.toLowerCase());
}

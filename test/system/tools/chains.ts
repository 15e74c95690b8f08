// Generates certificate chains with cross-signed, duplicate, looping, expired and otherwise unusable issuers.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TicketObjection } from "../../../src/discovery/index.ts";
import { SeededRandom } from "../../../src/env/index.ts";
import { certificateTicket, certificateValidator } from "../../../src/tickets/index.ts";
import { Certificate, type CertificateInit, x509 } from "../../support/access/authority.ts";
import { PEER } from "../../support/access/verdicts.ts";

const HOUR = 3_600_000;
const PROBLEMS: readonly CertificateInit[] = [
  { notAfterMs: Date.now() - HOUR },
  { notBeforeMs: Date.now() + HOUR },
  { pathLength: 0 },
  { pathLength: 1 },
  { usage: x509.KeyUsageFlags.digitalSignature },
  { extensions: [new x509.Extension("1.2.3.4", true, Uint8Array.of(5, 0))] },
];

/** A folder with `leaf.pem`, `chain.pem` (the leaf and the others, shuffled) and `roots.pem`. */
export interface ChainCase {
  readonly folder: string;
  readonly isAccepted: boolean;
  /** True if no two certificates have the same subject, so a verifier never has to backtrack. */
  readonly isLinear: boolean;
}

/** The seed determines the shapes of the chains. Their keys are random. */
export async function chainCases(parent: string, seed: number, count: number): Promise<readonly ChainCase[]> {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const authorities = await Promise.all(["a", "b", "c", "d"].map((name) => Certificate.root(name)));
  const made = new Map<string, Certificate>();
  /** Certifies one authority's name and key by another: usually correctly, otherwise with a flaw, as a leaf, or with a different key. */
  const link = async (subject: number, issuer: number): Promise<Certificate> => {
    const [keyOf, by] = [authorities[subject], authorities[issuer]] as [Certificate, Certificate];
    const kind = random.below(3) === 0 ? random.below(PROBLEMS.length + 2) : -1;
    const id = `${subject} ${issuer} ${kind}`;
    const make = (): Promise<Certificate> => {
      if (kind === PROBLEMS.length) return by.leaf(keyOf.name, { keyOf, usage: x509.KeyUsageFlags.keyCertSign });
      return by.authority(keyOf.name, kind > PROBLEMS.length ? {} : { keyOf, ...PROBLEMS[kind] });
    };
    return made.set(id, made.get(id) ?? (await make())).get(id) as Certificate;
  };
  const anyLink = (subject = random.below(4)) => link(subject, (subject + 1 + random.below(3)) % 4);
  const leaf = await (authorities[0] as Certificate).leaf("orders");
  const cases: ChainCase[] = [];
  for (let at = 0; at < count; at++) {
    const depth = random.below(4);
    const issuers: Certificate[] = [];
    for (let level = 0; level < depth; level++) issuers.push(await link(level, level + 1));
    for (let spare = random.below(5 - depth); spare > 0; spare--) issuers.push(await anyLink());
    const roots = [random.below(2) === 0 ? (authorities[depth] as Certificate) : await anyLink(depth)];
    if (random.below(4) === 0) roots.push(pick(authorities));
    const names = [...issuers, ...roots].map(({ name }) => name);
    const shuffled: Certificate[] = [];
    for (const one of [leaf, ...issuers, pick([leaf, ...issuers])])
      shuffled.splice(random.below(shuffled.length + 1), 0, one);
    const folder = join(parent, `${seed}-${at}`);
    mkdirSync(folder);
    for (const [name, all] of Object.entries({ leaf: [leaf], chain: shuffled, roots }))
      writeFileSync(join(folder, `${name}.pem`), all.map(({ pem }) => pem).join(""));
    writeFileSync(join(folder, "leaf.key"), leaf.keyPem);
    cases.push({ folder, isAccepted: await isAccepted(folder), isLinear: new Set(names).size === names.length });
  }
  return cases;
}

async function isAccepted(folder: string): Promise<boolean> {
  const ticket = await certificateTicket({ certificate: join(folder, "chain.pem"), key: join(folder, "leaf.key") })(
    PEER.id,
  );
  try {
    return certificateValidator({ roots: join(folder, "roots.pem") }).validate(ticket, PEER) instanceof Date;
  } catch (cause) {
    if (TicketObjection.is(cause)) return false;
    throw cause;
  }
}

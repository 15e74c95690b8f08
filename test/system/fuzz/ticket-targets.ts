import { readFileSync } from "node:fs";
import { TicketObjection } from "../../../src/discovery/index.ts";
import { hashBytes } from "../../../src/identity/index.ts";
import { decodeTdxTicket, encodeTdxTicket } from "../../../src/tdx/ticket/format.ts";
import { readPemCertificates } from "../../../src/tickets/certificates/certificate.ts";
import { endOfChain, problemWithLeaf } from "../../../src/tickets/certificates/chain.ts";
import { decodeProof, encodeProof, readCertificate, readFields } from "../../../src/tickets/certificates/index.ts";
import { audienceOf, JWT_CLASS, jwtValidator } from "../../../src/tickets/jwt/index.ts";
import { checkSigningKey, readPublishedKeys } from "../../../src/tickets/jwt/keys.ts";
import { encodeJwt } from "../../../src/tickets/jwt/token.ts";
import { parseJsonObject } from "../../../src/tickets/validation-helpers.ts";
import { PEER } from "../../support/access/verdicts.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, text } from "./target.ts";

const vector = (name: string): string => readFileSync(new URL(`../../compat/vectors/${name}`, import.meta.url), "utf8");
/** A leaf of Ed25519, an intermediate of P-256, and a root of RSA. They are a file, so that one seed gives the same inputs. */
const CHAIN = readPemCertificates(vector("chain.pem")) ?? [];
const DERS = CHAIN.map(({ der }) => der);
const NOW_MS = Date.UTC(2030, 0);
const JWKS = (JSON.parse(vector("jws.json")) as { key: object }[]).map(({ key }) => ({ ...key, d: undefined }));
const SECRET = hashBytes("tickets");
const KEY = checkSigningKey(SECRET);
const validator = jwtValidator({ keys: SECRET, claims: { pod: { groups: ["a"] } } });

export const ticketTargets: readonly FuzzTarget[] = [
  { name: "jwt", make: (chance) => Buffer.from(encodeJwt(KEY, claims(chance))), decode: judgeToken },
  {
    // Corrupted claims are signed again, because corrupting their base64 rarely leaves valid JSON.
    name: "jwt-claims",
    make: (chance) => Buffer.from(JSON.stringify(claims(chance))),
    decode: (bytes) => {
      const damaged = parseJsonObject(Buffer.from(bytes).toString());
      return damaged && judgeToken(Buffer.from(encodeJwt(KEY, damaged)));
    },
  },
  {
    name: "jwk",
    make: (chance) => Buffer.from(JSON.stringify({ ...chance.pick(JWKS), kid: text(chance, 9), use: "sig" })),
    decode: (bytes) => readPublishedKeys([parseJsonObject(Buffer.from(bytes).toString())]).usable[0],
  },
  {
    name: "certificate-proof",
    make: (chance) =>
      encodeProof({
        ...{ leaf: chance.pick(DERS), intermediates: chance.list(3, () => chance.pick(DERS)) },
        ...{ untilMs: chance.number(), signature: chance.bytes(64) },
      }),
    decode: decodeProof,
  },
  {
    name: "tdx-ticket",
    make: (chance) => {
      const issuedMs = NOW_MS + chance.below(2 ** 32);
      const untilMs = issuedMs + 1 + chance.below(2 ** 32);
      return encodeTdxTicket({ issuedMs, untilMs, quote: chance.bytes(chance.size(8_000)) });
    },
    decode: decodeTdxTicket,
  },
  { name: "certificate-fields", make: (chance) => chance.pick(DERS), decode: readFields },
  {
    name: "certificate-chain",
    make: (chance) => chance.pick(DERS),
    decode: (bytes) => {
      const shown = readCertificate(bytes);
      problemWithLeaf(shown, NOW_MS);
      const endMs = endOfChain([CHAIN[0] ?? shown, shown], CHAIN.slice(-1), NOW_MS);
      return typeof endMs === "number" ? endMs : undefined;
    },
  },
];

function claims(chance: FuzzRandom): Record<string, unknown> {
  const named = chance.isOneIn(2)
    ? { sub: PEER.id }
    : { sub: text(chance, 9), aud: [text(chance, 9), audienceOf(PEER.id)] };
  return {
    ...named,
    iss: text(chance, 20),
    nbf: chance.below(1_000),
    exp: 2 ** 33,
    pod: { groups: [text(chance, 3), "a"] },
  };
}

function judgeToken(data: Uint8Array): unknown {
  const ticket = { class: JWT_CLASS, data };
  return orRefused(() => [validator.validate(ticket, PEER), validator.describe?.(ticket)]);
}

function orRefused(evaluate: () => unknown): unknown {
  try {
    return evaluate();
  } catch (cause) {
    if (TicketObjection.is(cause)) return undefined;
    throw cause;
  }
}

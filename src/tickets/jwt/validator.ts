import { type Ticket, TicketObjection, type TicketValidator } from "../../discovery/index.ts";
import { badOption, checkFields, type OneOrMore, type Options, runningEnv } from "../../env/index.ts";
import { UniqueId } from "../../identity/index.ts";
import { CLOCK_TOLERANCE_MS, checkDuration, checkOptionalText, checkOptionalTexts } from "../values.ts";
import type { SignatureKey } from "./algorithms.ts";
import { type ClaimRule, checkClaims, checkClaimsOption, JWT_CLASS } from "./claims.ts";
import { IssuerKeys } from "./issuer-keys.ts";
import { checkVerifyingKeys, type JwtKey } from "./keys.ts";
import { checkIssuerUrl, type GetJson, realGet } from "./openid.ts";
import { type DecodedJwt, decodeJwt, isSignedByOneOf } from "./token.ts";

/**
 * Accepts a token that is bound to the peer presenting it: the peer's id is the subject, or `mosaik:<peer-id>` is one
 * of the audiences. Tokens from an existing issuer therefore work too, if the requester can choose the audience.
 *
 * Without `keys`, it uses the keys that `issuer` publishes through OpenID Connect Discovery. In a Kubernetes pod, it
 * reads the keys of the cluster's issuer from the API server.
 *
 * @throws `bad-option`
 */
export function jwtValidator(
  rule: Options<{
    /** The token's `sub`. */
    subject: string;
    /** The token must have one of these audiences. Without this option, a token that has audiences must have `mosaik:<peer-id>`. */
    audience: OneOrMore<string>;
    /** Claims that the token must have, at any depth. The token's objects may have extra fields, and its arrays extra items. */
    claims: Readonly<Record<string, unknown>>;
    /** A token expires this long after its `iat`, even if its `exp` is later. */
    maxAgeMs: number;
    /** The allowed clock skew between the issuer and this node. Default: 30 s. */
    clockToleranceMs: number;
  }> &
    ({ readonly issuer: string; readonly keys?: OneOrMore<JwtKey> | undefined } | { readonly keys: OneOrMore<JwtKey> }),
): TicketValidator {
  return jwtValidatorWith(rule, undefined);
}

/**
 * Like `jwtValidator`, but takes the function that fetches an issuer's documents. Each simulated process needs a
 * separate validator, because a crashed process's timers never fire to end a fetch.
 */
export function jwtValidatorWith(rule: Parameters<typeof jwtValidator>[0], get: GetJson | undefined): TicketValidator {
  const claimRule = checkClaimRule(rule);
  const { issuer } = claimRule;
  if (rule.keys !== undefined) return withGivenKeys(claimRule, checkVerifyingKeys(rule.keys));
  if (issuer === undefined) throw badOption("keys", "is missing; pass the issuer's public key, or its URL as `issuer`");
  checkIssuerUrl(issuer);
  return withIssuerKeys(claimRule, new IssuerKeys(issuer, get ?? realGet(issuer)));
}

function checkClaimRule(rule: unknown): ClaimRule {
  checkFields(rule, "rule", ["issuer", "keys", "subject", "audience", "claims", "maxAgeMs", "clockToleranceMs"], {
    algorithm: "the key determines the algorithm",
    algorithms: "the key determines the algorithm",
  });
  const { issuer, subject, audience, claims, maxAgeMs, clockToleranceMs } = rule as Record<string, unknown>;
  return {
    issuer: checkOptionalText("issuer", issuer),
    subject: checkOptionalText("subject", subject),
    audiences: checkOptionalTexts("audience", audience),
    claims: checkClaimsOption(claims),
    maxAgeMs: maxAgeMs === undefined ? undefined : checkDuration("maxAgeMs", maxAgeMs, 1),
    clockToleranceMs: checkDuration("clockToleranceMs", clockToleranceMs ?? CLOCK_TOLERANCE_MS, 0),
  };
}

function withGivenKeys(rule: ClaimRule, keys: readonly SignatureKey[]): TicketValidator {
  return {
    class: JWT_CLASS,
    describe,
    validate(ticket, peer) {
      const token = decodeJwt(ticket.data);
      const end = checkClaims(token.claims, rule, peer.id, runningEnv().clock.wallMs());
      if (!isSignedByOneOf(keys, token)) throw notSigned(keys, token);
      return end;
    },
  };
}

function withIssuerKeys(rule: ClaimRule, issuer: IssuerKeys): TicketValidator {
  return {
    class: JWT_CLASS,
    describe,
    prepare: () => issuer.prepare(runningEnv()),
    validate(ticket, peer) {
      const env = runningEnv();
      const token = decodeJwt(ticket.data);
      // Check the claims first, so that a token that is invalid anyway causes no fetch.
      const end = checkClaims(token.claims, rule, peer.id, env.clock.wallMs());
      const isSigned = isSignedByOneOf(issuer.keys, token);
      const isKeyKnown = token.keyId !== undefined && issuer.keys.some(({ id }) => id === token.keyId);
      if (isSigned || isKeyKnown || token.algorithm === "HS256") {
        const refreshed = issuer.refreshIfOld(env);
        if (!isSigned) throw notSigned(issuer.keys, token);
        // The issuer may have withdrawn the key.
        return (
          refreshed?.then(() =>
            isSignedByOneOf(issuer.keys, token) ? end : Promise.reject(notSigned(issuer.keys, token)),
          ) ?? end
        );
      }
      return issuer
        .fetchUntil(env, (keys) => isSignedByOneOf(keys, token))
        .then((isFound) => (isFound ? end : Promise.reject(notSigned(issuer.keys, token))));
    },
  };
}

function notSigned(keys: readonly SignatureKey[], { algorithm }: DecodedJwt): TicketObjection {
  const hasKey = keys.some(({ algorithms }) => algorithms.some((name) => name === algorithm));
  return new TicketObjection(
    hasKey
      ? "its token is not signed by a trusted key"
      : `its token is signed with ${algorithm}, but no trusted key uses that algorithm`,
  );
}

function describe(ticket: Ticket): string {
  const { sub, iss } = decodeJwt(ticket.data).claims;
  // Omit a subject that only repeats the peer's id.
  const subject = typeof sub === "string" && !UniqueId.is(sub) ? ` for ${sub}` : "";
  return `a token${subject}${typeof iss === "string" ? ` from ${iss}` : ""}`;
}

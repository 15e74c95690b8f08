import { asList, TicketObjection } from "../../discovery/index.ts";
import { badOption, kindOf } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { fieldAt, isJsonObject, type JsonObject } from "../validation-helpers.ts";

export const JWT_CLASS = UniqueId.from("mosaik/tickets/jwt/1");

const AUDIENCE_PREFIX = "mosaik:";
/** The end of the year 9999. Some issuers use a later time for "never", which may not be a valid date. */
const TIME_MS_MAX = 253_402_300_799_000;
const CLAIM_DEPTH_MAX = 16;

/** The conditions that a token's claims must satisfy. */
export interface ClaimRule {
  readonly issuer: string | undefined;
  readonly subject: string | undefined;
  readonly audiences: readonly string[] | undefined;
  readonly claims: JsonObject;
  readonly maxAgeMs: number | undefined;
  readonly maxLifetimeMs: number | undefined;
  readonly clockToleranceMs: number;
}

/** The audience that binds a token to a peer. */
export function audienceOf(peer: PeerId): string {
  return `${AUDIENCE_PREFIX}${peer}`;
}

export function namesAnyPeer({ sub, aud }: JsonObject): boolean {
  const isPeerAudience = (one: unknown): boolean =>
    typeof one === "string" && one.startsWith(AUDIENCE_PREFIX) && UniqueId.is(one.slice(AUDIENCE_PREFIX.length));
  return UniqueId.is(sub) || asList(aud).some(isPeerAudience);
}

/**
 * Validates the claims of a token that `peer` presents. Error messages never quote the token.
 *
 * @returns when the token expires, including the clock tolerance
 * @throws TicketObjection
 */
export function checkClaims(claims: JsonObject, rule: ClaimRule, peer: PeerId, nowMs: number): Date {
  const { iss, sub, aud } = claims;
  const audiences = asList(aud);
  const hasPeerAudience = audiences.includes(audienceOf(peer));
  if (sub !== peer && !hasPeerAudience) {
    throw new TicketObjection(
      namesAnyPeer(claims) ? "its token is for another peer" : "its token is not bound to a peer",
    );
  }
  if (rule.issuer !== undefined && iss !== rule.issuer)
    throw new TicketObjection("its token is from a different issuer");
  if (rule.subject !== undefined && sub !== rule.subject)
    throw new TicketObjection("its token has a different subject");
  // A token with audiences is valid only for those, even if the rule lists none (RFC 7519, section 4.1.3).
  const isForUs = rule.audiences?.some((one) => audiences.includes(one)) ?? (aud === undefined || hasPeerAudience);
  if (!isForUs) throw new TicketObjection("its token is for a different audience");
  for (const [name, wanted] of Object.entries(rule.claims)) {
    if (!contains(fieldAt(claims, name), wanted))
      throw new TicketObjection(`its token's \`${name}\` claim does not match`);
  }
  return new Date(checkTimes(claims, rule, nowMs));
}

/**
 * Reads a time claim, in milliseconds.
 *
 * @throws TicketObjection
 */
export function timeOf(claims: JsonObject, name: "exp" | "nbf" | "iat"): number | undefined {
  const seconds = claims[name];
  if (seconds === undefined) return undefined;
  if (typeof seconds !== "number") throw new TicketObjection(`its token's \`${name}\` is not a number`);
  return Math.max(0, Math.min(Math.floor(seconds * 1_000), TIME_MS_MAX));
}

/**
 * Copies the `claims` option, which must be plain JSON.
 *
 * @throws `bad-option`
 */
export function checkClaimsOption(value: unknown = {}): JsonObject {
  if (!isJsonObject(value)) throw badOption("claims", `must be an object, got ${kindOf(value)}`);
  return copyJson("claims", value, 0) as JsonObject;
}

function checkTimes(
  claims: JsonObject,
  { maxAgeMs, maxLifetimeMs, clockToleranceMs }: ClaimRule,
  nowMs: number,
): number {
  const [expiresMs, notBeforeMs = 0, issuedMs] = (["exp", "nbf", "iat"] as const).map((name) => timeOf(claims, name));
  const early = "its token is not valid yet; check that the clocks are in sync";
  if (expiresMs === undefined) throw new TicketObjection("its token has no `exp`, so it would never expire");
  if (nowMs >= expiresMs + clockToleranceMs) throw new TicketObjection("its token has expired");
  if (nowMs < notBeforeMs - clockToleranceMs) throw new TicketObjection(early);
  if (maxLifetimeMs !== undefined && expiresMs - nowMs > maxLifetimeMs + clockToleranceMs)
    throw new TicketObjection("its token is valid for longer than `maxLifetimeMs`; issue tokens that expire sooner");
  if (maxAgeMs === undefined) return expiresMs + clockToleranceMs;
  if (issuedMs === undefined) throw new TicketObjection("its token has no `iat`, which `maxAgeMs` needs");
  if (nowMs < issuedMs - clockToleranceMs) throw new TicketObjection(early);
  if (nowMs >= issuedMs + maxAgeMs + clockToleranceMs) throw new TicketObjection("its token is older than `maxAgeMs`");
  return Math.min(expiresMs, issuedMs + maxAgeMs) + clockToleranceMs;
}

/** Objects may have extra fields, and arrays extra items. The rule bounds the recursion depth, not the token. */
function contains(shown: unknown, wanted: unknown): boolean {
  if (Array.isArray(wanted)) {
    return Array.isArray(shown) && wanted.every((item) => shown.some((one) => contains(one, item)));
  }
  if (!isJsonObject(wanted)) return shown === wanted;
  return isJsonObject(shown) && Object.entries(wanted).every(([name, item]) => contains(fieldAt(shown, name), item));
}

/** Rejects `undefined`, because a missing environment variable would otherwise silently drop a condition. */
function copyJson(option: string, value: unknown, depth: number): unknown {
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return value;
  if (depth >= CLAIM_DEPTH_MAX) throw badOption("claims", `is nested deeper than ${CLAIM_DEPTH_MAX} levels`);
  if (Array.isArray(value)) return Array.from(value, (item) => copyJson(option, item, depth + 1));
  if (Object.prototype.toString.call(value) !== "[object Object]") {
    throw badOption(option, `must be plain JSON, got ${kindOf(value)}`);
  }
  const fields = Object.entries(value as JsonObject);
  return Object.fromEntries(fields.map(([name, item]) => [name, copyJson(`${option}.${name}`, item, depth + 1)]));
}

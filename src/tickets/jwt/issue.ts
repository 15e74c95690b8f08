import { type Ticket, TicketObjection } from "../../discovery/index.ts";
import { badOption, checkFields, LIMITS, type OneOrMore, type Options, runningEnv } from "../../env/index.ts";
import { type PeerId, problemWithTokenText, UniqueId } from "../../identity/index.ts";
import { checkDuration, checkOptionalText, checkOptionalTexts, checkText } from "../validation-helpers.ts";
import { audienceOf, checkClaimsOption, JWT_CLASS, namesAnyPeer, timeOf } from "./claims.ts";
import { checkSigningKey, type JwtKey } from "./keys.ts";
import { decodeJwt, encodeJwt } from "./token.ts";

/** The claims that `issueJwt` sets, and the option that controls each. */
const OWN_CLAIMS = { iss: "issuer", sub: "subject", aud: "audience", exp: "expiresInMs", iat: "expiresInMs" };

/**
 * Wraps a token from your issuer in a ticket. Every member sees the token, so it must not grant access to anything
 * else. The token must have `exp` and be bound to a peer, with either the peer's id as its subject or
 * `mosaik:<peer-id>` as an audience.
 *
 * @throws `bad-option`
 */
export function jwtTicket(token: string): Ticket {
  const text = checkText("token", token).trim();
  const problem = problemWithTokenText(text);
  if (problem !== undefined) throw badOption("token", `is not a JWT: it ${problem}`);
  const data = new TextEncoder().encode(text);
  try {
    const { claims } = decodeJwt(data);
    const expiresMs = timeOf(claims, "exp");
    if (expiresMs === undefined) throw badOption("token", "has no `exp`; validators reject tokens that never expire");
    if (!namesAnyPeer(claims)) {
      const advice = "request a token with the node's id as its subject, or with the audience `mosaik:<peer-id>`";
      throw badOption("token", `is not bound to a peer, so any member could use it; ${advice}`);
    }
    return Object.freeze({ class: JWT_CLASS, data, expires: new Date(expiresMs) });
  } catch (cause) {
    throw TicketObjection.is(cause) ? badOption("token", `would be rejected by every peer: ${cause.message}`) : cause;
  }
}

/**
 * Signs a token for one peer. The ticket's `data` holds the token's text, which you can pass to `jwtTicket` on another
 * host.
 *
 * @throws `bad-option`
 */
export function issueJwt(
  options: {
    /** A private key, or the bytes of a shared secret. The `kid` of a JWK goes into the token. */
    readonly key: JwtKey;
    readonly peer: PeerId;
    /** The expiry is rounded up to a whole second. */
    readonly expiresInMs: number;
  } & Options<{
    /**
     * Such as `PS512`. It must suit the key. Default: the `alg` of a JWK, or else RS256 for RSA and HS256 for a secret.
     */
    algorithm: string;
    issuer: string;
    /**
     * Default: the peer's id. With a different subject, the audience `mosaik:<peer-id>` binds the token to the peer.
     */
    subject: string;
    audience: OneOrMore<string>;
    /** Additional claims, as plain JSON. */
    claims: Readonly<Record<string, unknown>>;
  }>,
): Ticket {
  checkFields(options, "options", [
    "key",
    "peer",
    "expiresInMs",
    "algorithm",
    "issuer",
    "subject",
    "audience",
    "claims",
  ]);
  const { peer } = options;
  if (!UniqueId.is(peer)) throw badOption("peer", "must be a full peer id (64 lower-case hex digits)");
  const key = checkSigningKey(options.key, checkOptionalText("algorithm", options.algorithm));
  const claims = checkClaimsOption(options.claims);
  for (const [name, option] of Object.entries(OWN_CLAIMS)) {
    if (Object.hasOwn(claims, name)) throw badOption(`claims.${name}`, `is set by \`issueJwt\`; use \`${option}\``);
  }
  const subject = checkOptionalText("subject", options.subject) ?? peer;
  const audiences = [...(checkOptionalTexts("audience", options.audience) ?? [])];
  if (subject !== peer) audiences.push(audienceOf(peer));
  const nowMs = runningEnv().clock.wallMs();
  const token = encodeJwt(key, {
    iss: checkOptionalText("issuer", options.issuer),
    sub: subject,
    aud: audiences.length > 1 ? audiences : audiences[0],
    iat: Math.floor(nowMs / 1_000),
    exp: Math.ceil((nowMs + checkDuration("expiresInMs", options.expiresInMs, 1)) / 1_000),
    ...claims,
  });
  if (token.length > LIMITS.ticketBytesMax) {
    throw badOption(
      "claims",
      `results in a token of ${token.length} bytes, but a ticket holds at most ${LIMITS.ticketBytesMax}`,
    );
  }
  return jwtTicket(token);
}

import { Buffer } from "node:buffer";
import { type Ticket, TicketObjection } from "../../discovery/index.ts";
import { badOption, checkFields, LIMITS, type OneOrMore, type Options, runningEnv } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { checkDuration, checkOptionalText, checkOptionalTexts, checkText } from "../values.ts";
import { audienceOf, checkClaimsOption, JWT_CLASS, namesAnyPeer, timeOf } from "./claims.ts";
import { checkSigningKey, type JwtKey } from "./keys.ts";
import { decodeJwt, encodeJwt } from "./token.ts";

/** Claims that `issueJwt` sets, each with the option for it. */
const OWN_CLAIMS = { iss: "issuer", sub: "subject", aud: "audience", exp: "expiresInMs", iat: "expiresInMs" };

/**
 * Makes a ticket of a token that an issuer gave you. The token must have `exp`, and name its peer: the peer's id is the subject, or
 * `mosaik:<peer-id>` is an audience. Every member sees the token, so it must open nothing else.
 *
 * @throws `bad-option`
 */
export function jwtTicket(token: string): Ticket {
  const data = new Uint8Array(Buffer.from(checkText("token", token).trim()));
  try {
    const { claims } = decodeJwt(data);
    const expiresMs = timeOf(claims, "exp");
    if (expiresMs === undefined) throw badOption("token", "has no `exp`; validators refuse a token that never ends");
    if (!namesAnyPeer(claims)) {
      const advice = "ask its issuer for the node's id as subject, or for the audience `mosaik:<peer-id>`";
      throw badOption("token", `names no peer, so every member could use it; ${advice}`);
    }
    return Object.freeze({ class: JWT_CLASS, data, expires: new Date(expiresMs) });
  } catch (cause) {
    throw TicketObjection.is(cause) ? badOption("token", `would be refused by every peer: ${cause.message}`) : cause;
  }
}

/**
 * Signs a token for one peer. The ticket's `data` is the token's text, which `jwtTicket` takes on another machine.
 *
 * @throws `bad-option`
 */
export function issueJwt(
  options: {
    /** A private key, or the bytes of a shared secret. The `kid` of a JWK goes into the token. */
    readonly key: JwtKey;
    readonly peer: PeerId;
    /** The end is rounded up to a whole second. */
    readonly expiresInMs: number;
  } & Options<{
    issuer: string;
    /** Default: the peer's id. With another subject, the audience `mosaik:<peer-id>` names the peer. */
    subject: string;
    audience: OneOrMore<string>;
    /** Further claims, as plain JSON. */
    claims: Readonly<Record<string, unknown>>;
  }>,
): Ticket {
  checkFields(options, "options", ["key", "peer", "expiresInMs", "issuer", "subject", "audience", "claims"]);
  const { peer } = options;
  if (!UniqueId.is(peer)) throw badOption("peer", "must be the whole id of a peer: 64 lower-case hex digits");
  const key = checkSigningKey(options.key);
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
      `makes a token of ${token.length} bytes, and a ticket has at most ${LIMITS.ticketBytesMax}`,
    );
  }
  return jwtTicket(token);
}

// Finds the key that signed a token, or explains why there is none.
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { HMAC_BYTES, isHmac, type SignatureKey, verifyWith } from "./algorithms.ts";
import type { DecodedJws } from "./token.ts";

/** An entry of a key set that cannot be used. */
export interface SkippedKey {
  readonly id: string | undefined;
  /** The predicate of a sentence about the key. It never quotes the key. */
  readonly problem: string;
}

/**
 * A set may hold keys for other purposes (RFC 7517, section 5). They are remembered, so that a rejection can report
 * them.
 */
export interface KeySet {
  readonly usable: readonly SignatureKey[];
  readonly skipped: readonly SkippedKey[];
}

export function keySetOf(keys: readonly (SignatureKey | SkippedKey)[]): KeySet {
  return { usable: keys.filter((key) => "algorithms" in key), skipped: keys.filter((key) => "problem" in key) };
}

export function isSignedByOneOf(keys: KeySet, jws: DecodedJws): boolean {
  return candidatesOf(keys, jws)
    .slice(0, LIMITS.ticketKeyTriesMax)
    .some((key) => verifyWith(key, jws.algorithm, jws.signed, jws.signature));
}

/** Explains why `isSignedByOneOf` returned false. */
export function notSigned(keys: KeySet, jws: DecodedJws): TicketObjection {
  const { algorithm, keyId } = jws;
  const candidates = candidatesOf(keys, jws);
  const named = keys.skipped.find(({ id }) => id !== undefined && id === keyId);
  if (named !== undefined && !candidates.some(({ id }) => id === keyId))
    return new TicketObjection(`its token is signed with a key that ${named.problem}`);
  if (candidates.length > LIMITS.ticketKeyTriesMax)
    return new TicketObjection(
      `its token matches more than ${LIMITS.ticketKeyTriesMax} keys; give tokens and keys a \`kid\``,
    );
  if (candidates.some((key) => "secret" in key))
    return new TicketObjection(
      "its token is not signed by a trusted key; a shared secret must have the issuer's exact bytes, so check its line ends and encoding",
    );
  const hasKey = keys.usable.some((key) => allows(key, algorithm));
  if (!hasKey && isHmac(algorithm) && keys.usable.some((key) => "secret" in key))
    return new TicketObjection(
      `its token is signed with ${algorithm}, which needs a secret of at least ${HMAC_BYTES[algorithm]} bytes`,
    );
  const reason = hasKey
    ? "is not signed by a trusted key"
    : `is signed with ${algorithm}, but no trusted key uses that algorithm`;
  const skipped = keys.skipped.find((key) => isMeant(key, jws));
  return new TicketObjection(
    `its token ${reason}${skipped === undefined ? "" : `; a key was skipped because it ${skipped.problem}`}`,
  );
}

function candidatesOf({ usable }: KeySet, jws: DecodedJws): readonly SignatureKey[] {
  return usable.filter((key) => isMeant(key, jws) && allows(key, jws.algorithm));
}

/** A missing id on either side matches any id. */
function isMeant({ id }: SignatureKey | SkippedKey, { keyId }: DecodedJws): boolean {
  return id === undefined || keyId === undefined || id === keyId;
}

function allows({ algorithms }: SignatureKey, algorithm: string): boolean {
  return algorithms.some((name) => name === algorithm);
}

import { Buffer } from "node:buffer";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { type JsonObject, parseJsonObject } from "../validation-helpers.ts";
import { isKnownAlgorithm, type SignatureKey, signWith } from "./algorithms.ts";

/** A parsed compact JWS. Nothing in it is verified. */
export interface DecodedJws {
  readonly algorithm: string;
  readonly keyId: string | undefined;
  readonly payload: Buffer;
  /** The bytes that the signature covers. */
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
}

export interface DecodedJwt extends DecodedJws {
  readonly claims: JsonObject;
}

const NO_JWT = "its token is not a JWT";

/** @throws TicketObjection */
export function decodeJws(bytes: Uint8Array): DecodedJws {
  if (bytes.length > LIMITS.ticketBytesMax) throw new TicketObjection("its token is too large");
  const text = Buffer.from(bytes).toString("latin1");
  const [head, payload, signature, more] = text.split(".", 4).map(decodePart);
  if (head === undefined || payload === undefined || signature === undefined || more !== undefined) {
    throw new TicketObjection(NO_JWT);
  }
  // Keys that a header embeds or links to (`jwk`, `jku`, `x5c`, `x5u`) are always ignored.
  const { alg, kid, crit, b64 } = parseJsonObject(head.toString()) ?? {};
  if (typeof alg !== "string" || (kid !== undefined && typeof kid !== "string")) throw new TicketObjection(NO_JWT);
  if (alg === "none" || signature.length === 0) throw new TicketObjection("its token is not signed");
  if (!isKnownAlgorithm(alg)) throw new TicketObjection("its token is signed with an unsupported algorithm");
  if (crit !== undefined || b64 !== undefined) throw new TicketObjection("its token has critical headers");
  return { algorithm: alg, keyId: kid, payload, signed: bytes.subarray(0, text.lastIndexOf(".")), signature };
}

/** @throws TicketObjection */
export function decodeJwt(bytes: Uint8Array): DecodedJwt {
  const jws = decodeJws(bytes);
  const claims = parseJsonObject(jws.payload.toString());
  if (claims === undefined) throw new TicketObjection(NO_JWT);
  return { ...jws, claims };
}

export function encodeJwt(key: SignatureKey, claims: JsonObject): string {
  const parts = [{ alg: key.algorithms[0], typ: "JWT", kid: key.id }, claims];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${signWith(key, Buffer.from(signed)).toString("base64url")}`;
}

/** Node skips invalid base64 characters, so a part is accepted only if it is the canonical encoding of its bytes. */
function decodePart(part: string): Buffer {
  const bytes = Buffer.from(part, "base64url");
  if (bytes.toString("base64url") !== part) throw new TicketObjection(NO_JWT);
  return bytes;
}

/** Bearer tokens, for the gateway and for the `/metrics` route of `mosaik serve`. */
import { createHash, timingSafeEqual } from "node:crypto";
import { badOption, kindOf, type OneOrMore } from "../../env/index.ts";

const LENGTH_MIN = 16;

export function bearerTokenOf(header: string | undefined): string | undefined {
  return /^bearer +(\S.*)$/i.exec(header ?? "")?.[1];
}

/** Returns a function that compares a token with these in constant time. @throws `bad-option` */
export function tokenCheck(tokens: OneOrMore<string>): (token: string) => boolean {
  const hashes = [tokens].flat().map((token: unknown) => hashOf(checkToken(token)));
  if (hashes.length === 0) throw badOption("token", "must not be an empty list");
  return (token) => {
    const hash = hashOf(token);
    return hashes.filter((one) => timingSafeEqual(one, hash)).length > 0;
  };
}

function checkToken(token: unknown): string {
  if (typeof token !== "string") throw badOption("token", `must be a string, got ${kindOf(token)}`);
  if (token.length < LENGTH_MIN)
    throw badOption(
      "token",
      `must have at least ${LENGTH_MIN} characters, got ${token.length}: create one with \`mosaik secret\``,
    );
  if (/[^ -~]/.test(token) || token !== token.trim())
    throw badOption(
      "token",
      "must be printable ASCII without surrounding spaces or a line break, because it is sent in a header",
    );
  return token;
}

function hashOf(token: string): Buffer {
  return createHash("sha256").update(token).digest();
}

/** Bearer tokens, for the gateway and for the `/metrics` route of `mosaik serve`. */
import { timingSafeEqual } from "node:crypto";
import { badOption, kindOf, type OneOrMore } from "../../env/index.ts";
import { problemWithStandIns } from "../../identity/index.ts";

const LENGTH_MIN = 16;
/** Tokens are compared at one length, so that the time does not reveal theirs. */
const PADDED_BYTES_MIN = 256;

export function bearerTokenOf(header: string | undefined): string | undefined {
  return /^bearer +(\S.*)$/i.exec(header ?? "")?.[1];
}

/**
 * `docker run --env-file` and `set` on Windows keep the quotes around a value, and may do so for only the client or
 * only the gateway.
 */
export function withoutQuotes(token: string): string {
  return token.replace(/^(["'])(.+)\1$/, "$2");
}

/**
 * Returns a function that compares a token with these in constant time. Quotes around either do not count.
 *
 * @throws `bad-option`
 */
export function tokenCheck(tokens: OneOrMore<string>): (token: string) => boolean {
  const texts = [tokens].flat().map(checkToken).map(withoutQuotes);
  if (texts.length === 0) throw badOption("token", "must not be an empty list");
  const problem = problemWithStandIns(texts);
  if (problem !== undefined) throw badOption("token", problem);
  // A longer token is cut off, but only after a character that makes it differ. That takes up to four bytes.
  const bytes = Math.max(PADDED_BYTES_MIN, ...texts.map(({ length }) => length + 4));
  const known = texts.map((text) => pad(text, Buffer.alloc(bytes)));
  const given = Buffer.alloc(bytes);
  return (token) => {
    pad(withoutQuotes(token), given);
    return known.filter((one) => timingSafeEqual(one, given)).length > 0;
  };
}

/** @throws `bad-option` */
export function checkToken(token: unknown): string {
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

/** Fills the rest of the buffer with a byte that UTF-8 never has. */
function pad(token: string, buffer: Buffer): Buffer {
  buffer.fill(0xff).write(token);
  return buffer;
}

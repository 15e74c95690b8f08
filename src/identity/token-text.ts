import { isGarbled, NOT_UTF8 } from "./garbled-text.ts";

/** A header is a JSON object, so its base64 starts with `eyJ` unless it has white space. */
const TOKEN = /eyJ[\w-]+\.[\w-]+\.[\w-]*/g;

/** Returns why a trimmed text is not a token, as the predicate of a sentence, or undefined if the cause is unknown. */
export function problemWithTokenText(text: string): string | undefined {
  if (text === "") return "is empty";
  if (/^[\w-]+\.[\w-]+\.[\w-]*$/.test(text)) return undefined;
  if (isGarbled(text)) return NOT_UTF8;
  if (/^ZXlK[\s\w+/=-]+$/.test(text)) return "is encoded as base64; decode it";
  const count = text.slice(0, 32_768).match(TOKEN)?.length ?? 0;
  if (count > 1) return "contains several tokens; pass only one";
  if (/^eyJ[\w-]+(\.[\w-]*){4}$/.test(text)) return "is encrypted (JWE); pass a signed token";
  if (text.startsWith("{")) return "is JSON; pass only the field that holds the token";
  if (/^eyJ[\w.+/=-]+$/.test(text) && /[+/=]/.test(text)) return "has `+`, `/` or `=`, which base64url does not allow";
  if (/^eyJ[\w.-]*\s[\s\w.-]+$/.test(text)) return "has line breaks or spaces in it; pass only the token, on one line";
  if (count === 1) return "has quotes, `Bearer` or other text around the token; pass only the token";
  return /^eyJ[\w.-]+$/.test(text) ? "has fewer than three parts; it may have been cut off" : undefined;
}

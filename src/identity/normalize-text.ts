// Undoes what editors, shells and secret stores do to keys, certificates and tokens.
import { Buffer } from "node:buffer";

/** A header is a JSON object, so its base64 starts with `eyJ` unless it has white space. */
const TOKEN = /eyJ[\w-]+\.[\w-]+\.[\w-]*/g;

/**
 * Removes a byte order mark, and the white space and quotes around a text. Also recovers ASCII from UTF-16 that was
 * read as UTF-8.
 */
export function unquotedText(text: string): string {
  const isUtf16 = /^\ufffd{0,2}(?:[^\0]\0[^\0]\0|\0[^\0]\0[^\0])/.test(text);
  // `trim` also removes a byte order mark.
  const plain = (isUtf16 ? text.replace(/^\ufffd{2}/, "").replaceAll("\0", "") : text).trim();
  return plain.replace(/^(["'])(.*)\1$/s, "$2").trim();
}

/** Like `unquotedText`, and also decodes PEM, a JWK or a token that is wrapped in base64, as in a Kubernetes Secret. */
export function savedText(text: string): string {
  const plain = unquotedText(text);
  if (!/^[\s\w+/=-]+$/.test(plain) || plain.includes("-----")) return plain;
  const decoded = unquotedText(Buffer.from(plain, "base64").toString());
  return /-----BEGIN |"kty"|^eyJ[\w-]+\./.test(decoded) ? decoded : plain;
}

/**
 * Like `savedText`, and also removes a `Bearer` prefix and joins wrapped lines. Several tokens are left as they are.
 */
export function savedToken(text: string): string {
  const plain = savedText(text).replace(/^(authorization:\s*)?bearer\s+/i, "");
  const joined = plain.replaceAll(/\s|\\[nr]/g, "");
  return joined.split(".").length === 3 ? joined : plain;
}

/**
 * Returns why the result of `savedToken` is not a token, as the predicate of a sentence, or undefined if the cause is
 * unknown.
 */
export function problemWithTokenText(text: string): string | undefined {
  if (text === "") return "is empty";
  if (/^[\w-]+\.[\w-]+\.[\w-]*$/.test(text)) return undefined;
  const count = text.slice(0, 32_768).match(TOKEN)?.length ?? 0;
  if (count > 1) return "contains several tokens; pass only one";
  if (/^eyJ[\w-]+(\.[\w-]*){4}$/.test(text)) return "is encrypted (JWE); pass a signed token";
  if (text.startsWith("{")) return "is JSON; pass only the field that holds the token";
  if (/^eyJ[\w.+/=-]+$/.test(text) && /[+/=]/.test(text)) return "has `+`, `/` or `=`, which base64url does not allow";
  if (count === 1) return "has other text around the token; pass only the token";
  return /^eyJ[\w.-]+$/.test(text) ? "has fewer than three parts; it may have been cut off" : undefined;
}

/** Parses JSON, even if its line ends and quotes are still escaped. Returns undefined for anything else. */
export function parseKeyJson(text: string): unknown {
  for (const form of [text, text.replaceAll(/\\[nrt]/g, "").replaceAll('\\"', '"')]) {
    try {
      return JSON.parse(form);
    } catch {
      // The parser's error quotes the text.
    }
  }
  return undefined;
}

// Reads keys and certificates as PEM or JSON. A line break may be `\n` as text, as is common in environment variables.
import { Buffer } from "node:buffer";
import { NOT_UTF8 } from "./garbled-text.ts";

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----([^-]*)-----END \1-----/g;

export function isPem(text: string): boolean {
  return text.includes("-----BEGIN");
}

/** Whether the text is PEM or a JWK that is still encoded, as in the manifest of a Kubernetes Secret. */
export function isKeyInBase64(text: string): boolean {
  return /-----BEGIN |"kty"/.test(Buffer.from(text, "base64").toString());
}

/** Returns undefined for invalid JSON, because the parser's error would quote the key. */
export function parseKeyJson(text: string): unknown {
  try {
    // Inside a string, `\n` belongs to the value.
    return JSON.parse(text.replaceAll(/("(?:[^"\\]|\\.)*")|\\[nr]/g, "$1"));
  } catch {
    return undefined;
  }
}

/** Returns the PEM blocks whose labels match, because OpenSSL reads only the first block of a text. */
export function pemBlocks(text: string, label: RegExp): readonly string[] {
  return [...activeLines(text).matchAll(BLOCK)].flatMap(([block, name = ""]) => (label.test(name) ? [block] : []));
}

/** Counts the blocks that start with this label, whether or not they are complete. */
export function countPemBlocks(text: string, label: string): number {
  return activeLines(text).split(`-----BEGIN ${label}`).length - 1;
}

/**
 * Returns what is wrong with a text that should be PEM, as the predicate of a sentence about it, or undefined if the
 * cause is unknown.
 */
export function problemWithKeyText(text: string): string | undefined {
  if (/-----BEGIN ENCRYPTED |Proc-Type: 4,ENCRYPTED/.test(text)) return "is encrypted; decrypt it with `openssl pkey`";
  if (/BEGIN (OPENSSH|SSH2) |^(ssh|ecdsa)-\S+ AAAA/.test(text))
    return "is in SSH format; convert it to PEM, or create a key with `openssl genpkey`";
  if (text.startsWith("0") && text.includes("\ufffd"))
    return "is binary (DER or PKCS #12); convert it to PEM with `openssl`";
  if (text.includes("\0")) return NOT_UTF8;
  if (isKeyInBase64(text)) return "is encoded as base64; decode it";
  if (/^["']/.test(text) && !isPem(text)) return "has quotes around it; remove them";
  if (/^M[\sA-Za-z0-9+/]{50,}[=\s]*$/.test(text)) return "is base64 without the BEGIN and END lines of PEM";
  const active = activeLines(text);
  if (/[-\u2013\u2014] ?(BEGIN|END)/.test(active.replaceAll(BLOCK, "")))
    return "has a damaged or missing BEGIN or END line; it may have been cut off";
  if (/[^\n]-----END /.test(active)) return "is indented or has lost its line breaks; restore its original lines";
  return isPem(text) && !isPem(active) ? "is commented out with `#`" : undefined;
}

/** Restores escaped line ends, and removes comments, so that a block that is commented out is not trusted. */
function activeLines(text: string): string {
  return text.replaceAll(/(\\r)?\\n/g, "\n").replaceAll(/^[ \t"']*#.*/gm, "");
}

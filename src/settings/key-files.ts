// Reads the key and token files that settings point to.
//
// Errors from here end up in logs, so they quote neither the path nor the content. For example, if an operator puts the
// key itself into MOSAIK_ISSUER_KEY_FILE, the error says that the variable must be the path of a readable file, and
// omits its value.
import { readFileSync } from "node:fs";
import { isPem, parseKeyJson, problemWithKeyText } from "../identity/index.ts";
import { type Given, wrongSetting } from "./variables.ts";

/**
 * Reads a PEM or JSON key. Only an `oct` JWK is a shared secret. A public key in an unknown format must not be treated
 * as one, because anyone could sign with it.
 *
 * @throws `bad-option`
 */
export function readKey(file: Given): string | Uint8Array {
  const text = readGiven(file).toString().trim();
  const json = parseKeyJson(text) as { readonly kty?: unknown; readonly k?: unknown } | null | undefined;
  if (json?.kty === "oct" && typeof json.k === "string") return Buffer.from(json.k, "base64url");
  if (isPem(text) || (/^[{[]/.test(text) && !text.includes("\0"))) return text;
  const problem = text === "" ? "is empty" : problemWithKeyText(text);
  const advice =
    problem === undefined ? '; a shared secret is `{"kty":"oct","k":"<base64url>"}`' : `, but it ${problem}`;
  throw wrongSetting(`${file.name} must contain a PEM or JWK key${advice}`);
}

/** @throws `bad-option`, without the path: a key or a token may have been given in its place */
export function readGiven({ name, text: path }: Given): Buffer {
  try {
    // In an option of the CLI, `-` is standard input. In a variable it is a path.
    return readFileSync(path === "-" && name.startsWith("`--") ? 0 : path);
  } catch (error) {
    throw wrongSetting(`${name} must be the path of a readable file (${(error as NodeJS.ErrnoException).code})`);
  }
}

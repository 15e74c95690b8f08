/**
 * Escapes the characters that JSON allows in a string, but at which many readers split lines, such as Python's
 * `splitlines`.
 */
export function escapeLineBreaks(json: string): string {
  return json.replace(/[\u0085\u2028\u2029]/g, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

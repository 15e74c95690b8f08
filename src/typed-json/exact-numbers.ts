/** A number with at most 15 digits and a short exponent is always exact. */
const MAY_BE_INEXACT = /[\d.]{16}|\d[eE][+-]?\d{3}/;

/** Whether `JSON.parse` rounds a number in this text, which must be valid JSON. */
export function hasInexactNumber(json: string): boolean {
  if (!MAY_BE_INEXACT.test(json)) return false;
  // Without its escapes, a string ends at the next quote.
  for (const [token] of json.replace(/\\./g, "").matchAll(/"[^"]*"?|\d[\d.eE+-]{4,}/g)) {
    if (token[0] !== '"' && MAY_BE_INEXACT.test(token) && exactNumber(token) === undefined) return true;
  }
  return false;
}

/**
 * The number that a decimal text stands for. Undefined for other texts, if digits would be lost, and for an integer
 * that may be a 64-bit id.
 */
export function exactNumber(text: string): number | undefined {
  const [, whole, fraction = "", exponent] = /^[+-]?(\d+)(?:\.(\d+))?(e[+-]?\d+)?$/i.exec(text) ?? [];
  const number = Number(text);
  if (whole === undefined || !Number.isFinite(number)) return undefined;
  if (fraction === "" && exponent === undefined) return Number.isSafeInteger(number) ? number : undefined;
  if (String(number) === text) return number;
  const digits = significantDigits(whole + fraction);
  if (digits === significantDigits(String(number))) return number;
  // Other languages print 0.1 as 0.10000000000000001.
  const isSame = digits.length <= 100 && digits === significantDigits(number.toPrecision(digits.length));
  return isSame ? number : undefined;
}

function significantDigits(text: string): string {
  const digits = text.replace(/e.*|\D/g, "").replace(/^0+/, "");
  let end = digits.length;
  while (digits[end - 1] === "0") end -= 1;
  return digits.slice(0, end);
}

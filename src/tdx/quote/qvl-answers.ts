// dcap-qvl reports every fault as a plain `Error`. A message that is missing here still counts as a fault, and is quoted.
import { Buffer } from "node:buffer";

const QUOTE_REASONS: readonly (readonly [RegExp, string])[] = [
  [/^Certificate is revoked/, "a certificate in the quote has been revoked"],
  [
    /^TCB status is invalid: Revoked/,
    "the TCB level of the platform, its TDX module or its quoting enclave is revoked",
  ],
  [/^No matching TCB level/, "the platform is older than every TCB level that Intel lists"],
  [/^Failed to evaluate the current TDX TCB/, "the updated TDX module matches no TCB level that Intel lists"],
  [/^TDX module ISVSVN/, "the TDX module is older than every TCB level that Intel lists"],
  [/^(No )?TDX module/, "the TDX module is not one that Intel lists"],
  [/^QE ISVSVN/, "the quoting enclave is older than every TCB level that Intel lists"],
  [/^QE (MRSIGNER|ISVPRODID|MISCSELECT|ATTRIBUTES)/, "the quoting enclave is not Intel's"],
  // A debug guest does not get this far.
  [/^Debug mode/, "the quoting enclave runs in debug mode"],
  [/^Reserved bits/, "the guest has attributes that are not known"],
];

export function reasonForQuote(error: string): string {
  return QUOTE_REASONS.find(([pattern]) => pattern.test(error))?.[1] ?? `the quote is invalid: ${printable(error)}`;
}

/**
 * dcap-qvl cannot verify collateral alone, but it does so before it looks at a quote's certificates. With this quote, which has none, it
 * either names a fault of the collateral or complains about the missing certificates. No peer has any influence on that answer.
 */
export function blankQuote(): Uint8Array {
  const [signedBytes, proofBytes] = [632, 590];
  const quote = Buffer.alloc(signedBytes + 4 + proofBytes);
  quote.set([4, 0, 2, 0, 0x81]);
  quote.writeUInt32LE(proofBytes, signedBytes);
  quote.writeUInt32LE(proofBytes - 134, signedBytes + 134);
  return quote;
}

/** Interprets the error for `blankQuote`. Returns undefined if the collateral is authentic. */
export function reasonForCollateral(error: string): string | undefined {
  return error.startsWith("Unsupported DCAP PCK cert format")
    ? undefined
    : `the collateral is invalid: ${printable(error)}`;
}

function printable(text: string): string {
  return text.replaceAll(/[^ -~]/g, "?");
}

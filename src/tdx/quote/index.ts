/**
 * The layout of a TDX quote, and its verification up to Intel's root.
 *
 * `@phala/dcap-qvl` gives the verdict, in a worker thread. It is slow, so `prechecks.ts` first rejects whatever no
 * genuine processor has signed.
 *
 * Processors take turns in the queue, and answers are cached by the signed parts of the quote, so re-encoding a genuine
 * one gains nothing.
 */
export type { Collateral, CollateralSource } from "./collateral.ts";
export { RecentValues } from "./lru-cache.ts";
export { type ParsedQuote, parseQuote } from "./parse-quote.ts";
export { QuoteVerifier, type TcbStatus, type VerifiedQuote } from "./verifier.ts";
export { type RootOptions, verifyQuote } from "./verify-quote.ts";

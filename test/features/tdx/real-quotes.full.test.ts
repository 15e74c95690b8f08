// Quotes from real hardware, with Intel's root and Intel's collateral of their day.
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { type Collateral, verifyQuote } from "../../../src/tdx/index.ts";
import { parseQuote } from "../../../src/tdx/quote/index.ts";
import { CollateralService } from "./collateral-service.ts";
import { sample } from "./samples.ts";
import { verdictOf } from "./verdicts.ts";

const collateralOf = (name: string): Collateral => JSON.parse(sample(`${name}_collateral.json`).toString());
const verdict = (name: string, day: string, quote: Uint8Array = sample(name)): Promise<string> =>
  verdictOf(verifyQuote(quote, { collateral: collateralOf(name), at: new Date(day) }));

test("the samples give their known verdicts", async () => {
  equal(await verdict("tdx_quote", "2025-06-27"), "UpToDate");
  equal(await verdict("tdx_quote_td15ex", "2026-10-10"), "UpToDate");
  match(await verdict("tdx_quote_outdated", "2026-02-20"), /^rejected: the platform is older than every TCB level/);
  match(await verdict("sgx_quote", "2025-06-27"), /^rejected: the quote is from an SGX enclave/);
  match(await verdict("tdx_quote", "2026-06-27"), /^undecided: the collateral expired at 2025-07/);
});

test("a real quote with a changed register is rejected", async () => {
  const quote = sample("tdx_quote").fill(1, 48 + 424, 48 + 425);
  equal(await verdict("tdx_quote", "2025-06-27", quote), "rejected: the quote has an invalid signature");
});

test("real quotes without collateral get as far as asking for it", async () => {
  const fromHex = (name: string): Buffer => Buffer.from(sample(name).toString().trim().replace(/^0x/, ""), "hex");
  for (const quote of [sample("cos-113-quote"), fromHex("tdx-quote.hex"), fromHex("quote-from-tappd.hex")]) {
    const collateral = (): Promise<never> => Promise.reject(new Error("offline"));
    const verifying = verifyQuote(quote, { collateral, at: new Date("2025-06-27") });
    match(await verdictOf(verifying), /^undecided: the collateral for FMSPC [\dA-F]{12} cannot be fetched$/);
  }
});

test("our parser reads the same registers as dcap-qvl", async () => {
  const { Quote } = (await import("@phala/dcap-qvl")).default;
  for (const name of ["tdx_quote", "tdx_quote_td15ex", "tdx_quote_outdated", "cos-113-quote"]) {
    const { measurements, reportData } = parseQuote(sample(name));
    const report = Quote.parse(sample(name)).report.asTd10() as unknown as Record<string, Uint8Array>;
    const ours = { ...measurements, reportData: Buffer.from(reportData).toString("hex") };
    deepEqual(
      ours,
      Object.fromEntries(Object.keys(ours).map((key) => [key, Buffer.from(report[key] ?? []).toString("hex")])),
    );
  }
});

test("Intel's collateral verifies after a trip through a PCCS", async (t) => {
  const service = await CollateralService.start("pccs", collateralOf("tdx_quote"));
  t.after(() => service.close());
  equal(
    await verdictOf(verifyQuote(sample("tdx_quote"), { collateral: service.url, at: new Date("2025-06-27") })),
    "UpToDate",
  );
});

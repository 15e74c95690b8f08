// dcap-qvl is slow, so only a few cases reach it here. `verify-quote.full.test.ts` has the others.
import { deepEqual, equal, match, notDeepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import { verifyQuote } from "../../../src/tdx/index.ts";
import { parseQuote, QuoteVerifier } from "../../../src/tdx/quote/index.ts";
import { QvlThread } from "../../../src/tdx/quote/qvl-thread.ts";
import { certify, pemOf } from "./certificates.ts";
import { CollateralService } from "./collateral-service.ts";
import { ATTRIBUTE, DAY_MS, FMSPC, MEASUREMENTS, type QuoteFields, TestPlatform } from "./platform.ts";
import { manualEnv, verdictOf } from "./verdicts.ts";

const [platform, foreign] = [new TestPlatform(), new TestPlatform()];
const { root, nowMs, processor, authority } = platform;
const quote = (fields?: QuoteFields): Uint8Array => platform.quote(undefined, fields);
const sound = quote();
const changed = (at: number, bits = 1): Uint8Array => sound.map((byte, index) => (index === at ? byte ^ bits : byte));
const guest = (bits: bigint): Uint8Array => quote({ attributes: ATTRIBUTE.septVeDisable | bits });

test("a bad quote is rejected with its own reason, before any collateral is fetched", async () => {
  const period = { fromMs: nowMs - DAY_MS, untilMs: nowMs + DAY_MS };
  const chainOf = (...pems: readonly string[]): Uint8Array => quote({ chain: pems.join("") + root });
  const padded = Buffer.concat([Buffer.of(0x30, 0x83, 0), processor.der.subarray(2)]);
  const cases: readonly (readonly [Uint8Array, string])[] = [
    [new Uint8Array(0), "is truncated"],
    [sound.subarray(0, -1), "is truncated"],
    [Buffer.concat([sound], 40_000), "is too large: 40000 bytes"],
    [changed(0, 2), "has version 6"],
    [changed(2), "has key type 3"],
    [changed(4, 0x81), "is from an SGX enclave"],
    [changed(4), "is not from a TDX guest"],
    [changed(0), "has an unsupported body"],
    [changed(764), "carries no certificate chain"],
    [changed(766), "lengths in its signature data do not add up"],
    [changed(48 + 136), "the quote has an invalid signature"],
    [changed(700), "does not vouch for the quote's key"],
    [changed(770), "enclave's report has an invalid signature"],
    [foreign.quote(), "does not lead to the trusted root"],
    [chainOf(foreign.processor.pem, foreign.authority.pem), "does not lead to the trusted root"],
    [chainOf(foreign.processor.pem, authority.pem), "does not lead to the trusted root"],
    [
      chainOf(platform.newProcessor({ issuer: platform.signer }).pem, platform.signer.pem),
      "does not lead to the trusted root",
    ],
    [chainOf(certify("other", authority, period).pem, authority.pem), "does not belong to a processor"],
    [chainOf(processor.pem), "must have three certificates"],
    [chainOf(pemOf(Buffer.from("nonsense")), authority.pem), "chain is malformed"],
    [chainOf(pemOf(padded), authority.pem), "chain is malformed"],
    [quote({ processor: platform.newProcessor({ untilMs: nowMs - DAY_MS }) }), "has expired"],
    [quote({ processor: platform.newProcessor({ fromMs: nowMs + DAY_MS }) }), "is not valid yet"],
    [guest(ATTRIBUTE.debug), "runs in debug mode"],
    [guest(ATTRIBUTE.profiling), "lets its host profile it"],
    [guest(ATTRIBUTE.migratable), "can be migrated"],
    [guest(ATTRIBUTE.serviceTd), "is bound to a service TD"],
    [quote({ version: 5, editBody: (body) => body.fill(1, 647) }), "is bound to a service TD"],
    [quote({ attributes: 0n }), "without SEPT_VE_DISABLE"],
  ];
  // A fetch would make the verdict undecided.
  const verifier = new QuoteVerifier({ collateral: () => Promise.reject(new Error("fetched")), root });
  for (const [bytes, reason] of cases)
    match(await verdictOf(verifier.verify(bytes, nowMs)), new RegExp(`^rejected: .*${reason}`));
  match(await verdictOf(verifyQuote(sound, { collateral: platform.collateral })), /^rejected: .* the trusted root/);
});

test("padding is not part of a quote", () => {
  equal(parseQuote(Buffer.concat([sound], 8_000)).length, sound.length);
});

test("a sound quote is verified with collateral from Intel's API, which calls share", async (t) => {
  const service = await CollateralService.start("pcs");
  t.after(() => service.close());
  const own = new TestPlatform({ rootListUrl: `${service.url}/root.der` });
  service.collateral = own.issueCollateral({ status: "SWHardeningNeeded", advisories: ["INTEL-SA-00001"] });
  const reportData = new Uint8Array(64).fill(9);
  const bytes = own.quote(reportData, { version: 5 });
  const verify = (): Promise<unknown> => verifyQuote(bytes, { collateral: service.url, root: own.root });
  const expected = {
    status: "SWHardeningNeeded",
    advisories: ["INTEL-SA-00001"],
    measurements: MEASUREMENTS,
    reportData,
  };
  deepEqual([...(await Promise.all([verify(), verify()])), await verify()], [expected, expected, expected]);
  deepEqual(service.requests.sort(), [
    "/root.der",
    "/sgx/certification/v4/pckcrl?ca=platform&encoding=der",
    "/sgx/certification/v4/rootcacrl",
    "/tdx/certification/v4/qe/identity",
    `/tdx/certification/v4/tcb?fmspc=${FMSPC}`,
  ]);
});

test("forged collateral is undecided; a verdict is cached, even for a re-encoded quote, until a revocation arrives", async (t) => {
  const env = manualEnv(nowMs);
  let collateral = { ...platform.issueCollateral(), pck_crl: foreign.issueCollateral().pck_crl };
  const verifier = new QuoteVerifier({ collateral: async () => collateral, root });
  const verdict = (bytes = sound): Promise<string> => verdictOf(verifier.verify(bytes, env.clock.wallMs(), env));
  equal(await verdict(), "undecided: the collateral is invalid: CRL signature is invalid");
  collateral = platform.issueCollateral();
  env.advance(10_000);
  const days = ((await verifier.verify(sound, nowMs, env)).expiresMs - nowMs) / DAY_MS;
  equal(days >= 0.5 && days < 1, true, `a verdict lasts ${days} days`);

  const jobs = t.mock.method(QvlThread.prototype, "run");
  const reencoded = quote({ chain: `${processor.pem}\n\n${authority.pem}${root}` });
  notDeepEqual(reencoded, sound);
  deepEqual([await verdict(), await verdict(reencoded), jobs.mock.callCount()], ["UpToDate", "UpToDate", 0]);

  collateral = platform.issueCollateral({ fromMs: nowMs, revoked: [processor] });
  env.advance(DAY_MS);
  equal(await verdict(), "rejected: a certificate in the quote has been revoked");
});

test("wrong options are named", async () => {
  const { collateral } = platform;
  const cases: readonly (readonly [unknown, unknown, string])[] = [
    ["00", { collateral }, "quote"],
    [new DataView(sound.buffer), { collateral }, "quote"],
    [sound, {}, "collateral"],
    [sound, { collateral: "http://pccs.example" }, "collateral"],
    [sound, { collateral, root: processor.pem }, "root"],
    [sound, { collateral, at: 5 }, "at"],
    [sound, { collateral, roots: root }, "roots"],
  ];
  for (const [bytes, options, option] of cases)
    await rejects(verifyQuote(bytes as never, options as never), { code: "bad-option", details: { option } });
});

// Every check that needs dcap-qvl, each with a quote or collateral that fails only that check.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { type Collateral, verifyQuote } from "../../../src/tdx/index.ts";
import { QuoteVerifier } from "../../../src/tdx/quote/index.ts";
import { certify, revocationList } from "./certificates.ts";
import { ATTRIBUTE, type CollateralFields, DAY_MS, type QuoteFields, TestPlatform } from "./platform.ts";
import { verdictOf } from "./verdicts.ts";

const [platform, foreign] = [new TestPlatform(), new TestPlatform()];
const { root, rootCa, authority, signer, processor, nowMs } = platform;
const period = { fromMs: nowMs - DAY_MS, untilMs: nowMs + DAY_MS };
const past = { fromMs: nowMs - 2 * DAY_MS, untilMs: nowMs - DAY_MS };
const sound = platform.issueCollateral();
const verdict = (quote: QuoteFields, collateral: Collateral): Promise<string> =>
  verdictOf(verifyQuote(platform.quote(undefined, quote), { collateral, root }));
const body = (at: number, byte: number): QuoteFields => ({ editBody: (bytes) => bytes.writeUInt8(byte, at) });
const enclave = (at: number, byte: number): QuoteFields => ({ editEnclave: (bytes) => bytes.writeUInt8(byte, at) });
const retired = certify(authority.name, rootCa, { ...period, isAuthority: true });
const underRetired = platform.newProcessor({ issuer: retired });

const REJECTED: Readonly<Record<string, readonly [QuoteFields, CollateralFields, RegExp]>> = {
  "a revoked processor": [{}, { revoked: [processor] }, /a certificate in the quote has been revoked/],
  "a CA that another has replaced": [
    { processor: underRetired, chain: underRetired.pem + retired.pem + root },
    { revoked: [retired] },
    /is invalid: CRL signature/,
  ],
  "a revoked platform level": [{}, { status: "Revoked" }, /TCB level .* is revoked/],
  "a revoked module level": [{}, { moduleStatus: "Revoked" }, /TCB level .* is revoked/],
  "a revoked enclave level": [{}, { enclaveStatus: "Revoked" }, /TCB level .* is revoked/],
  "an old processor": [{ processor: platform.newProcessor({ svn: 4 }) }, {}, /the platform is older/],
  "an old TDX component": [body(2, 4), {}, /the platform is older/],
  "an old module": [body(0, 4), {}, /the TDX module is older/],
  "a module that was updated to an old one": [{ ...body(584, 4), version: 5 }, {}, /the updated TDX module/],
  "an unknown module version": [body(1, 9), {}, /the TDX module is not one that Intel lists/],
  "a module from another signer": [body(64, 1), {}, /the TDX module is not one that Intel lists/],
  "a module with other attributes": [body(112, 1), {}, /the TDX module is not one that Intel lists/],
  "an old enclave": [enclave(258, 4), {}, /the quoting enclave is older/],
  "an enclave from another signer": [enclave(128, 0), {}, /the quoting enclave is not Intel's/],
  "another enclave from the same signer": [enclave(256, 1), {}, /the quoting enclave is not Intel's/],
  "an enclave with other attributes": [enclave(49, 1), {}, /the quoting enclave is not Intel's/],
  "a debug enclave": [enclave(48, 2), {}, /the quoting enclave runs in debug mode/],
  "a reserved guest attribute": [{ attributes: ATTRIBUTE.septVeDisable | 2n }, {}, /attributes that are not known/],
};
for (const [name, [quote, collateral, reason]] of Object.entries(REJECTED)) {
  test(`rejects ${name}`, async () => {
    match(await verdict(quote, platform.issueCollateral(collateral)), new RegExp(`^rejected: .*${reason.source}`));
  });
}

const issue = (fields: CollateralFields): Collateral => platform.issueCollateral(fields);
const other = foreign.issueCollateral();
const byProcessor = issue({ signer: [processor, authority, rootCa] });
const expired = { nextUpdate: new Date(past.untilMs) };
const UNDECIDED: Readonly<Record<string, readonly [Partial<Collateral>, RegExp]>> = {
  "a forged list of the root": [{ root_ca_crl: other.root_ca_crl }, /CRL signature is invalid/],
  "a forged list of processors": [{ pck_crl: other.pck_crl }, /CRL signature is invalid/],
  "a forged list with its own chain": [
    { pck_crl: other.pck_crl, pck_crl_issuer_chain: other.pck_crl_issuer_chain },
    /signature is invalid/,
  ],
  "the root's list in place of the CA's": [{ pck_crl: sound.root_ca_crl }, /CRL issuer does not match/],
  "the CA's list in place of the root's": [{ root_ca_crl: sound.pck_crl }, /CRL issuer does not match/],
  "an expired list of the root": [{ root_ca_crl: revocationList(rootCa, past) }, /expired/],
  "an expired list of processors": [{ pck_crl: revocationList(authority, past) }, /expired/],
  "expired TCB info": [issue({ tcbInfo: expired }), /expired/],
  "an expired enclave identity": [issue({ enclaveIdentity: expired }), /expired/],
  "an expired signer": [issue({ signer: [certify(signer.name, rootCa, past), rootCa] }), /expired/],
  "collateral from the future": [issue({ fromMs: nowMs + DAY_MS }), /not valid before/],
  "a revoked CA": [issue({ revoked: [authority] }), /Certificate is revoked/],
  "a revoked signer": [issue({ revoked: [signer] }), /Certificate is revoked/],
  "a foreign signer": [issue({ signer: [foreign.signer, foreign.rootCa] }), /signature is invalid/],
  "TCB info that a processor signed": [byProcessor, /TCB Info signer must be issued directly/],
  "an enclave identity that a processor signed": [
    {
      qe_identity: byProcessor.qe_identity,
      qe_identity_signature: byProcessor.qe_identity_signature,
      qe_identity_issuer_chain: byProcessor.qe_identity_issuer_chain,
    },
    /QE Identity signer must be issued directly/,
  ],
  "changed TCB info": [{ tcb_info: `${sound.tcb_info} ` }, /Signature is invalid for tcb_info/],
  "a changed enclave identity": [{ qe_identity: `${sound.qe_identity} ` }, /Signature is invalid for qe_identity/],
  "TCB info for another FMSPC": [issue({ tcbInfo: { fmspc: "000000000001" } }), /another kind of platform/],
  "TCB info for SGX": [issue({ tcbInfo: { id: "SGX" } }), /not for TDX/],
  "the identity of the SGX enclave": [issue({ enclaveIdentity: { id: "QE" } }), /not for TDX/],
  "the list of the other CA": [
    { pck_crl_issuer_chain: certify("Test SGX PCK Processor CA", rootCa, period).pem },
    /not from the platform CA/,
  ],
  "a list that is not DER": [{ pck_crl: "nonsense" }, /`pck_crl` is malformed/],
  "an oversized field": [{ tcb_info: " ".repeat(2 ** 21) }, /`tcb_info` is too large/],
};
for (const [name, [changes, reason]] of Object.entries(UNDECIDED)) {
  test(`is undecided with ${name}`, async () => {
    match(await verdict({}, { ...sound, ...changes }), new RegExp(`^undecided: the collateral.*${reason.source}`));
  });
}

test("the status combines the platform, the module and the enclave", async () => {
  equal(await verdict({}, issue({ moduleStatus: "OutOfDate" })), "OutOfDate");
  equal(
    await verdict({}, issue({ status: "ConfigurationNeeded", enclaveStatus: "OutOfDate" })),
    "OutOfDateConfigurationNeeded",
  );
});

test("collateral cannot replace the quote's certificates", async () => {
  const collateral = { ...sound, pck_certificate_chain: foreign.processor.pem + foreign.authority.pem + foreign.root };
  equal(await verdict({}, collateral), "UpToDate");
});

test("collateral that was signed a moment ago, by a clock that is ahead, is accepted", async () => {
  equal(await verdict({}, issue({ fromMs: Date.now() + 30_000 })), "UpToDate");
});

test("no changed bit makes a quote undecided or changes what it says, or spoils the verdict for the genuine one", async () => {
  const verifier = new QuoteVerifier(platform);
  const quote = platform.quote(undefined, { version: 5 });
  const chainAt = Buffer.from(quote).indexOf("-----BEGIN");
  for (let at = 0; at < quote.length; at++) {
    const changed = quote.map((byte, index) => (index === at ? byte ^ (1 << (at % 8)) : byte));
    // Base64 has spare bits, and PEM has white space.
    match(
      await verdictOf(verifier.verify(changed, nowMs)),
      at < chainAt ? /^rejected/ : /^(rejected|UpToDate)/,
      `${at}`,
    );
  }
  equal(await verdictOf(verifier.verify(quote, nowMs)), "UpToDate");
});

test("a processor that floods the verifier with genuine quotes does not starve another, and none is rejected", async () => {
  const verifier = new QuoteVerifier(platform);
  await verifier.verify(platform.quote(), nowMs);
  const flooder = platform.newProcessor();
  const order: string[] = [];
  const check = async (name: string, quote: Uint8Array): Promise<void> => {
    order.push(`${name} ${await verdictOf(verifier.verify(quote, nowMs))}`);
  };
  const flood = Array.from({ length: 50 }, (_, index) => platform.quote(Uint8Array.of(index), { processor: flooder }));
  await Promise.all([...flood.map((quote) => check("flood", quote)), check("good", platform.quote(Uint8Array.of(1)))]);
  deepEqual(
    new Set(order),
    new Set(["flood UpToDate", "good UpToDate", "flood undecided: too many quotes are waiting to be verified"]),
  );
  const verified = order.filter((one) => one.endsWith("UpToDate"));
  equal(verified.length, LIMITS.tdxQueuePerProcessorMax + 2);
  ok(verified.indexOf("good UpToDate") <= 2);
  equal(await verdictOf(verifier.verify(flood[49] as Uint8Array, nowMs)), "UpToDate");
});

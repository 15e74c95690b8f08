import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { describe, it, type TestContext } from "node:test";
import { issueTickets } from "../../../src/discovery/options/index.ts";
import { LIMITS, realEnv } from "../../../src/env/index.ts";
import { type PeerId, type Ticket, UniqueId } from "../../../src/index.ts";
import { ownMeasurements, tdxTicket, tdxValidator } from "../../../src/tdx/index.ts";
import { QuoteVerifier, type VerifiedQuote } from "../../../src/tdx/quote/index.ts";
import { decodeTdxTicket, encodeTdxTicket, reportDataFor, TDX_CLASS } from "../../../src/tdx/ticket/format.ts";
import { REAL_GUEST_FILES } from "../../../src/tdx/ticket/guest-files.ts";
import { isBadOption, isRefusal, OTHER_PEER, PEER } from "../../support/access/verdicts.ts";
import { Kernel } from "./kernel.ts";
import { MEASUREMENTS, type QuoteFields, TestPlatform } from "./platform.ts";

const VERSION_1 = {
  ticket: "80a0f1c2b13480fdccc4b13403010203",
  reportData:
    "044d0cc4c6b06c2c680d7bae3096fbdf8f1736e9ffd7d3bb9aab3cbf10b8a32f1d3b8f56ac15fad7d09df915fb2c3316c5050fe1794c7423da8957a0868b20d4",
};
const HOUR_MS = 3_600_000;
const OTHER = "ee".repeat(48);
const platform = new TestPlatform();
const RULE = { accept: MEASUREMENTS, root: platform.root, collateral: platform.collateral };

/** Replaces the real files, so that no test touches /sys. */
function useKernel(t: TestContext, changes: Partial<Kernel> = {}): void {
  const padded = async (data: Uint8Array): Promise<Uint8Array> => Buffer.concat([platform.quote(data)], 8_000);
  const kernel = Object.assign(new Kernel(padded), changes);
  for (const name of ["mkdir", "rmdir", "read", "write"] as const)
    t.mock.method(REAL_GUEST_FILES, name, kernel[name].bind(kernel));
}

function ticketOf(ageMs = 0, fields: QuoteFields = {}): Ticket & { readonly issuedMs: number } {
  const issuedMs = realEnv().clock.wallMs() - ageMs;
  const times = { issuedMs, untilMs: issuedMs + HOUR_MS };
  const quote = platform.quote(reportDataFor(PEER.id, times), fields);
  return { class: TDX_CLASS, data: encodeTdxTicket({ ...times, quote }), issuedMs };
}

async function validate(ticket: Ticket, rule: object = {}, peer = PEER): Promise<number | undefined> {
  return (await tdxValidator({ ...RULE, ...rule }).validate(ticket, peer))?.getTime();
}

describe("the TDX ticket format", () => {
  it("still reads and writes the bytes of version 1", () => {
    const times = { issuedMs: 1_800_000_000_000, untilMs: 1_800_003_600_000 };
    const { quote, ...read } = decodeTdxTicket(Buffer.from(VERSION_1.ticket, "hex"));
    deepEqual([read, [...quote]], [times, [1, 2, 3]]);
    equal(Buffer.from(encodeTdxTicket({ ...times, quote })).toString("hex"), VERSION_1.ticket);
    equal(Buffer.from(reportDataFor("ab".repeat(32) as PeerId, times)).toString("hex"), VERSION_1.reportData);
    equal(TDX_CLASS, UniqueId.from("mosaik/tdx/ticket/1"));
  });
});

describe("tdxTicket and ownMeasurements", () => {
  it("get a quote from the kernel, and drop its padding", async (t) => {
    useKernel(t);
    const { data, expires } = await tdxTicket()(PEER.id);
    const { issuedMs, untilMs, quote } = decodeTdxTicket(data);
    deepEqual([untilMs - issuedMs, expires?.getTime(), quote.length], [HOUR_MS, untilMs, platform.quote().length]);
    deepEqual(await ownMeasurements(), MEASUREMENTS);
  });

  it("report that this is no guest", async (t) => {
    useKernel(t, { flags: "fpu" });
    await rejects(tdxTicket()(PEER.id), isBadOption(/not running in an Intel TDX guest/));
    await rejects(issueTickets([tdxTicket()], PEER.id), isBadOption(/only to nodes inside one \(bad-option\)$/));
    equal(await ownMeasurements(), undefined);
  });

  it("do not mistake a guest without configfs for no guest", async (t) => {
    useKernel(t, { mkdirError: "ENOENT" });
    await rejects(ownMeasurements(), isBadOption(/mount -t configfs/));
  });

  it("fit a quote of 8,000 bytes into a ticket, and reject one that does not fit", async () => {
    const withoutChain = platform.quote(undefined, { chain: "" }).length;
    const sized = (bytes: number) =>
      tdxTicket({ quote: async (data) => platform.quote(data, { chain: "x".repeat(bytes - withoutChain) }) })(PEER.id);
    ok((await sized(8_000)).data.length <= LIMITS.ticketBytesMax);
    await rejects(sized(8_190), isBadOption(/8190 bytes does not fit/));
  });

  it("reject wrong options, and wrong results of `quote`", async () => {
    throws(() => tdxTicket(PEER.id as never), isBadOption(/call it/));
    throws(() => tdxTicket({ expiresInMs: 60 }), isBadOption(/expiresInMs.*got 60/));
    throws(() => tdxTicket({ quote: platform.quote() as never }), isBadOption(/must be a function/));
    await rejects(ownMeasurements({ qoute: 1 } as never), isBadOption(/did you mean `quote`/));
    const returning = (value: unknown) => tdxTicket({ quote: async () => value as never })(PEER.id);
    await rejects(returning("0400"), isBadOption(/must return a `Uint8Array`, got a string/));
    await rejects(returning(undefined), isBadOption(/must return a `Uint8Array`, got undefined/));
    await rejects(returning(platform.quote().subarray(0, 700)), isBadOption(/truncated/));
    await rejects(returning(platform.quote()), isBadOption(/different report data/));
  });
});

describe("tdxValidator", () => {
  /** The verifier has its own tests. This replaces its verdict, and counts its calls. */
  const useVerifier = (t: TestContext, verdict: Partial<VerifiedQuote> = {}) =>
    t.mock.method(QuoteVerifier.prototype, "verify", async () => ({
      ...{ status: "UpToDate", advisories: [], expiresMs: Number.MAX_SAFE_INTEGER },
      ...verdict,
    })).mock;

  it("rejects wrong options", () => {
    const accept = (fields: object): object => ({ accept: { ...MEASUREMENTS, ...fields } });
    const rows: readonly (readonly [object, RegExp])[] = [
      [{ maxAge: 1 }, /did you mean `maxAgeMs`/],
      [{ accept: undefined }, /`accept` is undefined.*outside a TDX guest/],
      [{ accept: [MEASUREMENTS, undefined] }, /`accept\[1\]` is undefined/],
      [{ accept: Promise.resolve(MEASUREMENTS) }, /is an `await` missing/],
      [{ accept: [] }, /empty list/],
      [{ accept: "any" }, /must be an object/],
      [{ accept: { accept: MEASUREMENTS } }, /pass the value of this field/],
      [accept({ rtmr0: OTHER }), /did you mean `rtMr0`/],
      [accept({ rtMr2: undefined }), /`accept.rtMr2` is missing; it identifies the service/],
      [accept({ rtMr0: undefined }), /`accept.rtMr0` is missing; .*"any" to trust every host/],
      [accept({ rtMr0: null }), /got null/],
      [accept({ rtMr0: "" }), /got an empty string/],
      [accept({ rtMr1: [] }), /empty list/],
      [accept({ rtMr1: [OTHER, "any"] }), /not hex/],
      [accept({ mrTd: OTHER.slice(2) }), /got 94 digits/],
      [{ collateral: undefined }, /`collateral` must be/],
      [{ status: [] }, /empty list/],
      [{ status: "Revoked" }, /got "Revoked"/],
      [{ maxAgeMs: Number.NaN }, /got NaN/],
      [{ notBefore: "2026-01-01" }, /got a string/],
      [{ notBefore: new Date(Number.NaN) }, /an invalid one/],
    ];
    for (const [rule, message] of rows) throws(() => tdxValidator({ ...RULE, ...rule }), isBadOption(message));
  });

  it("rejects a ticket with its own reason, before the expensive check", async (t) => {
    const verifier = useVerifier(t);
    const ticket = ticketOf();
    const content = decodeTdxTicket(ticket.data);
    const changed = (fields: object): Ticket => ({ ...ticket, data: encodeTdxTicket({ ...content, ...fields }) });
    const rows: readonly (readonly [Ticket, RegExp, object?])[] = [
      [{ ...ticket, data: ticket.data.subarray(0, 99) }, /ticket is malformed/],
      [changed({ untilMs: 2 ** 50 }), /ticket is malformed/],
      [changed({ quote: content.quote.subarray(0, 99) }), /quote is truncated/],
      [changed({ untilMs: content.untilMs + 1 }), /its times were changed/],
      [changed({ issuedMs: content.issuedMs + 1 }), /its times were changed/],
      [ticketOf(-2 * HOUR_MS), /in the future/],
      [ticketOf(HOUR_MS + 30_000), /expired at/],
      [ticketOf(0), /longer than `maxLifetimeMs`/, { maxLifetimeMs: 60_000 }],
      [ticketOf(600_000), /more than `maxAgeMs` ago/, { maxAgeMs: 60_000 }],
      [ticket, /before `notBefore`/, { notBefore: new Date(ticket.issuedMs + 1) }],
      ...Object.keys(MEASUREMENTS).map(
        (name) =>
          [ticketOf(0, { measurements: { [name]: OTHER } }), RegExp(`in ${name};.* ${name} ${OTHER}$`)] as const,
      ),
    ];
    for (const [one, reason, rule] of rows) await rejects(validate(one, rule), isRefusal(reason));
    await rejects(validate(ticket, {}, OTHER_PEER), isRefusal(/for another peer/));
    equal(verifier.callCount(), 0);
  });

  it("matches one whole rule, with lists, either case and `any`", async (t) => {
    useVerifier(t);
    const { mrTd, rtMr1, rtMr2 } = MEASUREMENTS;
    const ticket = ticketOf();
    ok(
      await validate(ticket, {
        accept: { mrTd: [OTHER, mrTd.toUpperCase()], rtMr0: "any", rtMr1: "any", rtMr2: `0x${rtMr2}` },
      }),
    );
    const others = [
      { mrTd: OTHER, rtMr0: "any", rtMr1: OTHER, rtMr2 },
      { mrTd, rtMr0: "any", rtMr1, rtMr2: OTHER },
    ];
    await rejects(validate(ticket, { accept: others }), isRefusal(/differs from `accept` in rtMr2;/));
    ok(await validate(ticket, { accept: [...others, MEASUREMENTS] }));
    equal(tdxValidator(RULE).describe?.(ticket), "a TDX guest with rtMr2 b2b2b2b2b2b2b2b2");
  });

  it("ends its verdict with the ticket, `maxAgeMs` or the verification", async (t) => {
    const ticket = ticketOf();
    const { issuedMs } = ticket;
    const verdict = { expiresMs: issuedMs + 2 * HOUR_MS };
    useVerifier(t, verdict);
    equal(await validate(ticket, { notBefore: new Date(issuedMs) }), issuedMs + HOUR_MS + 30_000);
    equal(await validate(ticket, { maxAgeMs: 600_000 }), issuedMs + 630_000);
    verdict.expiresMs = issuedMs + 300_000;
    equal(await validate(ticket), verdict.expiresMs);
  });

  it("admits a guest whose clock is ahead", async (t) => {
    useVerifier(t);
    ok(await validate(ticketOf(-600_000)));
  });

  it("admits only the TCB statuses in `status`", async (t) => {
    useVerifier(t, { status: "OutOfDate", advisories: ["INTEL-SA-00837"] });
    await rejects(validate(ticketOf()), isRefusal(/TCB status OutOfDate.*INTEL-SA-00837/));
    ok(await validate(ticketOf(), { status: ["UpToDate", "OutOfDate"] }));
  });
});

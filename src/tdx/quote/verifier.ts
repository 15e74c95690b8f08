import { Buffer } from "node:buffer";
import { TicketObjection } from "../../discovery/index.ts";
import { badOption, kindOf, type RunningEnv, runningEnv } from "../../env/index.ts";
import { type ParsedCertificate, readPemCertificates } from "../../tickets/certificates/index.ts";
import type { Measurements } from "../measurements.ts";
import { type CollateralSource, type DatedCollateral, undecided } from "./collateral.ts";
import { CollateralCache, type CollateralSupply } from "./collateral-cache.ts";
import { checkServiceUrl, fetchCollateral } from "./fetch-collateral.ts";
import { locateQvl } from "./locate-qvl-package.ts";
import { RecentValues } from "./lru-cache.ts";
import { parseQuote } from "./parse-quote.ts";
import { hashOf, QuoteScreen } from "./prechecks.ts";
import { type QvlAnswer, QvlThread } from "./qvl-thread.ts";

/**
 * A verdict lasts between one and two times this. If many ended together, their peers would be disconnected while they
 * wait for the thread.
 */
const VERDICT_MS_MIN = 12 * 3_600_000;
const ANSWERS_MAX = 4_096;
/** Far more than Intel has. Only a certificate under the root can add one. */
const PLATFORMS_MAX = 256;

/**
 * dcap-qvl reports every fault as a plain `Error`. A message that is missing here still counts as a fault, and is
 * quoted.
 */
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

/** Intel SGX Root CA, valid until 2049. */
const INTEL_ROOT = `-----BEGIN CERTIFICATE-----
MIICjzCCAjSgAwIBAgIUImUM1lqdNInzg7SVUr9QGzknBqwwCgYIKoZIzj0EAwIw
aDEaMBgGA1UEAwwRSW50ZWwgU0dYIFJvb3QgQ0ExGjAYBgNVBAoMEUludGVsIENv
cnBvcmF0aW9uMRQwEgYDVQQHDAtTYW50YSBDbGFyYTELMAkGA1UECAwCQ0ExCzAJ
BgNVBAYTAlVTMB4XDTE4MDUyMTEwNDUxMFoXDTQ5MTIzMTIzNTk1OVowaDEaMBgG
A1UEAwwRSW50ZWwgU0dYIFJvb3QgQ0ExGjAYBgNVBAoMEUludGVsIENvcnBvcmF0
aW9uMRQwEgYDVQQHDAtTYW50YSBDbGFyYTELMAkGA1UECAwCQ0ExCzAJBgNVBAYT
AlVTMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEC6nEwMDIYZOj/iPWsCzaEKi7
1OiOSLRFhWGjbnBVJfVnkY4u3IjkDYYL0MxO4mqsyYjlBalTVYxFP2sJBK5zlKOB
uzCBuDAfBgNVHSMEGDAWgBQiZQzWWp00ifODtJVSv1AbOScGrDBSBgNVHR8ESzBJ
MEegRaBDhkFodHRwczovL2NlcnRpZmljYXRlcy50cnVzdGVkc2VydmljZXMuaW50
ZWwuY29tL0ludGVsU0dYUm9vdENBLmRlcjAdBgNVHQ4EFgQUImUM1lqdNInzg7SV
Ur9QGzknBqwwDgYDVR0PAQH/BAQDAgEGMBIGA1UdEwEB/wQIMAYBAf8CAQEwCgYI
KoZIzj0EAwIDSQAwRgIhAOW/5QkR+S9CiSDcNoowLuPRLsWGf/Yi7GSX94BgwTwg
AiEA4J0lrHoMs+Xo5o/sX6O9QWxHRAvZUGOdRQ7cvqRXaqI=
-----END CERTIFICATE-----
`;

/**
 * Intel's verdict on the platform, the TDX module and the quoting enclave together. A revoked level is always rejected.
 */
export type TcbStatus =
  | "UpToDate"
  | "SWHardeningNeeded"
  | "ConfigurationNeeded"
  | "ConfigurationAndSWHardeningNeeded"
  | "OutOfDate"
  | "OutOfDateConfigurationNeeded"
  | "TDRelaunchAdvised"
  | "TDRelaunchAdvisedConfigurationNeeded";

export interface VerifiedQuote {
  readonly status: TcbStatus;
  readonly advisories: readonly string[];
  readonly measurements: Measurements;
  readonly reportData: Uint8Array;
  /** When the quote must be verified again: within a day, or when one of its certificates expires. */
  readonly expiresMs: number;
}

/** All verifiers of a process share one thread. */
let sharedThread: QvlThread | undefined;

/** Verifies quotes against one root, with collateral from one source. There is nothing to close. */
export class QuoteVerifier {
  readonly #root: ParsedCertificate;
  readonly #screen: QuoteScreen;
  readonly #supply: CollateralSupply;
  readonly #thread: QvlThread;
  readonly #platforms = new RecentValues<string, CollateralCache>(PLATFORMS_MAX);
  readonly #answers = new RecentValues<string, Promise<QvlAnswer>>(ANSWERS_MAX);

  /** @throws `bad-option`: an option is wrong, or dcap-qvl is missing or too old */
  constructor(options: { readonly collateral: CollateralSource; readonly root?: string | undefined }) {
    this.#root = checkRoot(options.root ?? INTEL_ROOT);
    this.#screen = new QuoteScreen(this.#root);
    this.#supply = {
      fetch: fetcherOf(options.collateral, this.#root),
      authenticate: (one) => this.#verifyCollateral(one),
    };
    sharedThread ??= new QvlThread(locateQvl());
    this.#thread = sharedThread;
  }

  /** Set while some collateral cannot be renewed. */
  get warning(): string | undefined {
    return Array.from(this.#platforms.values(), ({ warning }) => warning).find(Boolean);
  }

  /**
   * @param atMs - the time at which certificates and collateral must be valid
   * @param env - paces the fetches
   * @param isAdmitted - the peer is admitted, so use the last collateral if no valid one can be fetched
   * @throws TicketObjection. It is undecided if the collateral is at fault, or the verifier is overloaded
   */
  async verify(
    bytes: Uint8Array,
    atMs: number,
    env: RunningEnv = runningEnv(),
    isAdmitted = false,
  ): Promise<VerifiedQuote> {
    // A copy, because the caller may reuse its bytes while this waits.
    const copy = new Uint8Array(bytes.subarray(0, parseQuote(bytes).length));
    const quote = parseQuote(copy);
    const { id, platform, chainPem, untilMs } = this.#screen.check(quote, atMs);
    const collateral = await this.#platforms
      .obtain(`${platform.fmspc} ${platform.ca}`, () => new CollateralCache(platform, this.#supply))
      .get(env, atMs, isAdmitted);
    // Anyone can re-encode a genuine quote in countless ways. The key covers only what is signed, so all of them share
    // one job.
    const key = hashOf(collateral.id, id, quote.enclaveReport, quote.signed);
    const answer = await this.#answers.obtain(key, () => {
      const fields = { ...collateral.fields, pck_certificate_chain: chainPem };
      const validMs = Math.max(collateral.fromMs, Math.min(atMs, collateral.untilMs - 1_000));
      const job = { root: this.#root.der, quote: copy, collateral: fields, atMs: validMs };
      return this.#thread.run(id, job).catch((cause: unknown) => {
        this.#answers.delete(key);
        throw cause;
      });
    });
    if ("error" in answer) throw new TicketObjection(reasonForQuote(answer.error));
    return {
      status: answer.status as TcbStatus,
      advisories: [...answer.advisories],
      measurements: quote.measurements,
      reportData: new Uint8Array(quote.reportData),
      expiresMs: Math.min(
        atMs + VERDICT_MS_MIN + (Buffer.from(key, "base64").readUIntBE(0, 6) % VERDICT_MS_MIN),
        untilMs,
      ),
    };
  }

  async #verifyCollateral({ id, fields, fromMs }: DatedCollateral): Promise<void> {
    const job = { root: this.#root.der, quote: blankQuote(), collateral: fields, atMs: fromMs };
    const answer = await this.#thread.run(id, job);
    const reason = reasonForCollateral("error" in answer ? answer.error : "dcap-qvl accepted a blank quote");
    if (reason !== undefined) throw undecided(reason);
  }
}

function checkRoot(pem: unknown): ParsedCertificate {
  const [root, more] = (typeof pem === "string" && readPemCertificates(pem)) || [];
  // A view would take the rest of Node's buffer pool along to the thread.
  if (root?.isAuthority && more === undefined) return { ...root, der: new Uint8Array(root.der) };
  throw badOption("root", `must be one CA certificate as PEM, got ${kindOf(pem)}`);
}

function fetcherOf(source: CollateralSource, root: ParsedCertificate): CollateralSupply["fetch"] {
  if (typeof source === "function") return async (platform) => source({ ...platform });
  if (typeof source !== "string")
    throw badOption("collateral", `must be an https URL or a function, got ${kindOf(source)}`);
  const base = checkServiceUrl(source);
  return (platform, signal) => fetchCollateral(base, root, platform, signal);
}

function reasonForQuote(error: string): string {
  return QUOTE_REASONS.find(([pattern]) => pattern.test(error))?.[1] ?? `the quote is invalid: ${printable(error)}`;
}

/**
 * dcap-qvl cannot verify collateral alone, but it does so before it looks at a quote's certificates. With this quote,
 * which has none, it either names a fault of the collateral or complains about the missing certificates. No peer has
 * any influence on that answer.
 */
function blankQuote(): Uint8Array {
  const [signedBytes, proofBytes] = [632, 590];
  const quote = Buffer.alloc(signedBytes + 4 + proofBytes);
  quote.set([4, 0, 2, 0, 0x81]);
  quote.writeUInt32LE(proofBytes, signedBytes);
  quote.writeUInt32LE(proofBytes - 134, signedBytes + 134);
  return quote;
}

/** Interprets the error for `blankQuote`. Returns undefined if the collateral is authentic. */
function reasonForCollateral(error: string): string | undefined {
  return error.startsWith("Unsupported DCAP PCK cert format")
    ? undefined
    : `the collateral is invalid: ${printable(error)}`;
}

function printable(text: string): string {
  return text.replaceAll(/[^ -~]/g, "?");
}

import { clearInterval, setInterval } from "node:timers";
import { types } from "node:util";
import { badOption, checkFields, kindOf, type Options, runningEnv } from "../../env/index.ts";
import type { Measurements } from "../measurements.ts";
import type { Collateral, CollateralSource } from "./collateral.ts";
import { RecentValues } from "./lru-cache.ts";
import { QuoteVerifier, type TcbStatus } from "./verifier.ts";

const SHARED_MAX = 8;

/** The root of trust for verifying quotes. */
export type RootOptions = Options<{
  /** The root certificate as PEM, instead of Intel's. For tests. */
  root: string;
}>;

/** By source and root, so that calls share their collateral. */
let shared: RecentValues<CollateralSource, RecentValues<string | undefined, QuoteVerifier>> | undefined;

/**
 * Verifies a quote up to Intel's root, including revocations. Does not check the status, the measurements or the report
 * data, so you must. `at` is the time of the check, by default now. Needs the package `@phala/dcap-qvl`.
 *
 * @throws `TicketObjection` of `mosaik/tickets`, with the reason. It is undecided if the collateral is at fault
 * @throws `bad-option`
 * @experimental
 */
export async function verifyQuote(
  quote: Uint8Array,
  options: { readonly collateral: Collateral | CollateralSource } & RootOptions & Options<{ at: Date }>,
): Promise<
  Readonly<{ status: TcbStatus; advisories: readonly string[]; measurements: Measurements; reportData: Uint8Array }>
> {
  if (!types.isUint8Array(quote)) throw badOption("quote", `must be a Uint8Array, got ${kindOf(quote)}`);
  checkFields(options, "options", ["collateral", "root", "at"]);
  const { collateral, root, at } = options;
  const atMs = at === undefined ? runningEnv().clock.wallMs() : at?.getTime?.();
  if (!Number.isFinite(atMs)) throw badOption("at", `must be a valid Date, got ${kindOf(at)}`);
  const verifier = verifierFor(collateral, root, at === undefined);
  // A fetch does not keep the process alive, but a script may be waiting for nothing else.
  const hold = setInterval(() => {}, 60_000);
  try {
    const { status, advisories, measurements, reportData } = await verifier.verify(quote, atMs);
    return { status, advisories, measurements, reportData };
  } finally {
    clearInterval(hold);
  }
}

/** A check at another time gets its own verifier, because a shared one never goes back to older collateral. */
function verifierFor(
  collateral: Collateral | CollateralSource,
  root: string | undefined,
  isNow: boolean,
): QuoteVerifier {
  if (typeof collateral === "object" && collateral !== null && !(collateral instanceof URL))
    return new QuoteVerifier({ collateral: async () => collateral, root });
  const source = collateral as CollateralSource;
  const create = (): QuoteVerifier => new QuoteVerifier({ collateral: source, root });
  if (!isNow) return create();
  shared ??= new RecentValues(SHARED_MAX);
  return shared.obtain(source, () => new RecentValues(SHARED_MAX)).obtain(root, create);
}

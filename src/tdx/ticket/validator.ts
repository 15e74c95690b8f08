import { Buffer } from "node:buffer";
import { types } from "node:util";
import { asList, QUESTION_MS_MAX, TicketObjection, type TicketValidator } from "../../discovery/index.ts";
import {
  badOption,
  checkFields,
  kindOf,
  type OneOrMore,
  type Options,
  orAborted,
  runningEnv,
  utcText,
  withTimeout,
} from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { CLOCK_TOLERANCE_MS, checkDuration } from "../../tickets/host/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { MeasurementRule, Measurements } from "../measurements.ts";
import {
  type CollateralSource,
  parseQuote,
  QuoteVerifier,
  RecentValues,
  type RootOptions,
  type TcbStatus,
  type VerifiedQuote,
} from "../quote/index.ts";
import { decodeTdxTicket, reportDataFor, TDX_CLASS, type TdxTicketContent, type TdxTicketTimes } from "./format.ts";
import { type AllowedRegisters, checkAccept, differingRegisters } from "./measurement-rules.ts";

const STATUSES: readonly TcbStatus[] = [
  "UpToDate",
  "SWHardeningNeeded",
  "ConfigurationNeeded",
  "ConfigurationAndSWHardeningNeeded",
  "OutOfDate",
  "OutOfDateConfigurationNeeded",
  "TDRelaunchAdvised",
  "TDRelaunchAdvisedConfigurationNeeded",
];
/**
 * Streams and services disconnect a peer if a validator takes `QUESTION_MS_MAX`, but keep it while the validator is
 * undecided.
 */
const VERIFY_MS_MAX = QUESTION_MS_MAX / 2;

/** A peer counts as admitted for this long after its verdict has ended, which is when it is validated again. */
const ADMITTED_AFTER_END_MS = 60_000;
/** Nothing corrects the clock of a guest, so it may drift for a long time. */
const AHEAD_MS_MAX = 3_600_000;
const ADMITTED_PEERS_MAX = 16_384;

/** What a validator keeps between calls. */
interface TdxMemory {
  readonly verifier: QuoteVerifier;
  readonly admitted: RecentValues<PeerId, { untilMs: number }>;
}

interface TdxPolicy {
  readonly accept: readonly AllowedRegisters[];
  readonly statuses: readonly TcbStatus[];
  readonly maxAgeMs: number;
  readonly maxLifetimeMs: number | undefined;
  readonly notBeforeMs: number;
}

/**
 * Accepts a ticket from `tdxTicket` if its quote passes `verifyQuote`, is bound to the peer that presents it, and
 * matches one rule in `accept`. Needs the package `@phala/dcap-qvl`. Share one validator between rules, because it
 * caches collateral and results.
 *
 * Ticket times come from the guest's clock, which its host controls. So `maxAgeMs` and `notBefore` catch stale tickets,
 * but do not prove freshness.
 *
 * @throws `bad-option`
 * @experimental
 */
export function tdxValidator(
  rule: {
    /** The images to admit, from `ownMeasurements`, or from `buildImage` with `rtMr0` added. */
    readonly accept: OneOrMore<MeasurementRule>;
    /**
     * Where to get Intel's revocation lists and ratings. If they cannot be renewed, the node logs a warning when it
     * checks a ticket, at most once an hour. Once they have expired, usually after a month, new guests have to wait.
     * Admitted guests are checked against the last collateral and stay, so the node misses any revocation during the
     * outage. A node that starts during an outage admits no guest until it ends.
     */
    readonly collateral: CollateralSource;
  } & RootOptions &
    Options<{
      /** The TCB statuses to admit. Default: only `UpToDate`. */
      status: OneOrMore<TcbStatus>;
      /**
       * Limits how long a ticket is accepted after its issue, by the guest's clock. Keep the guests' `expiresInMs` at
       * or below it.
       */
      maxAgeMs: number;
      /** Rejects tickets that were issued with a longer `expiresInMs`. */
      maxLifetimeMs: number;
      /** Rejects tickets that were issued earlier, by the guest's clock. */
      notBefore: Date;
    }>,
): TicketValidator {
  checkFields(rule, "rule", ["accept", "collateral", "root", "status", "maxAgeMs", "maxLifetimeMs", "notBefore"]);
  const policy: TdxPolicy = {
    accept: checkAccept(rule.accept),
    statuses: checkStatuses(rule.status),
    maxAgeMs: rule.maxAgeMs === undefined ? Number.POSITIVE_INFINITY : checkDuration("maxAgeMs", rule.maxAgeMs, 1),
    maxLifetimeMs: rule.maxLifetimeMs === undefined ? undefined : checkDuration("maxLifetimeMs", rule.maxLifetimeMs, 1),
    notBeforeMs: checkNotBefore(rule.notBefore),
  };
  const verifier = new QuoteVerifier({ collateral: rule.collateral, root: rule.root });
  const memory: TdxMemory = { verifier, admitted: new RecentValues(ADMITTED_PEERS_MAX) };
  return {
    class: TDX_CLASS,
    validate: (ticket, peer) => validate(ticket.data, peer.id, policy, memory),
    warning: () => verifier.warning,
    describe: ({ data }) => `a TDX guest with rtMr2 ${parseQuote(decode(data).quote).measurements.rtMr2.slice(0, 16)}`,
  };
}

/** The cheap checks come first, so that only a ticket that could be accepted is verified. */
async function validate(data: Uint8Array, peer: PeerId, policy: TdxPolicy, memory: TdxMemory): Promise<Date> {
  const { verifier, admitted } = memory;
  const env = runningEnv();
  const nowMs = env.clock.wallMs();
  const content = decode(data);
  const { reportData, measurements } = parseQuote(content.quote);
  if (Buffer.compare(reportData, reportDataFor(peer, content)) !== 0)
    throw new TicketObjection("its TDX ticket is for another peer, or its times were changed");
  const endMs = checkTimes(content, policy, nowMs);
  checkMeasurements(measurements, policy);
  const isAdmitted = nowMs < (admitted.peek(peer)?.untilMs ?? 0) + ADMITTED_AFTER_END_MS;
  // A verification that times out continues, and the next call gets its result.
  const reason = (): Error =>
    new TicketObjection("a TDX quote is still waiting for its collateral or for the verifier", { isUndecided: true });
  const verified = await withTimeout(env, { timeoutMs: VERIFY_MS_MAX, reason }, (signal) =>
    orAborted(verifier.verify(content.quote, nowMs, env, isAdmitted), signal),
  );
  checkStatus(verified, policy);
  const untilMs = Math.min(endMs, verified.expiresMs);
  const known = admitted.obtain(peer, () => ({ untilMs }));
  known.untilMs = Math.max(known.untilMs, untilMs);
  return new Date(untilMs);
}

function decode(data: Uint8Array): TdxTicketContent {
  try {
    return decodeTdxTicket(data);
  } catch (cause) {
    throw cause instanceof DecodeError ? new TicketObjection("its TDX ticket is malformed", { cause }) : cause;
  }
}

/** Returns when the ticket stops being accepted. */
function checkTimes({ issuedMs, untilMs }: TdxTicketTimes, policy: TdxPolicy, nowMs: number): number {
  const issued = `its TDX ticket was issued at ${utcText(issuedMs)}`;
  if (issuedMs > nowMs + AHEAD_MS_MAX)
    throw new TicketObjection(`${issued}, more than an hour in the future; correct its host's clock, and restart it`);
  if (issuedMs < policy.notBeforeMs) throw new TicketObjection(`${issued}, before \`notBefore\``);
  if (nowMs >= untilMs + CLOCK_TOLERANCE_MS) throw new TicketObjection(`its TDX ticket expired at ${utcText(untilMs)}`);
  if (policy.maxLifetimeMs !== undefined && untilMs - issuedMs > policy.maxLifetimeMs)
    throw new TicketObjection(
      "its TDX ticket is valid for longer than `maxLifetimeMs`; lower `expiresInMs` in the guest's `tdxTicket`",
    );
  const endMs = Math.min(untilMs, issuedMs + policy.maxAgeMs) + CLOCK_TOLERANCE_MS;
  if (nowMs >= endMs)
    throw new TicketObjection(
      `${issued}, more than \`maxAgeMs\` ago; lower \`expiresInMs\` in the guest's \`tdxTicket\``,
    );
  return endMs;
}

/** A reason has room for one value. It is marked as unverified, because an operator must not copy it into `accept`. */
function checkMeasurements(measurements: Measurements, { accept }: TdxPolicy): void {
  const differing = differingRegisters(accept, measurements);
  const [first] = differing;
  if (first === undefined) return;
  throw new TicketObjection(
    `its image differs from \`accept\` in ${differing.join(", ")}; its unverified quote has ${first} ${measurements[first]}`,
  );
}

function checkStatus({ status, advisories }: VerifiedQuote, { statuses }: TdxPolicy): void {
  if (statuses.includes(status)) return;
  const more = advisories.length === 0 ? "" : ` (${advisories.join(", ")})`;
  throw new TicketObjection(
    `its platform has the TCB status ${status}; update its host, or allow that in \`status\`${more}`,
  );
}

function checkStatuses(value: OneOrMore<TcbStatus> | undefined): readonly TcbStatus[] {
  const statuses = value === undefined ? STATUSES.slice(0, 1) : [...asList(value)];
  if (statuses.length === 0)
    throw badOption("status", "must not be an empty list; omit it, or pass at least one status");
  for (const status of statuses) {
    if (STATUSES.includes(status)) continue;
    const got = typeof status === "string" ? JSON.stringify(status.slice(0, 40)) : kindOf(status);
    throw badOption("status", `must be one or more of ${STATUSES.join(", ")}, got ${got}`);
  }
  return statuses;
}

function checkNotBefore(value: unknown): number {
  if (value === undefined) return 0;
  if (types.isDate(value) && !Number.isNaN(value.getTime())) return value.getTime();
  throw badOption(
    "notBefore",
    `must be a valid \`Date\`, got ${types.isDate(value) ? "an invalid one" : kindOf(value)}`,
  );
}

import { Buffer } from "node:buffer";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { itemsOf, readPemCertificates, readTime, readValue, TAG } from "../../tickets/certificates/index.ts";
import { fieldAt, parseJsonObject } from "../../tickets/host/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { hashOf, kindOfAuthority } from "./prechecks.ts";

/**
 * What Intel publishes for one kind of platform, in the form that dcap-qvl stores. Chains are PEM, revocation lists and
 * signatures are hex, and `tcb_info` and `qe_identity` are the signed JSON texts. Other fields are ignored. All of it
 * is verified, so its source need not be trusted.
 */
export type Collateral = Readonly<
  Record<
    | "root_ca_crl"
    | "pck_crl"
    | "pck_crl_issuer_chain"
    | "tcb_info"
    | "tcb_info_signature"
    | "tcb_info_issuer_chain"
    | "qe_identity"
    | "qe_identity_signature"
    | "qe_identity_issuer_chain",
    string
  >
>;

/**
 * The https URL of Intel's service or of a PCCS, or a function. `fmspc` identifies the kind of platform, as 12
 * upper-case hex digits.
 */
export type CollateralSource =
  | string
  | ((platform: { readonly fmspc: string; readonly ca: "platform" | "processor" }) => Promise<Collateral>);

export type PlatformKind = Parameters<Exclude<CollateralSource, string>>[0];

const CHAINS = ["pck_crl_issuer_chain", "tcb_info_issuer_chain", "qe_identity_issuer_chain"] as const;
const HEX_FIELDS = ["root_ca_crl", "pck_crl", "tcb_info_signature", "qe_identity_signature"] as const;
const FIELDS: readonly (keyof Collateral)[] = [...CHAINS, ...HEX_FIELDS, "tcb_info", "qe_identity"];

/** Collateral with what its parts say about themselves. Its signatures are not checked yet. */
export interface DatedCollateral {
  readonly id: string;
  readonly fields: Collateral;
  /** When all of its parts are valid. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The issue dates and evaluation numbers of its parts. None of them decreases in later collateral. */
  readonly editions: readonly number[];
}

interface CollateralPeriod {
  readonly fromMs: number;
  readonly untilMs: number;
}

export function undecided(reason: string, cause?: unknown): TicketObjection {
  return new TicketObjection(reason, { isUndecided: true, cause });
}

/**
 * Copies the known fields, and checks that they are meant for `platform`.
 *
 * @throws TicketObjection, undecided
 */
export function readCollateral(value: unknown, platform: PlatformKind): DatedCollateral {
  const fields = Object.fromEntries(FIELDS.map((name) => [name, readField(value, name)])) as Collateral;
  const [tcb, enclave] = [readDocument(fields, "tcb_info"), readDocument(fields, "qe_identity")];
  const parts = [tcb, enclave, readList(fields, "root_ca_crl"), readList(fields, "pck_crl")];
  const chains = CHAINS.map((name) => readPemCertificates(fields[name]) ?? malformed(name));
  if (tcb.id !== "TDX" || enclave.id !== "TD_QE") throw undecided("the collateral is not for TDX");
  if (tcb.fmspc !== platform.fmspc)
    throw undecided(`the collateral is for another kind of platform than FMSPC ${platform.fmspc}`);
  const issuer = chains[0]?.[0];
  if (issuer === undefined || kindOfAuthority(issuer) !== platform.ca)
    throw undecided(`the collateral's revocation list is not from the ${platform.ca} CA`);
  const certificates = chains.flat();
  return {
    id: hashOf(JSON.stringify(fields)),
    fields,
    fromMs: Math.max(...parts.map(({ fromMs }) => fromMs), ...certificates.map(({ notBeforeMs }) => notBeforeMs)),
    untilMs: Math.min(...parts.map(({ untilMs }) => untilMs), ...certificates.map(({ notAfterMs }) => notAfterMs)),
    editions: [...parts.map(({ fromMs }) => fromMs), tcb.evaluation, enclave.evaluation],
  };
}

/** dcap-qvl's own `getCollateral` returns arrays of bytes where its files have hex. */
function readField(collateral: unknown, name: keyof Collateral): string {
  const value = fieldAt(collateral, name);
  const isBytes = HEX_FIELDS.some((hex) => hex === name) && (Array.isArray(value) || value instanceof Uint8Array);
  const text = isBytes ? Buffer.from(value as Uint8Array).toString("hex") : value;
  if (typeof text !== "string") throw undecided(`the collateral lacks the text \`${name}\``);
  // Chains are parsed on the main thread.
  const lengthMax = name.endsWith("_chain") ? LIMITS.tdxQuoteBytesMax : LIMITS.ticketSourceBytesMax;
  if (text.length > lengthMax) throw undecided(`the collateral's \`${name}\` is too large`);
  return text;
}

function readDocument(
  fields: Collateral,
  name: "tcb_info" | "qe_identity",
): CollateralPeriod & { readonly id: unknown; readonly fmspc: string | undefined; readonly evaluation: number } {
  const { id, fmspc, issueDate, nextUpdate, tcbEvaluationDataNumber } = parseJsonObject(fields[name]) ?? {};
  const timeOf = (date: unknown): number => (typeof date === "string" && Date.parse(date)) || malformed(name);
  return {
    id,
    fmspc: typeof fmspc === "string" ? fmspc.toUpperCase() : undefined,
    fromMs: timeOf(issueDate),
    untilMs: timeOf(nextUpdate),
    evaluation: typeof tcbEvaluationDataNumber === "number" ? tcbEvaluationDataNumber : malformed(name),
  };
}

/** Reads the dates of a revocation list (RFC 5280, section 5.1). */
export function readList(fields: Collateral, name: "root_ca_crl" | "pck_crl"): CollateralPeriod {
  try {
    const parts = itemsOf(itemsOf(readValue(Buffer.from(fields[name], "hex")))[0]);
    const [, , thisUpdate, nextUpdate] = parts.slice(parts[0]?.tag === TAG.integer ? 1 : 0);
    return { fromMs: readTime(thisUpdate), untilMs: readTime(nextUpdate) };
  } catch (cause) {
    if (cause instanceof DecodeError) malformed(name);
    throw cause;
  }
}

function malformed(name: keyof Collateral): never {
  throw undecided(`the collateral's \`${name}\` is malformed`);
}

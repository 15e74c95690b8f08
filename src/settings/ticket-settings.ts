// Turns `MOSAIK_*` variables into the tickets (credentials) that a node or a command presents and requires.
// `mosaik/tickets` is loaded only if a variable needs it.
//
// Errors from here end up in logs, so they name the setting, and must never quote a key or a token. For example, if
// MOSAIK_TICKET_CLAIMS is malformed, the error says that the variable must be a JSON object, and omits its value.
import type { Ticket, TicketValidator } from "../discovery/index.ts";
import type { PeerId } from "../identity/index.ts";
import { readKey } from "./key-files.ts";
import { runProgram } from "./run-program.ts";
import { type Given, isOn, type NodeSettings, withSettingNames, wrongSetting } from "./variables.ts";

export type TicketFunction = (self: PeerId) => Promise<Ticket>;

export const HOW_TO_SHOW =
  "set MOSAIK_CERTIFICATE_FILE and MOSAIK_CERTIFICATE_KEY_FILE, or MOSAIK_KUBERNETES_TICKET=1, or MOSAIK_ISSUER_KEY_FILE, or MOSAIK_TICKET_PROGRAM";
export const HOW_TO_REQUIRE = "set MOSAIK_REQUIRE_ROOTS_FILE, MOSAIK_REQUIRE_KEYS_FILE or MOSAIK_REQUIRE_ISSUER";

/** The lifetime of a self-signed token, which is renewed before it expires. */
const OWN_TOKEN_MS = 600_000;

/**
 * The sources of this process's tickets.
 *
 * @throws `bad-option`
 */
export async function ticketSources(settings: NodeSettings): Promise<readonly TicketFunction[]> {
  const [certificate, key, kubernetes, issuerKey, program] = [
    "MOSAIK_CERTIFICATE_FILE",
    "MOSAIK_CERTIFICATE_KEY_FILE",
    "MOSAIK_KUBERNETES_TICKET",
    "MOSAIK_ISSUER_KEY_FILE",
    "MOSAIK_TICKET_PROGRAM",
  ].map((variable) => settings.given(variable));
  const isPod = isOn(kubernetes);
  if ((certificate === undefined) !== (key === undefined))
    throw wrongSetting("a certificate needs both MOSAIK_CERTIFICATE_FILE and MOSAIK_CERTIFICATE_KEY_FILE");
  if (!isPod && (certificate ?? issuerKey ?? program) === undefined) return [];
  const { certificateTicket, issueJwt, jwtTicket, kubernetesTicket, TicketObjection } = await import(
    "../tickets/index.ts"
  );
  const sources: (readonly [Given, (self: PeerId) => Ticket | Promise<Ticket>])[] = [];
  if (certificate !== undefined && key !== undefined) {
    const files = { certificate: certificate.text, key: key.text };
    sources.push([certificate, withSettingNames([certificate, key], () => certificateTicket(files))]);
  }
  if (kubernetes !== undefined && isPod) sources.push([kubernetes, kubernetesTicket()]);
  if (issuerKey !== undefined) {
    const claims = claimsOf(settings, "MOSAIK_TICKET");
    // Reads the key now, so that a bad file fails at startup with `bad-option`. Each renewal reads it again.
    readKey(issuerKey);
    sources.push([
      issuerKey,
      (peer) => issueJwt({ ...claims, key: readKey(issuerKey), peer, expiresInMs: OWN_TOKEN_MS }),
    ]);
  }
  if (program !== undefined) {
    const commandLine = commandLineOf(program);
    const howToDebug = "run it manually with a peer id as its last argument";
    sources.push([program, async (self) => jwtTicket(await runProgram([...commandLine, self], howToDebug))]);
  }
  // A ticket function's error is shown only if it is a `TicketObjection`, because others may contain secrets. These
  // messages contain none.
  return sources.map(([{ name }, source]) => async (self) => {
    try {
      return await source(self);
    } catch (cause) {
      const { message } = cause as Error;
      throw new TicketObjection(message.includes(name) ? message : `${name} did not provide a ticket: ${message}`);
    }
  });
}

/**
 * The validators for the tickets of others. Each one must accept.
 *
 * @param prefix - of the variables: those for the network, or those for a group that the command joins
 * @param defaultClaims - `{}` for a command that only checks a ticket, and admits no peer
 * @throws `bad-option`
 */
export async function ticketValidators(
  settings: NodeSettings,
  prefix: "MOSAIK_REQUIRE" | "MOSAIK_GROUP_REQUIRE" = "MOSAIK_REQUIRE",
  defaultClaims?: Claims["claims"],
): Promise<readonly TicketValidator[]> {
  for (const part of ["ROOTS_FILE", "NAMES", "KEYS_FILE", "ISSUER", "SUBJECT", "AUDIENCE", "CLAIMS"]) {
    const name = `${prefix}_${part}`;
    if (settings.isEmpty(name))
      throw wrongSetting(`${name} is empty, so it would not restrict peers: set it or remove it`);
  }
  const roots = settings.given(`${prefix}_ROOTS_FILE`, "roots");
  const names = settings.given(`${prefix}_NAMES`);
  const keys = settings.given(`${prefix}_KEYS_FILE`, "keys");
  const { issuer, ...wanted } = claimsOf(settings, prefix, true);
  const isNarrowed = Object.values(wanted).some((value) => value !== undefined);
  const hasTokens = keys !== undefined || issuer !== undefined;
  if (names !== undefined && roots === undefined) throw wrongSetting(`${names.name} needs ${prefix}_ROOTS_FILE`);
  if (isNarrowed && !hasTokens)
    throw wrongSetting(`a required subject, audience or claim needs ${prefix}_KEYS_FILE or ${prefix}_ISSUER`);
  if (roots === undefined && !hasTokens) return [];
  const rule = { ...wanted, claims: wanted.claims ?? defaultClaims };
  // `jwtValidator` has the same check, but its error names options.
  if (/^https?:/i.test(issuer ?? "") && rule.subject === undefined && rule.claims === undefined) {
    const fix = `set ${prefix}_SUBJECT or ${prefix}_CLAIMS. If that is intended, set ${prefix}_CLAIMS='{}'`;
    throw wrongSetting(`this process would admit any peer with a token from ${prefix}_ISSUER: ${fix}`);
  }
  const { certificateValidator, jwtValidator } = await import("../tickets/index.ts");
  const validators: TicketValidator[] = [];
  if (roots !== undefined)
    validators.push(withSettingNames([roots], () => certificateValidator({ roots: roots.text, names: listOf(names) })));
  if (keys !== undefined)
    validators.push(withSettingNames([keys], () => jwtValidator({ ...rule, issuer, keys: readKey(keys) })));
  else if (issuer !== undefined)
    validators.push(withSettingNames([{ name: "the required issuer" }], () => jwtValidator({ ...rule, issuer })));
  return validators;
}

/** The tags that this process presents. A rule may require them in addition to a ticket. */
export function tagsOf(settings: NodeSettings): readonly string[] {
  return listOf(settings.given("MOSAIK_TAGS")) ?? [];
}

interface Claims {
  readonly issuer: string | undefined;
  readonly subject: string | undefined;
  readonly audience: readonly string[] | undefined;
  readonly claims: Readonly<Record<string, unknown>> | undefined;
}

/**
 * Reads the claims that a token has or needs.
 *
 * @param hasOptions - `--issuer` and its siblings come before the variables.
 * @throws `bad-option`
 */
export function claimsOf(settings: NodeSettings, prefix: string, hasOptions = false): Claims {
  const [issuer, subject, audience, claims] = ["issuer", "subject", "audience", "claims"].map((name) =>
    settings.given(`${prefix}_${name.toUpperCase()}`, hasOptions ? name : undefined),
  );
  return {
    issuer: issuer?.text,
    subject: subject?.text,
    audience: listOf(audience),
    claims: claims && objectOf(claims),
  };
}

function listOf(given: Given | undefined): readonly string[] | undefined {
  return given?.text.split(/\s*,\s*/).filter(Boolean);
}

function jsonOf({ text }: Given): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function objectOf(given: Given): Readonly<Record<string, unknown>> {
  const value = jsonOf(given);
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  throw wrongSetting(`${given.name} must be a JSON object, such as '{"role": "writer"}'`);
}

/** A program and its arguments. No shell reads them, so a path may have any character. */
export function commandLineOf(given: Given): readonly string[] {
  if (!given.text.startsWith("[")) return [given.text];
  const words = jsonOf(given);
  if (Array.isArray(words) && words.length > 0 && words.every((word) => typeof word === "string")) return words;
  throw wrongSetting(`${given.name} must be the path of a program, or a JSON array such as '["get-token", "--peer"]'`);
}

// Turns `MOSAIK_*` variables into the tickets (credentials) that a node or a command presents and requires.
// `mosaik/tickets` is loaded only if a variable needs it.
//
// Errors from here end up in logs, so they name the setting, and must never quote a key or a token. For example, if an
// operator puts the key itself into MOSAIK_ISSUER_KEY_FILE, the error says that the variable must be the path of a
// readable file, and omits its value.
import { type ExecFileException, execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Ticket, TicketValidator } from "../discovery/index.ts";
import { isPem, type PeerId, parseKeyJson, problemWithKeyText, savedText } from "../identity/index.ts";
import { isOn, isWrongSetting, type NodeSettings, wrongSetting } from "./variables.ts";

export type TicketFunction = (self: PeerId) => Promise<Ticket>;

export const HOW_TO_SHOW =
  "set MOSAIK_CERTIFICATE_FILE and MOSAIK_CERTIFICATE_KEY_FILE, or MOSAIK_KUBERNETES_TICKET=1, or MOSAIK_ISSUER_KEY_FILE, or MOSAIK_TICKET_PROGRAM";
export const HOW_TO_REQUIRE = "set MOSAIK_REQUIRE_ROOTS_FILE, MOSAIK_REQUIRE_KEYS_FILE or MOSAIK_REQUIRE_ISSUER";

/** The lifetime of a self-signed token, which is renewed before it expires. */
const OWN_TOKEN_MS = 600_000;
const PROGRAM = { timeout: 20_000, maxBuffer: 64 * 1_024, killSignal: "SIGKILL" } as const;

/** A setting from an option or an environment variable. */
export interface Given {
  /** The option or the variable, for messages. */
  readonly name: string;
  readonly text: string;
}

/** The sources of this process's tickets. @throws `bad-option` */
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
    sources.push([certificate, blaming([certificate, key], () => certificateTicket(files))]);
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
    const words = wordsOf(program);
    sources.push([program, async (self) => jwtTicket(await printedBy(words, self))]);
  }
  // A ticket function's error is shown only if it is a `TicketObjection`, because others may contain secrets. These messages contain none.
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
 * @throws `bad-option`
 */
export async function ticketValidators(
  settings: NodeSettings,
  prefix: "MOSAIK_REQUIRE" | "MOSAIK_GROUP_REQUIRE" = "MOSAIK_REQUIRE",
): Promise<readonly TicketValidator[]> {
  for (const part of ["ROOTS_FILE", "NAMES", "KEYS_FILE", "ISSUER", "SUBJECT", "AUDIENCE", "CLAIMS"]) {
    const name = `${prefix}_${part}`;
    if (settings.isEmpty(name))
      settings.warnings.add(`${name} is empty, so it does not restrict peers; set it or remove it`);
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
  const { certificateValidator, jwtValidator } = await import("../tickets/index.ts");
  const validators: TicketValidator[] = [];
  if (roots !== undefined)
    validators.push(blaming([roots], () => certificateValidator({ roots: roots.text, names: listOf(names) })));
  if (keys !== undefined)
    validators.push(blaming([keys], () => jwtValidator({ ...wanted, issuer, keys: readKey(keys) })));
  else if (issuer !== undefined)
    validators.push(blaming([{ name: "the required issuer" }], () => jwtValidator({ ...wanted, issuer })));
  return validators;
}

/** Rejects a rule that accepts every token of an issuer, which may serve a whole cluster or the public. @throws `bad-option` */
export function refuseWholeIssuer(settings: NodeSettings, prefix: "MOSAIK_REQUIRE" | "MOSAIK_GROUP_REQUIRE"): void {
  const has = (name: string): boolean => settings.given(`${prefix}_${name}`) !== undefined;
  if (!has("ISSUER") || ["KEYS_FILE", "SUBJECT", "CLAIMS"].some(has)) return;
  const fix = `set ${prefix}_SUBJECT or ${prefix}_CLAIMS. If that is intended, set ${prefix}_CLAIMS='{}'`;
  throw wrongSetting(`this process would admit any peer with a token from ${prefix}_ISSUER: ${fix}`);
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

/** Reads the claims that a token has or needs. @param hasOptions - `--issuer` and its siblings come before the variables. @throws `bad-option` */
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

/**
 * Reads a PEM or JSON key. Only an `oct` JWK is a shared secret. A public key in an unknown format must not be treated as one, because
 * anyone could sign with it.
 *
 * @throws `bad-option`
 */
export function readKey(file: Given): string | Uint8Array {
  const text = savedText(readGiven(file).toString());
  const json = parseKeyJson(text) as { readonly kty?: unknown; readonly k?: unknown } | null | undefined;
  if (json?.kty === "oct" && typeof json.k === "string") return Buffer.from(json.k, "base64url");
  if (isPem(text) || /^[{[]/.test(text)) return text;
  const problem = text === "" ? "is empty" : problemWithKeyText(text);
  const advice =
    problem === undefined ? '; a shared secret is `{"kty":"oct","k":"<base64url>"}`' : `, but it ${problem}`;
  throw wrongSetting(`${file.name} must contain a PEM or JWK key${advice}`);
}

/** @throws `bad-option`, without the path: a key or a token may have been given in its place */
export function readGiven({ name, text: path }: Given): Buffer {
  try {
    // In an option of the CLI, `-` is standard input. In a variable it is a path.
    return readFileSync(path === "-" && name.startsWith("`--") ? 0 : path);
  } catch (error) {
    throw wrongSetting(`${name} must be the path of a readable file (${(error as NodeJS.ErrnoException).code})`);
  }
}

/** Calls `make`. If that throws `bad-option`, adds the names of the settings that caused it to the message. @throws `bad-option` */
export function blaming<T>(settings: readonly Pick<Given, "name">[], make: () => T): T {
  try {
    return make();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "bad-option" || isWrongSetting(error)) throw error;
    throw wrongSetting(`${settings.map(({ name }) => name).join(" or ")}: ${message}`);
  }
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
function wordsOf(given: Given): readonly string[] {
  if (!given.text.startsWith("[")) return [given.text];
  const words = jsonOf(given);
  if (Array.isArray(words) && words.length > 0 && words.every((word) => typeof word === "string")) return words;
  throw wrongSetting(`${given.name} must be the path of a program, or a JSON array such as '["get-token", "--peer"]'`);
}

/** Runs a program with the peer's id as its last argument, and returns its output. That may be a secret, so no error quotes it. */
async function printedBy([file = "", ...args]: readonly string[], self: PeerId): Promise<string> {
  try {
    // Node throws most errors of a failed start, and passes only a few to the callback.
    return await new Promise((resolve, reject) => {
      const child = execFile(file, [...args, self], PROGRAM, (error, stdout) =>
        error === null ? resolve(stdout) : reject(error),
      );
      child.stdin?.end();
    });
  } catch (error) {
    throw new Error(whyFailed(error as ExecFileException));
  }
}

function whyFailed({ code, killed, signal }: ExecFileException): string {
  if (typeof code === "number")
    return `it exited with code ${code}; run it manually with a peer id as its last argument`;
  if (typeof code !== "string")
    return killed ? `it timed out after ${PROGRAM.timeout / 1_000} s` : `it was killed by ${signal}`;
  const advice = process.platform === "win32" ? ', so a batch file needs \'["cmd", "/c", "FILE"]\'' : "";
  return `it could not be started (${code}); note that it is run without a shell${advice}`;
}

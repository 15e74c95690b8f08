// Reads the arguments of `mosaik serve`. Each function throws a `CliFailure` that omits the value, which may be a
// misplaced secret.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { LIMITS } from "../../env/index.ts";
import { checkToken, tokenCheck } from "../../gateway/tokens/index.ts";
import { plainSecret, problemWithSecret, problemWithStandIns } from "../../identity/index.ts";
import {
  type CollectionDefinition,
  defineCell,
  defineList,
  defineLocks,
  defineMap,
  defineOnce,
  definePriorityQueue,
  defineQueue,
  defineSet,
} from "../../index.ts";
import { utf8Text, wrongUsage } from "../../terminal/index.ts";
import { type HostAndPort, isLoopback, parseAddress } from "../../transport/index.ts";
import type { CliValues } from "../cli-command.ts";
import type { ServeOptions } from "../commands/serve.ts";
import { SUSPECT_NAME, SUSPECT_NAME_TEXT } from "../run-member.ts";
import { countOf, durationMs, type Settings } from "../settings.ts";

export interface HttpEndpoint extends HostAndPort {
  readonly tls?: { readonly cert: string; readonly key: string };
}

interface SqlLimits {
  readonly maxSteps: number | undefined;
  readonly timeoutMs: number | undefined;
  readonly transactionTimeoutMs: number;
}

const KINDS = new Map<string, (name: string) => CollectionDefinition<unknown>>([
  ["map", defineMap],
  ["set", defineSet],
  ["list", defineList],
  ["cell", defineCell],
  ["once", defineOnce],
  ["priority-queue", definePriorityQueue],
  ["locks", defineLocks],
  ["queue", defineQueue],
]);

const DATABASE = "database";
const KIND_NAMES = [...KINDS.keys(), DATABASE];

/** A name may contain separators, so they count only before the next `KIND:`, and at either end of an argument. */
const SEPARATOR = new RegExp(`^[\\s,;]+|[\\s,;]+(?=$|(?:${KIND_NAMES.join("|")}):)`);

function splitList(argument: string, index: number): readonly string[] {
  // A shell passes the CR of a continued line as an argument, and drops the options on the following lines.
  if (argument.trim() === "")
    throw wrongUsage(`argument ${index + 1} after GROUP is blank: check for an empty variable, or a script with CRLF`);
  const unquoted = /^\s*["']/.test(argument) ? argument.replace(/["']/g, "") : argument;
  return unquoted.split(SEPARATOR).filter(Boolean);
}

/** @param lists - each has one or more of `KIND:NAME`. A name may contain colons */
export function definitionsOf(
  group: string,
  lists: readonly string[],
  settings: Settings,
): { readonly collections: readonly CollectionDefinition<unknown>[]; readonly databases: readonly string[] } {
  const split = (text: string) => {
    const [, kind = "", name = ""] = /^([^:]+):(.+)$/s.exec(text) ?? [];
    return { define: kind === DATABASE ? DATABASE : KINDS.get(kind), name } as const;
  };
  if (group === "" || split(group).define !== undefined)
    throw wrongUsage("GROUP is missing: name it before the collections, as in `mosaik serve shop map:stock`");
  const named = lists.flatMap(splitList);
  if (named.length === 0)
    throw wrongUsage("KIND:NAME is missing: name a collection, as in `mosaik serve shop map:stock`");
  const names = new Set<string>();
  const databases: string[] = [];
  const collections = named.map(split).flatMap(({ define, name }, index) => {
    if (define === undefined)
      throw wrongUsage(`collection ${index + 1} must be KIND:NAME, and KIND one of ${KIND_NAMES.join(", ")}`);
    if (names.has(name)) throw wrongUsage(`two collections are named \`${name}\`: rename or remove one`);
    if (SUSPECT_NAME.test(name))
      settings.warnings.add(`collection ${index + 1} ${SUSPECT_NAME_TEXT}; write a list as \`map:stock,map:sent\``);
    names.add(name);
    if (define === DATABASE) databases.push(name);
    return define === DATABASE ? [] : [define(name)];
  });
  if (collections.length > 0 && databases.includes(group))
    throw wrongUsage("a database is a separate group, so it cannot have the name of GROUP next to collections");
  return { collections, databases };
}

export function maxBytesOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, amount, unit = ""] = /^(\d+(?:\.\d+)?) ?(?:([KMG])iB?)?$/.exec(text.trim()) ?? [];
  const bytes = Math.floor(Number(amount) * 1_024 ** ["", "K", "M", "G"].indexOf(unit));
  if (Number.isSafeInteger(bytes) && bytes >= 1_024) return bytes;
  throw wrongUsage("`--max-bytes` must be at least 1KiB, in bytes or with a unit, such as `256MiB` or `1GiB`");
}

export function sqlLimitsOf(values: CliValues<ServeOptions>, hasDatabases: boolean): SqlLimits {
  const { "max-steps": steps, "sql-timeout": timeout } = values;
  if (!hasDatabases && (steps ?? timeout) !== undefined)
    throw wrongUsage("`--max-steps` and `--sql-timeout` need a `database:NAME`");
  const timeoutMs = durationMs("sql-timeout", timeout);
  if (timeoutMs === 0) throw wrongUsage("`--sql-timeout` must be above zero, such as `2m`");
  return {
    maxSteps: steps === undefined ? undefined : countOf("max-steps", steps),
    timeoutMs,
    // Most tools migrate in a transaction, so it gets at least the time of one statement.
    transactionTimeoutMs: Math.max(LIMITS.sqlTransactionMs, timeoutMs ?? 0),
  };
}

export function endpointOf(values: CliValues<ServeOptions>): HttpEndpoint {
  const { http = "127.0.0.1:8080", "tls-cert": certPath, "tls-key": keyPath, insecure } = values;
  // A resolver may map `localhost` to any address.
  const address = parseAddress(http.trim().replace(/^localhost:/i, "127.0.0.1:"));
  if (address === undefined) throw wrongUsage("`--http` must be HOST:PORT, such as `127.0.0.1:8080` or `[::]:8080`");
  if (certPath === undefined && keyPath === undefined) {
    if (insecure || isLoopback(address.host)) return address;
    const fix = "pass `--tls-cert` and `--tls-key`, or `--insecure` on a private network or behind a TLS proxy";
    throw wrongUsage(`\`--http\` is not a loopback address, so tokens and data would travel unencrypted: ${fix}`);
  }
  if (certPath === undefined || keyPath === undefined) throw wrongUsage("pass both `--tls-cert` and `--tls-key`");
  if (insecure) throw wrongUsage("`--insecure` has no effect with `--tls-cert`: remove one of them");
  const [cert, key] = [readText("`--tls-cert`", certPath), readText("`--tls-key`", keyPath)];
  const certificate = orUsage(() => new X509Certificate(cert), "`--tls-cert` must name a PEM certificate");
  const privateKey = orUsage(() => createPrivateKey(key), "`--tls-key` must name a PEM key without a passphrase");
  if (certificate.checkPrivateKey(privateKey)) return { ...address, tls: { cert, key } };
  throw wrongUsage("`--tls-key` does not match the first certificate in `--tls-cert`: put the server's own first");
}

/**
 * Reads tokens that are separated by line ends or commas. A line that starts with `#` is a comment, and must never
 * count as a token.
 */
export function tokensOf(settings: Settings, variable: string): readonly string[] {
  const generate = "generate one with `mosaik secret`";
  const given = readTokens(settings, variable);
  if (given === undefined)
    throw wrongUsage(`clients need a token: ${generate}, and set ${variable}_FILE or ${variable}`);
  const { name, tokens } = given;
  if (tokens.length === 0) throw wrongUsage(`${name} has no token: ${generate}`);
  const mistake = problemWithStandIns(tokens);
  if (mistake !== undefined) throw wrongUsage(`the token in ${name} ${mistake}`);
  const secrets = [settings.secret, settings.groupSecret].flat().map((secret) => plainSecret(secret ?? ""));
  for (const token of tokens) {
    const subject = `a token in ${name}`;
    if (token.includes(variable)) throw wrongUsage(`${subject} contains the variable's name: keep only the value`);
    if (token.includes(" ")) throw wrongUsage(`${subject} contains a space: give each token and comment its own line`);
    orUsage(() => checkToken(token), `${subject} must have at least 16 characters, all of them ASCII: ${generate}`);
    if (secrets.includes(token))
      throw wrongUsage(`${subject} is also the members' secret, so a client could join them: ${generate}`);
    const problem = problemWithSecret(token);
    if (problem !== undefined) settings.warnings.add(`${subject} ${problem}`);
  }
  return tokens;
}

/** Returns the tokens without validating them, and the variable that has them. Undefined if neither variable is set. */
export function readTokens(
  settings: Settings,
  variable: string,
): { readonly name: string; readonly tokens: readonly string[] } | undefined {
  const [file, inline] = [settings.given(`${variable}_FILE`), settings.given(variable)];
  const { name, text } = file ?? inline ?? {};
  if (name === undefined || text === undefined) return undefined;
  if (file && inline) settings.warnings.add(`${inline.name} is ignored, because ${name} is set; set only one of them`);
  const tokens = (file ? readText(name, text) : text)
    .split(/[\r\n]/)
    .filter((line) => !line.trim().startsWith("#"))
    .flatMap((line) => line.split(","))
    .map((token) => token.replace(/^[\s"']+|[\s"']+$/g, ""))
    .filter(Boolean);
  return { name, tokens };
}

/** Like `tokensOf`, but undefined if neither variable is set. */
export function optionalTokensOf(settings: Settings, variable: string): readonly string[] | undefined {
  return (settings.given(`${variable}_FILE`) ?? settings.given(variable)) && tokensOf(settings, variable);
}

/** Returns a check for the tokens that may read `/metrics`. None of them gives access to the data. */
export function metricsTokenCheck(settings: Settings, clientTokens: readonly unknown[]): (token: string) => boolean {
  const tokens = optionalTokensOf(settings, "MOSAIK_METRICS_TOKEN");
  if (tokens?.some((token) => clientTokens.includes(token)))
    throw wrongUsage(
      "a token in MOSAIK_METRICS_TOKEN is also a client's token, so monitoring could access the data: generate one with `mosaik secret`",
    );
  return tokens === undefined ? () => false : tokenCheck(tokens);
}

function readText(name: string, path: string): string {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw wrongUsage(`cannot read ${name} (${(error as NodeJS.ErrnoException).code}): set it to the path of a file`);
  }
  return plainSecret(utf8Text(name, bytes));
}

function orUsage<T>(parse: () => T, message: string): T {
  try {
    return parse();
  } catch {
    throw wrongUsage(message);
  }
}

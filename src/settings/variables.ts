import { existsSync, readFileSync } from "node:fs";
import { LIMITS, MosaikError, type OneOrMore, wrongCall } from "../env/index.ts";
import { isGarbled, NOT_UTF8, plainSecret, problemWithSecret, problemWithStandIns } from "../identity/index.ts";
import { misspellingIn } from "./variable-names.ts";

/** Variables of the environment, by name. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** A setting from an option or an environment variable. */
export interface Given {
  /** The option or the variable, for messages. */
  readonly name: string;
  readonly text: string;
}

/** The `details.option` of an error about a variable. The message names the variable. */
const ENVIRONMENT = "environment";

/** @param message - must not include the value, which may be a secret */
export function wrongSetting(message: string): MosaikError<"bad-option"> {
  return wrongCall(ENVIRONMENT, message);
}

export function isWrongSetting(error: unknown): error is MosaikError<"bad-option"> {
  return MosaikError.is(error, "bad-option") && error.details.option === ENVIRONMENT;
}

/**
 * Calls `make`. If that throws `bad-option`, adds the names of the settings that caused it to the message.
 *
 * @throws `bad-option`
 */
export function withSettingNames<T>(settings: readonly Pick<Given, "name">[], make: () => T): T {
  try {
    return make();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "bad-option" || isWrongSetting(error)) throw error;
    throw wrongSetting(`${settings.map(({ name }) => name).join(" or ")}: ${message}`);
  }
}

/** `docker run --env-file` and `set` on Windows keep quotes as part of the value. */
const QUOTED = /^(["'])((?:(?!\1).)*)\1$/s;
/** No valid value of these variables has quotes around it. In a name or tag they are valid, so there they stay. */
const NEVER_QUOTED =
  /^MOSAIK_(BOOTSTRAP|LISTEN|ADVERTISE|RELAY|WORKERS|EXPECT|FORMATION|STORAGE|ZONE|KUBERNETES_TICKET|S3_VIRTUAL_HOST|\w+_CLAIMS)$/;

/**
 * True if the value cannot work with its quotes. A data directory may already exist under such a name, except on
 * Windows.
 */
function hasInvalidQuotes(variable: string, text: string): boolean {
  if (variable === "MOSAIK_DATA_DIR") return process.platform === "win32" && text.startsWith('"');
  return NEVER_QUOTED.test(variable) || (/_(FILE|PROGRAM)$/.test(variable) && !existsSync(text));
}

/**
 * Reads a switch, which is off if it is missing.
 *
 * @throws `bad-option`
 */
export function isOn(given: Given | undefined): boolean {
  if (given === undefined || /^(0|false)$/i.test(given.text)) return false;
  if (/^(1|true)$/i.test(given.text)) return true;
  throw wrongSetting(`${given.name} must be 1 or 0`);
}

/** A node's settings, read lazily from environment variables. An empty variable counts as missing. */
export class NodeSettings {
  /** Warnings about the values read so far: they are valid, but may be unsafe or explain why peers reject this node. */
  readonly warnings = new Set<string>();
  readonly #variables: Variables;
  readonly #options: Readonly<Record<string, unknown>>;
  /** Cached, because a file may be a pipe, which can be read only once. */
  #secret: OneOrMore<string> | undefined;
  #groupSecret: string | undefined;

  /** @param options - command-line options, which take precedence */
  constructor(variables: Variables = process.env, options: Readonly<Record<string, unknown>> = {}) {
    this.#variables = variables;
    this.#options = options;
  }

  /** @throws `bad-option` if a variable is misspelled */
  checkNames(): void {
    const mistake = misspellingIn(this.#variables);
    if (mistake !== undefined) throw wrongSetting(mistake);
  }

  /** Addresses of nodes, as `Network.create` takes them. */
  get bootstrap(): string | undefined {
    return this.given("MOSAIK_BOOTSTRAP", "at")?.text;
  }

  get listen(): string | undefined {
    return this.given("MOSAIK_LISTEN", "listen")?.text;
  }

  /** MOSAIK_ADVERTISE belongs to MOSAIK_LISTEN, so a node that listens elsewhere must not claim that address. */
  advertiseFor(listen: string | undefined): string | undefined {
    const given = this.given("MOSAIK_ADVERTISE", "advertise");
    if (given?.name !== "MOSAIK_ADVERTISE") return given?.text;
    if ((this.given("MOSAIK_LISTEN")?.text ?? listen) === listen) return given.text;
    this.warnings.add(
      "MOSAIK_ADVERTISE is ignored, because this node does not listen on MOSAIK_LISTEN; pass the address to advertise as an option",
    );
    return undefined;
  }

  /** Undefined if the variable is missing, because a beacon and other nodes have different defaults. */
  get relay(): boolean | undefined {
    const given = this.given("MOSAIK_RELAY");
    return given && isOn(given);
  }

  parseWorkers(): number | undefined {
    const text = this.given("MOSAIK_WORKERS")?.text;
    if (text === undefined || /^\d+$/.test(text)) return text === undefined ? undefined : Number(text);
    throw wrongSetting("MOSAIK_WORKERS must be the number of worker processes on this host, such as 3");
  }

  /** The name of a StatefulSet's pod ends with its ordinal. */
  parseFormation(): "allowed" | "never" | number | undefined {
    const text = this.given("MOSAIK_FORMATION")?.text;
    if (text === undefined || text === "allowed" || text === "never") return text;
    const ordinal = /^(?:[a-z\d][a-z\d.-]*-)?(\d{1,9})$/.exec(text)?.[1];
    if (ordinal !== undefined) return Number(ordinal);
    throw wrongSetting(
      "MOSAIK_FORMATION must be `allowed`, `never`, or the ordinal or name of a StatefulSet's pod, such as web-3",
    );
  }

  /** @throws `bad-option` */
  parseAcceptHistory(): readonly number[] | undefined {
    const text = this.given("MOSAIK_ACCEPT_HISTORY")?.text;
    if (text === undefined || /^\d{1,9}(\s*,\s*\d{1,9})*$/.test(text)) return text?.split(",").map(Number);
    throw wrongSetting(
      "MOSAIK_ACCEPT_HISTORY must be the number from the problem `history-changed`, or several with commas",
    );
  }

  get zone(): string | undefined {
    const zone = this.given("MOSAIK_ZONE")?.text;
    // Kubernetes passes an empty value for a label that the pod lacks.
    if (zone === undefined && this.isEmpty("MOSAIK_ZONE"))
      this.warnings.add("MOSAIK_ZONE is empty, so the groups in which this node may vote ignore zones");
    return zone;
  }

  get optionalDataDir(): string | undefined {
    const path = this.given("MOSAIK_DATA_DIR", "data-dir")?.text;
    if (path === undefined && this.isEmpty("MOSAIK_DATA_DIR") && this.given("MOSAIK_STORAGE") === undefined)
      this.warnings.add("MOSAIK_DATA_DIR is empty, so this node keeps its data in memory");
    return path;
  }

  /** @throws `bad-option` */
  parseStorage(): "memory" | undefined {
    const given = this.given("MOSAIK_STORAGE");
    if (given === undefined) return undefined;
    if (given.text !== "memory")
      throw wrongSetting(
        `${given.name} must be \`memory\`: to keep the data on disk, remove it and set MOSAIK_DATA_DIR`,
      );
    const dataDir = this.given("MOSAIK_DATA_DIR", "data-dir");
    if (dataDir === undefined) return given.text;
    // An option takes precedence over a variable.
    if (dataDir.name !== "MOSAIK_DATA_DIR") return undefined;
    throw wrongSetting(`${given.name} is \`memory\`, but ${dataDir.name} is set: remove one of them`);
  }

  /**
   * The network's secret, or several during a rotation. It is never read from an argument, which other users on the
   * host could see.
   */
  get secret(): OneOrMore<string> | undefined {
    this.#secret ??= this.#readSecretList("MOSAIK_SECRET", LIMITS.secretProofsMax) ?? this.#readSecret("MOSAIK_SECRET");
    for (const name of ["MOSAIK_SECRETS_FILE", "MOSAIK_SECRET_FILE", "MOSAIK_SECRET"]) {
      if (this.#secret === undefined && this.isEmpty(name))
        this.warnings.add(`${name} is empty, so this node has no secret`);
    }
    return this.#secret;
  }

  /** The group secret, if any. */
  get groupSecret(): string | undefined {
    this.#groupSecret ??= this.#readSecret("MOSAIK_GROUP_SECRET");
    return this.#groupSecret;
  }

  /** Reads the secrets for a command that opens several groups. */
  readGroupSecrets(): OneOrMore<string> | undefined {
    return this.#readSecretList("MOSAIK_GROUP_SECRET") ?? this.groupSecret;
  }

  /** A command-line option, or else a variable, with the name under which it was given. Undefined if both are empty. */
  given(variable: string, option = ""): Given | undefined {
    const value = this.#options[option] ?? this.#variables[variable];
    if (typeof value !== "string" || value.trim() === "") return undefined;
    if (this.#options[option] !== undefined) return { name: `\`--${option}\``, text: value.trim() };
    const text = this.#checkQuotes(variable, value.trim());
    return text === "" ? undefined : { name: variable, text };
  }

  #checkQuotes(variable: string, text: string): string {
    // A token is a secret, which has its own rules.
    if (!/^(["']).*\1$/s.test(text) || /^MOSAIK_(HTTP|SQL|SQL_READ|METRICS)_TOKEN$/.test(variable)) return text;
    const inner = hasInvalidQuotes(variable, text) ? QUOTED.exec(text)?.[2]?.trim() : undefined;
    // Empty claims and paths stay an error, because a missing rule or secret would admit more peers.
    const isStripped = inner !== undefined && (inner !== "" || !/_(CLAIMS|FILE|PROGRAM|DIR)$/.test(variable));
    const effect = isStripped ? "are ignored" : "count as part of it";
    this.warnings.add(
      `${variable} has quotes around its value, which ${effect}; remove them from the environment file`,
    );
    return isStripped ? inner : text;
  }

  /** True if the variable is set, but to nothing. */
  isEmpty(variable: string): boolean {
    return this.#variables[variable]?.trim() === "";
  }

  #readFile(name: string, path: string): string {
    return readSecretFile(name, existsSync(path) ? path : this.#checkQuotes(name, path.trim()));
  }

  /** Reads one secret from each line. A comment must never count as a secret, because it would be easy to guess. */
  #readSecretList(variable: string, countMax = Number.POSITIVE_INFINITY): readonly string[] | undefined {
    const name = `${variable}S_FILE`;
    const path = this.#variables[name];
    if (!path) return undefined;
    const secrets = this.#readFile(name, path)
      .split(/\r\n|[\r\n]/)
      .flatMap((line, at) =>
        /^\s*(#|$)/.test(line) ? [] : [this.#parseSecretLine(line, `line ${at + 1} of ${name}`)],
      );
    if (secrets.length === 0) throw wrongSetting(`${name} has no secret: add the output of \`mosaik secret\` to it`);
    if (secrets.length > countMax)
      throw wrongSetting(`${name} must have at most ${countMax} secrets, got ${secrets.length}: remove the old ones`);
    for (const other of [`${variable}_FILE`, variable]) {
      if (this.#variables[other])
        this.warnings.add(`${other} is ignored, because ${name} is set; set only one of them`);
    }
    return secrets;
  }

  /** Returns the secret on a line. A weak one is only a warning, because it must be listed in order to be replaced. */
  #parseSecretLine(line: string, place: string): string {
    if (isGarbled(line)) throw wrongSetting(`${place} ${NOT_UTF8}`);
    const secret = plainSecret(line);
    const { length } = [...secret];
    if (length < LIMITS.secretCharactersMin) {
      const fix = "generate a secret with `mosaik secret`, or start a comment with `#`";
      throw wrongSetting(`${place} must have at least ${LIMITS.secretCharactersMin} characters, got ${length}: ${fix}`);
    }
    const problem = problemWithSecret(secret);
    if (problem !== undefined) this.warnings.add(`the secret on ${place} ${problem}`);
    if (/\s#|SECRETS?=|\S{16}[,\s]+\S{16}/.test(secret))
      this.warnings.add(`all of ${place} counts as one secret; if peers reject it, keep only one value on each line`);
    return secret;
  }

  /** Returns the text unchanged. `Secret` also accepts it without a BOM, quotes and white space. */
  #readSecret(variable: string): string | undefined {
    const path = this.#variables[`${variable}_FILE`];
    const name = path ? `${variable}_FILE` : variable;
    const inline = this.#variables[variable] || undefined;
    const text = path ? this.#readFile(name, path) : inline;
    if (text === undefined) return undefined;
    if (isGarbled(text)) throw wrongSetting(`${name} ${NOT_UTF8}`);
    if (inline !== undefined && plainSecret(inline) !== plainSecret(text))
      this.warnings.add(`${variable} is ignored, because ${name} names a different secret; set only one of them`);
    const rotation = variable === "MOSAIK_SECRET" ? "rotate it with MOSAIK_SECRETS_FILE" : "replace it on all members";
    const mistake = problemWithStandIns([plainSecret(text)], rotation);
    if (mistake !== undefined) throw wrongSetting(`the secret in ${name} ${mistake}`);
    const problem = problemWithSecret(text);
    if (problem !== undefined) this.warnings.add(`the secret in ${name} ${problem}`);
    const lines = text.split("\n").filter((line) => line.trim() !== "").length;
    if (lines > 1) {
      const fix = "if peers reject it, remove comments and all other lines but the secret";
      const list = variable === "MOSAIK_SECRET" ? ". For one secret on each line, use MOSAIK_SECRETS_FILE" : "";
      this.warnings.add(`${name} has ${lines} lines, which together count as one secret; ${fix}${list}`);
    } else if (text.includes(`${variable}=`)) {
      this.warnings.add(`${name} contains \`${variable}=\`, which counts as part of the secret; keep only the value`);
    }
    return text;
  }
}

function readSecretFile(name: string, path: string): string {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    // The error's own message has the path, and the secret may have been given in its place.
    throw wrongSetting(`cannot read ${name} (${(error as NodeJS.ErrnoException).code}): set it to the path of a file`);
  }
  if (text.trim() === "")
    throw wrongSetting(`${name} names an empty file: write the output of \`mosaik secret\` to it`);
  return text;
}

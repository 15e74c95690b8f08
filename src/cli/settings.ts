import { NodeSettings, type Variables } from "../settings/index.ts";
import { shellOptions, wrongUsage } from "../terminal/index.ts";
import type { CliOptions } from "./cli-command.ts";

/** The options of every command that looks for peers. */
export const NETWORK_OPTIONS = {
  network: { type: "string", value: "NAME", help: "network name (default: MOSAIK_NETWORK)" },
  at: { type: "string", value: "HOST:PORT", help: "a node, mdns or dht (default: MOSAIK_BOOTSTRAP)" },
  timeout: { type: "string", value: "5s", help: "how long to wait for a response" },
} as const satisfies CliOptions;

/** The options of every command that runs as a node. */
export const LISTEN_OPTIONS = {
  listen: { type: "string", value: "HOST:PORT", help: "default: MOSAIK_LISTEN, or a free port" },
  advertise: { type: "string", value: "HOST:PORT", help: "public address (default: MOSAIK_ADVERTISE)" },
} as const satisfies CliOptions;

/** The options of every command that operates a node on this host. */
export const OPERATOR_OPTIONS = {
  timeout: { ...NETWORK_OPTIONS.timeout, value: "60s" },
  "data-dir": { type: "string", value: "DIR", help: "the node's `dataDir` (default: MOSAIK_DATA_DIR)" },
} as const satisfies CliOptions;

export const JSON_OPTION = { type: "boolean", help: "print JSON, including for errors" } as const;

const TIMEOUT_MS = 5_000;

/** A command's settings, read lazily from its options and from the same environment variables that the service uses. */
export class Settings extends NodeSettings {
  readonly timeoutMs: number;
  /** False if `timeoutMs` is the default. */
  readonly hasTimeout: boolean;
  readonly #given: Readonly<Record<string, unknown>>;
  readonly #variables: Variables;

  /** @throws `CliFailure` for a wrong `--timeout` */
  constructor(given: Readonly<Record<string, unknown>>, variables: Variables) {
    super(variables, given);
    this.#given = given;
    this.#variables = variables;
    this.timeoutMs = durationMs("timeout", given["timeout"]) ?? TIMEOUT_MS;
    this.hasTimeout = given["timeout"] !== undefined;
  }

  /** @throws `CliFailure` if no network is named */
  requireNetwork(): string {
    const name = this.given("MOSAIK_NETWORK", "network")?.text;
    if (name === undefined) throw wrongUsage("no network specified: pass `--network NAME`, or set MOSAIK_NETWORK");
    return name;
  }

  /** The same settings, but with `name` as the network if none is named. */
  withDefaultNetwork(name: string): Settings {
    const isNamed = this.given("MOSAIK_NETWORK", "network") !== undefined;
    return isNamed ? this : new Settings({ ...this.#given, network: name }, this.#variables);
  }

  /**
   * `--network` and `--at` as they were given, for a command that people copy. Variables are set in their shell, too.
   */
  get networkOptions(): string {
    const [network, at] = ["network", "at"].map((name) => this.#given[name] as string | undefined);
    return shellOptions({ network, at });
  }

  /**
   * `--expect`, or else MOSAIK_EXPECT.
   *
   * @throws `CliFailure`
   */
  expect(max?: number): number | undefined {
    const given = this.#given["expect"] as string | undefined;
    if (given !== undefined) return countOf("expect", given.trim(), max);
    const text = this.given("MOSAIK_EXPECT")?.text;
    if (text === undefined || /^0*[1-9]\d{0,8}$/.test(text)) return text === undefined ? undefined : Number(text);
    throw wrongUsage("MOSAIK_EXPECT must be the number of members needed to form the group, such as 3");
  }

  /** All environment variables, for the settings of a bucket. */
  get variables(): Variables {
    return this.#variables;
  }

  /** True if the user asked for the library's log. */
  get hasLog(): boolean {
    return Boolean(this.#variables["MOSAIK_LOG"]);
  }

  /** @throws `CliFailure` if no node is named */
  requireBootstrap(): string {
    const { bootstrap } = this;
    if (bootstrap === undefined)
      throw wrongUsage("no node address specified: pass `--at HOST:PORT`, or set MOSAIK_BOOTSTRAP");
    return bootstrap;
  }

  /**
   * Whether a command that could also use the network goes through a data directory. Options take precedence over
   * variables.
   */
  get prefersDataDir(): boolean {
    return (
      this.#given["data-dir"] !== undefined || (this.#given["at"] === undefined && this.optionalDataDir !== undefined)
    );
  }

  /**
   * The data directory of the node to operate.
   *
   * @throws `CliFailure` if none is named
   */
  requireDataDir(): string {
    const path = this.given("MOSAIK_DATA_DIR", "data-dir")?.text;
    if (path !== undefined) return path;
    const need =
      "no data directory specified: pass `--data-dir DIR`, or set MOSAIK_DATA_DIR to the `dataDir` of the service";
    throw wrongUsage(`${need}. This command only works on nodes with a data directory`);
  }
}

const UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};

/**
 * Reads a time such as `500ms`, `1.5h` or `1h30m`, in whole milliseconds.
 *
 * @throws `CliFailure` for anything else, including a number without a unit, which would be ambiguous
 */
export function durationMs(option: string, text: unknown): number | undefined {
  if (text === undefined) return undefined;
  const parts = [...String(text).matchAll(/(\d{1,15}(?:\.\d+)?|\.\d+)(ms|s|m|h|d|w)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== text)
    throw wrongUsage(`\`--${option}\` must be a duration with a unit, such as \`500ms\`, \`5s\` or \`2m\``);
  const ms = parts.reduce((sum, [, amount, unit = ""]) => sum + Number(amount) * (UNITS_MS[unit] ?? 0), 0);
  return ms > 0 ? Math.max(1, Math.round(ms)) : 0;
}

/**
 * Reads a whole number.
 *
 * @throws `CliFailure`
 */
export function countOf(option: string, text: string, max = Number.MAX_SAFE_INTEGER): number {
  const count = /^\d{1,16}$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= max) return count;
  const range = max === Number.MAX_SAFE_INTEGER ? "a whole number, at least 1" : `a number from 1 to ${max}`;
  throw wrongUsage(`\`--${option}\` must be ${range}`);
}

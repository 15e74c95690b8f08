import {
  type AdmissionRule,
  adviceOnAddress,
  asList,
  type BootstrapFunction,
  checkAdmissionRule,
  checkAttributes,
  checkBootstrap,
  checkTags,
  checkTicketSources,
  isNodeName,
  splitAddresses,
  type TicketSource,
} from "../discovery/index.ts";
import {
  badOption,
  checkFields,
  guardedLogger,
  kindOf,
  LIMITS,
  type Logger,
  mosaikError,
  type OneOrMore,
  type Options,
  silentLogger,
} from "../env/index.ts";
import { ID_BYTES, type Secret, secretsOf } from "../identity/index.ts";
import { parseAddress } from "../transport/index.ts";

/** The options of `Network.create`. Each may be `undefined`, so `process.env.NAME` can be given as it is. */
export type NetworkOptions = Options<{
  /**
   * The secret of the network: at least 16 characters, the same on all nodes. It keeps strangers out. Both ends of a
   * link prove it, and neither sends it. `mosaik secret` prints a good one: whoever this node dials can try to guess a
   * weak one offline. Of an array, the node prefers the first and accepts all, so that a secret can be changed one node
   * at a time.
   */
  secret: OneOrMore<string>;
  /**
   * The address where this node listens, as `host:port`. Port 0 takes a free port. Default: a free port, on all
   * interfaces with a `secret` or with a `require` that has `ticket`, and else on loopback.
   */
  listen: string;
  /** Allows a `listen` beyond loopback with neither `secret` nor `require.ticket`. Without this option that is refused (`insecure-listen`). */
  insecure: boolean;
  /**
   * The address that other nodes dial, as `host:port`, if it is not `listen`. For NAT, port forwarding and the
   * published port of a container.
   */
  advertise: OneOrMore<string>;
  /**
   * Addresses of other nodes, as `host:port`, `<peer-id>@host:port`, or `srv:` and the full name of an SRV record. One that answers is enough: the node learns of
   * all others there. A string may hold several, separated by commas, spaces or line ends. A function may ask your
   * cloud or a registry; the node calls it whenever it looks up names.
   */
  bootstrap: OneOrMore<string | (() => OneOrMore<string> | Promise<OneOrMore<string>>)>;
  /**
   * The folder of this node alone, made if it is missing. It holds the node's identity and its groups. Without it the
   * node is a new peer in each run, and its groups are in memory.
   */
  dataDir: string;
  /**
   * The private key of this node: 32 random bytes that are the same in each run. For durable groups in a store of your
   * own (`storage` of `join`). With a `dataDir` the node keeps a key there, so give only one of both. Only one process
   * at a time may use an identity.
   */
  identity: Uint8Array;
  /**
   * The node's name for people: in `status`, logs and errors, also those of other nodes. Default: the host's name,
   * which in Kubernetes is the pod's.
   */
  nodeName: string;
  /** Short words that other nodes can ask for, such as `eu` or `gpu`. In a string, commas separate several. */
  tags: OneOrMore<string>;
  /** Facts for other nodes, such as the URL of your service. At most 4 KiB. */
  attributes: Readonly<Record<string, string>>;
  /**
   * Tickets that this node shows to others, whose validators judge them. At most 16, of 8 KiB each; all that a node
   * tells of itself has at most 16 KiB. A function gets this node's id. It is called at the start, and again after two
   * thirds of the time until its ticket `expires`.
   */
  tickets: OneOrMore<TicketSource>;
  /**
   * Who may be in the network. Other peers learn only that they are refused. Give all nodes the same rule. It has no
   * `maxRttMs`. Default: whoever has the `secret`.
   */
  require: AdmissionRule;
  /**
   * The logger, such as `console` or pino. Default: warnings and errors to stderr, and more with `MOSAIK_LOG=debug`.
   * `false` is silence.
   */
  logger: Logger | false;
  /**
   * Whether `mosaik status` and `mosaik get` may ask this node. Whoever has the `secret` of the network may; without a
   * secret, only this machine. They see names, addresses, sizes and problems, and collections as a peer does. Default:
   * true.
   */
  inspection: boolean;
}>;

/** The options that `network.update` changes. One that is missing or `undefined` stays as it is. */
export type NetworkUpdate = Pick<NetworkOptions, "secret" | "require" | "tickets" | "advertise" | "bootstrap">;

/** The checked options with their defaults. */
export interface CheckedOptions {
  readonly secrets: readonly Secret[];
  readonly require: AdmissionRule;
  readonly listen: string;
  readonly insecure: boolean;
  readonly advertise: readonly string[] | undefined;
  readonly bootstrap: readonly (string | BootstrapFunction)[];
  readonly dataDir: string | undefined;
  readonly identity: Uint8Array | undefined;
  /** Undefined if the host's name is used. */
  readonly nodeName: string | undefined;
  readonly tags: readonly string[];
  readonly attributes: Readonly<Record<string, string>>;
  readonly tickets: readonly TicketSource[];
  readonly logger: Logger;
  readonly inspection: boolean;
}

/** Options of other calls and of other products, each with a text that says what to use here. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  name: "the name comes first: `Network.create(name, options)`",
  ...at("expect machine leadership timeoutMs maxVoters storage tuning", "`network.groups.join(name, options)` has it"),
  ...at("lagging criteria maxQueued", "`network.streams.produce` and `consume` have it"),
  ...at("host hostname port address bind", "`listen` has host and port, as in `0.0.0.0:7000`"),
  ...at("peers nodes seeds servers join", "`bootstrap` has the addresses of other nodes"),
};
const KNOWN = [
  "secret",
  "listen",
  "insecure",
  "advertise",
  "bootstrap",
  "dataDir",
  "identity",
  "nodeName",
  "tags",
  "attributes",
  "tickets",
  "require",
  "logger",
  "inspection",
];

/**
 * Checks the options before the node uses any resource.
 *
 * @throws `bad-option` with the option's name, `insecure-listen`
 */
export function checkNetworkOptions(name: string, options: NetworkOptions, defaultLogger: Logger): CheckedOptions {
  if (typeof name !== "string") {
    throw badOption("name", `must be a string, and is ${kindOf(name)}: write \`Network.create("shop", options)\``);
  }
  if (name === "" || Buffer.byteLength(name) > LIMITS.nameBytesMax) {
    throw badOption("name", `must have 1 to ${LIMITS.nameBytesMax} bytes, and has ${Buffer.byteLength(name)}`);
  }
  // An unknown option is refused. If it were ignored, a typing error would show only in production.
  checkFields(options, "options", KNOWN, ELSEWHERE);
  const secrets = secretsOf(options.secret);
  const require = checkAdmissionRule("require", options.require);
  const listen = asTyped(options.listen) ?? (keepsStrangersOut({ secrets, require }) ? "[::]:0" : "127.0.0.1:0");
  checkListen({ secrets, require, listen }, options.insecure);
  const advertise = checkAdvertise(options.advertise);
  const dataDir = checkDataDir(options.dataDir);
  return {
    secrets,
    listen,
    require,
    insecure: options.insecure === true,
    advertise,
    bootstrap: checkBootstrapItems(options.bootstrap),
    dataDir,
    identity: checkIdentity(options.identity, dataDir),
    nodeName: checkNodeName(options.nodeName),
    tags: checkTags(splitTags(options.tags)),
    attributes: checkAttributes(options.attributes ?? {}) as Readonly<Record<string, string>>,
    tickets: checkTicketSources(options.tickets),
    logger: checkLogger(options.logger, defaultLogger),
    inspection: checkInspection(options.inspection),
  };
}

/** The part of the checked options that an update names. */
export type CheckedUpdate = Options<
  Pick<CheckedOptions, "secrets" | "require" | "tickets" | "advertise" | "bootstrap">
>;

/** Checks the argument of `network.update` by itself. @throws `bad-option` */
export function checkNetworkUpdate(change: NetworkUpdate): CheckedUpdate {
  const changeable = ["secret", "require", "tickets", "advertise", "bootstrap"];
  const fixed = KNOWN.filter((name) => !changeable.includes(name)).join(" ");
  checkFields(change, "change", changeable, {
    ...at(fixed, "it changes only with a restart"),
    ...at("tags attributes", "`network.discovery.advertise` changes it"),
  });
  const { secret, require, tickets, advertise, bootstrap } = change;
  return {
    secrets: secret === undefined ? undefined : secretsOf(secret),
    require: require === undefined ? undefined : checkAdmissionRule("require", require),
    tickets: tickets === undefined ? undefined : checkTicketSources(tickets),
    advertise: checkAdvertise(advertise),
    bootstrap: bootstrap === undefined ? undefined : checkBootstrapItems(bootstrap),
  };
}

/** @throws `bad-option`; `insecure-listen` if anybody could come in from another machine */
export function checkListen(options: Pick<CheckedOptions, "secrets" | "require" | "listen">, insecure: unknown): void {
  const { listen } = options;
  const { host } = checkAddress("listen", listen);
  if (keepsStrangersOut(options) || insecure === true || isLoopback(host)) return;
  const given = insecure === undefined ? "" : `, which is ${kindOf(insecure)} here`;
  const message = `\`${listen}\` is reachable from outside; give a \`secret\`, or \`insecure: true\`${given}`;
  throw mosaikError("insecure-listen", message, { details: { address: listen } });
}

/** Each node chooses its own tags, and a `where` may be a list of those to keep out. So only tickets count. */
function keepsStrangersOut({ secrets, require }: Pick<CheckedOptions, "secrets" | "require">): boolean {
  return secrets.length > 0 || asList(require.ticket).length > 0;
}

/** An empty string comes from an empty environment variable, and counts as a missing option. An empty array counts as given. */
function checkAdvertise(given: NetworkOptions["advertise"]): readonly string[] | undefined {
  const typed = splitAddresses(given ?? "", "advertise");
  for (const address of typed) checkAddress("advertise", address);
  const advertise = [...new Set(typed.map((address) => address.toLowerCase()))];
  return advertise.length > 0 || Array.isArray(given) ? advertise : undefined;
}

function checkBootstrapItems(given: NetworkOptions["bootstrap"]): CheckedOptions["bootstrap"] {
  return checkBootstrap(given).map((item) => (typeof item === "function" ? item : item.text));
}

/** Warns of options that are valid but seldom intended. */
export function warnOfOptions(
  { listen }: NetworkOptions,
  { secrets, require, bootstrap, dataDir, logger }: CheckedOptions,
): void {
  const elsewhere = bootstrap.filter((text) => {
    if (typeof text === "function") return true;
    const address = parseAddress(text.slice(text.indexOf("@") + 1));
    return address === undefined || !isLoopback(address.host);
  });
  if (!keepsStrangersOut({ secrets, require }) && listen === undefined && elsewhere.length > 0) {
    const reason =
      "without a `secret` and a `listen` this node listens on loopback alone: other machines cannot reach it";
    logger.warn({ bootstrap: elsewhere }, reason);
  }
  if (dataDir !== undefined && /^(~\/|file:)/.test(dataDir)) {
    logger.warn({ dataDir }, "`dataDir` is a path as it stands: neither `~` nor `file:` means anything in it");
  }
}

function at(names: string, place: string): Readonly<Record<string, string>> {
  return Object.fromEntries(names.split(" ").map((name) => [name, place]));
}

const LEVELS = ["debug", "info", "warn", "error"] as const;

/** A logger needs only one level. Lines of missing levels are dropped. */
function checkLogger(logger: unknown, defaultLogger: Logger): Logger {
  if (logger === undefined || logger === null) return defaultLogger;
  if (logger === false) return silentLogger;
  const isLogger =
    (typeof logger === "object" || typeof logger === "function") &&
    logger !== null &&
    LEVELS.some((level) => typeof Reflect.get(logger, level) === "function");
  if (isLogger) return guardedLogger(logger as Logger, defaultLogger);
  const functions = LEVELS.map((level) => `\`${level}\``).join(", ");
  throw badOption(
    "logger",
    `needs the functions ${functions}, as \`console\` and pino have them; \`false\` is silence`,
  );
}

function checkInspection(given: unknown): boolean {
  if (given === undefined || typeof given === "boolean") return given ?? true;
  throw badOption("inspection", `must be true or false, and is ${kindOf(given)}`);
}

/** Removes white space that comes from a file or manifest, and converts to lower case, since host names ignore case. */
function asTyped<T>(address: T): T | string {
  return typeof address === "string" ? address.trim().toLowerCase() : address;
}

function checkAddress(option: string, address: unknown): { readonly host: string } {
  if (typeof address !== "string") {
    const example = typeof address === "number" ? `, as in \`0.0.0.0:${address}\`` : "";
    throw badOption(option, `must be \`host:port\`${example}, and is ${kindOf(address)}`);
  }
  const parsed = parseAddress(address);
  if (parsed === undefined) throw badOption(option, `must be \`host:port\`${adviceOnAddress(address)}`);
  return parsed;
}

/** Refuses an empty path. A service with an empty variable would otherwise keep its data in memory without notice. */
function checkDataDir(path: unknown): string | undefined {
  if (path === undefined) return undefined;
  if (path instanceof URL) throw badOption("dataDir", "must be the path of a folder: write `fileURLToPath(url)`");
  if (typeof path !== "string") throw badOption("dataDir", `must be the path of a folder, and is ${kindOf(path)}`);
  if (path.trim() === "") {
    throw badOption("dataDir", "must be the path of a folder, and is empty; leave it out to keep nothing on disk");
  }
  if (path.includes("\0")) throw badOption("dataDir", "must be the path of a folder, and has a zero byte");
  return path;
}

/** The value is a secret, so no message shows it. */
function checkIdentity(identity: unknown, dataDir: string | undefined): Uint8Array | undefined {
  if (identity === undefined) return undefined;
  if (!(identity instanceof Uint8Array)) {
    const decode = typeof identity === "string" ? ': write `Buffer.from(text, "hex")` for 64 hex digits' : "";
    throw badOption("identity", `must be a Uint8Array of ${ID_BYTES} bytes, and is ${kindOf(identity)}${decode}`);
  }
  if (identity.length !== ID_BYTES)
    throw badOption("identity", `must have ${ID_BYTES} bytes, and has ${identity.length}`);
  if (dataDir !== undefined)
    throw badOption("identity", "and `dataDir` exclude each other, since the folder keeps an identity: leave one out");
  return Uint8Array.from(identity);
}

/** An empty name counts as missing, since it may come from an empty environment variable. */
function checkNodeName(given: unknown): string | undefined {
  if (given === undefined) return undefined;
  if (typeof given !== "string") throw badOption("nodeName", `must be a string, and is ${kindOf(given)}`);
  const name = given.trim();
  if (name === "" || isNodeName(name)) return name === "" ? undefined : name;
  throw badOption("nodeName", `must be one line of at most ${LIMITS.nodeNameBytesMax} bytes`);
}

/** Splits a string at its commas. Empty parts are dropped, so an empty environment variable gives no tags. */
function splitTags(value: OneOrMore<string> | undefined): unknown {
  const texts: readonly unknown[] =
    typeof value === "string" ? value.split(",") : Array.isArray(value) ? value : value === undefined ? [] : [value];
  return texts.map((text) => (typeof text === "string" ? text.trim() : text)).filter((text) => text !== "");
}

function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

import { posix } from "node:path";
import { badOption, checkFields, checkInteger, kindOf, type Options } from "../../env/index.ts";

/** The options of `buildImage`. */
export type ImageOptions = {
  /**
   * The folder of the service, with its `node_modules`. It becomes `/app`, the working directory in the guest.
   *
   * A package that is linked from outside `app` is copied, but not its dependencies in folders above it, and any other
   * link that leaves `app` is rejected. Files are packed as they are, so a tool that writes absolute paths, as pnpm
   * does in `node_modules/.bin`, ties the measurements to that path.
   */
  readonly app: string;
  /**
   * The file that Node.js runs, relative to `app`. It runs as root, and the guest powers off when it exits. QEMU then
   * exits with 0, whatever status the console shows for the service.
   */
  readonly entry: string;
  /** A Linux kernel for x86-64, version 6.9 or newer. */
  readonly kernel: string;
  /** The kernel's folder in `lib/modules`. The image gets only the modules for quotes, the network and `hostEnv`. */
  readonly modules: string;
  /** An `OVMF.fd` that supports TDX. */
  readonly firmware: string;
  /** A statically linked BusyBox. */
  readonly busybox: string;
  /**
   * The folder to write to. If it is inside `app`, it is left out of the image. It receives `firmware`, `kernel`,
   * `initrd`, `measurements.json` and `launch.sh`. `launch.sh --no-tdx` boots the same image in software emulation.
   */
  readonly out: string;
} & Options<{
  /**
   * The Node.js executable, which is packed with its shared libraries. Default: the running one. Use an official build,
   * because Debian's loads parts of itself from `/usr/share/nodejs`.
   */
  node: string;
  /** Arguments for the service. */
  args: readonly string[];
  /** Environment variables that are part of the image, and therefore measured. */
  env: Readonly<Record<string, string>>;
  /**
   * Upper-case names of variables that `launch.sh` passes from the host. Their values are not measured, so treat them
   * as untrusted input. Names that would let the host run code or change admission are rejected, such as `NODE_*`,
   * `LD_*`, `OPENSSL_*`, `PATH` and `MOSAIK_REQUIRE`.
   */
  hostEnv: readonly string[];
  /** Additional files or folders. Each key is an absolute path in the guest, and its value is a local path. */
  files: Readonly<Record<string, string>>;
  /**
   * The guest's memory. RTMR1 can depend on it. Default: 4,096. The image's files may take up to 768 MiB, and must fit
   * three times into this less 256.
   */
  memoryMiB: number;
  /** Default: 2. */
  cpus: number;
}>;

export type ImageSettings = { readonly [Name in keyof ImageOptions]-?: Exclude<ImageOptions[Name], undefined> };

const PATHS = ["app", "entry", "kernel", "modules", "firmware", "busybox", "out", "node"] as const;
const FIELDS = [...PATHS, "args", "env", "hostEnv", "files", "memoryMiB", "cpus"] as const;

/** Linux starts no program that has an argument or a variable of 128 KiB. */
const TEXT_BYTES_MAX = 120 * 1_024;

const SECRET_NAME = /^MOSAIK_(.*SECRETS?|TOKEN|CERTIFICATE_KEY|ISSUER_KEY)(_FILE)?$/;

/** Variables with which the host could load code, redirect files, weaken TLS or replace the rules for admission. */
const UNSAFE_FROM_HOST = [
  /^(NODE|NPM|V8|UV|ICU|OPENSSL|SSL|LD|GLIBC|GCONV|MALLOC|LC|RES|RESOLV|GIT)_/,
  /^(BASH|PYTHON|PERL)/,
  /^(PATH|HOME|PWD|TMPDIR|TMP|TEMP|SSLKEYLOGFILE|LANG|LANGUAGE|LOCPATH|NLSPATH|TZDIR|HOSTALIASES|LOCALDOMAIN)$/,
  /^(ENV|IFS|CDPATH|SHELL|SHELLOPTS|PS\d)$/,
  /^MOSAIK_(.*REQUIRE.*|.*_FILE|.*_PROGRAM|DATA_DIR)$/,
];

/**
 * The kernel and `init` own these paths. If `init` cannot start, some kernels run `/bin/sh` or another `init` on the
 * host's console.
 */
const RESERVED_PATH = /^\/((dev|proc|sys|init|mosaik|TRAILER!!!|bin\/sh|(s?bin|etc)\/init)(\/|$)|$)/;

/** Validates the options, and fills in the defaults. Reads no file. */
export function imageSettings(options: ImageOptions): ImageSettings {
  checkFields(options, "image", FIELDS);
  const { node = process.execPath, args = [], env = {}, hostEnv = [], files = {} } = options;
  const { memoryMiB = 4_096, cpus = 2 } = options;
  const settings = { ...options, node, args, env, hostEnv, files, memoryMiB, cpus };
  for (const option of PATHS) checkPath(option, settings[option]);
  checkTexts("args", args);
  checkTexts("hostEnv", hostEnv);
  for (const [name, value] of entriesOf("env", env)) {
    if (!/^[A-Za-z_]\w*$/.test(name))
      throw badOption("env", `must have names of letters, digits and underscores, got ${JSON.stringify(name)}`);
    if (SECRET_NAME.test(name))
      throw badOption(
        "env",
        `must not include ${name}, because anyone who has the image can read it: pass the value itself through \`hostEnv\``,
      );
    checkText(`env.${name}`, value);
  }
  for (const name of hostEnv) checkHostName(name, env);
  for (const [path, source] of entriesOf("files", files)) {
    checkGuestPath(path);
    checkPath(`files.${path}`, source);
  }
  checkInteger("memoryMiB", memoryMiB, 512, 2 ** 24);
  checkInteger("cpus", cpus, 1, 255);
  return { ...settings, hostEnv: [...new Set(hostEnv)].sort() };
}

function checkHostName(name: string, env: object): void {
  // The message omits the name, because `NAME=secret` is the likely mistake.
  if (!/^[A-Z][A-Z0-9_]*$/.test(name))
    throw badOption("hostEnv", "must list only names of upper-case letters, digits and underscores, without values");
  const inline = name === "MOSAIK_SECRETS_FILE" ? "use MOSAIK_SECRET" : "use the variable without `_FILE`";
  if (UNSAFE_FROM_HOST.some((pattern) => pattern.test(name)))
    throw badOption(
      "hostEnv",
      `must not include ${name}, which would let the host control the guest: ${SECRET_NAME.test(name) ? inline : "set it in `env`"}`,
    );
  if (Object.hasOwn(env, name))
    throw badOption("hostEnv", `includes ${name}, which \`env\` also sets: remove it from one of them`);
}

function checkGuestPath(path: string): void {
  checkText("files", path);
  if (!path.startsWith("/") || posix.resolve(path) !== path)
    throw badOption("files", `must have normalized absolute paths as keys, got ${JSON.stringify(path)}`);
  checkNotReserved(path);
}

export function checkNotReserved(path: string): void {
  if (RESERVED_PATH.test(path))
    throw badOption("files", `must not include ${path}, which is reserved: use another path`);
}

function entriesOf(option: string, value: unknown): readonly (readonly [string, unknown])[] {
  if (Object.prototype.toString.call(value) !== "[object Object]")
    throw badOption(option, `must be a plain object, got ${kindOf(value)}`);
  return Object.entries(value as object);
}

function checkTexts(option: string, values: unknown): void {
  if (!Array.isArray(values)) throw badOption(option, `must be an array of strings, got ${kindOf(values)}`);
  for (const [index, value] of values.entries()) checkText(`${option}[${index}]`, value);
}

function checkPath(option: string, value: unknown): void {
  if (typeof value !== "string" || value === "") throw badOption(option, `must be a path, got ${kindOf(value)}`);
  checkText(option, value);
}

function checkText(option: string, value: unknown): void {
  if (typeof value !== "string") throw badOption(option, `must be a string, got ${kindOf(value)}`);
  if (value.includes("\0") || !value.isWellFormed())
    throw badOption(option, "must be well-formed Unicode without NUL characters");
  if (Buffer.byteLength(value) > TEXT_BYTES_MAX)
    throw badOption(
      option,
      `must be at most ${TEXT_BYTES_MAX} bytes, got ${Buffer.byteLength(value)}: put it in a file`,
    );
}

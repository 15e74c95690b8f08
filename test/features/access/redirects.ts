// Redirects a program's paths, host names and ports to stand-ins, so that it runs unmodified. Each function changes this process permanently.
import type { LookupAddress, LookupOptions } from "node:dns";
import { createRequire, syncBuiltinESMExports } from "node:module";
import { isIP, Socket } from "node:net";

const builtin = createRequire(import.meta.url);
const LOOPBACK: LookupAddress = { address: "127.0.0.1", family: 4 };

export interface Redirects {
  /** The folder that stands for each folder. */
  readonly folders?: Readonly<Record<string, string>>;
  /** The names that lead to 127.0.0.1, each with an SRV record `_mosaik._tcp` for port 7000. No other name has an address, and no name server is asked. */
  readonly hosts?: readonly string[];
  /** The port that is dialled in place of each port. */
  readonly ports?: Readonly<Record<number, number>>;
}

/** `folders` is read at each call, so a test may change it. */
export function redirectFolders(folders: NonNullable<Redirects["folders"]>): void {
  const fs = builtin("node:fs") as Record<string, (path: unknown, ...more: unknown[]) => unknown>;
  const moved = (path: unknown): unknown => {
    const from = Object.keys(folders).find((folder) => typeof path === "string" && path.startsWith(`${folder}/`));
    return from === undefined ? path : `${folders[from]}${(path as string).slice(from.length)}`;
  };
  for (const name of ["openSync", "readFileSync"]) {
    const original = fs[name];
    fs[name] = (path, ...more) => original?.(moved(path), ...more);
  }
  syncBuiltinESMExports();
}

export function redirectNetwork({ hosts = [], ports = {} }: Redirects): void {
  const dns = builtin("node:dns");
  const missing = (name: string): Error => Object.assign(new Error(`no record for ${name}`), { code: "ENOTFOUND" });
  const lookup = async (host: string, options?: LookupOptions): Promise<LookupAddress | LookupAddress[]> => {
    if (host !== LOOPBACK.address && !hosts.includes(host)) throw missing(host);
    return options?.all === true ? [LOOPBACK] : LOOPBACK;
  };
  const original = dns.lookup;
  dns.promises.lookup = lookup;
  dns.lookup = (host: string, ...more: unknown[]) => {
    // Node answers for an address by itself.
    if (isIP(host) !== 0 || hosts.includes(host)) return original(isIP(host) === 0 ? LOOPBACK.address : host, ...more);
    process.nextTick(more.at(-1) as (cause: Error) => void, missing(host));
  };
  for (const query of ["resolve4", "resolve6"]) {
    dns.promises.Resolver.prototype[query] = (name: string) => Promise.reject(missing(name));
  }
  dns.promises.Resolver.prototype.resolveSrv = async (name: string) => {
    const host = name.replace(/^_mosaik\._tcp\./, "");
    return hosts.includes(host) ? [{ name: host, port: 7000, priority: 0, weight: 0 }] : Promise.reject(missing(name));
  };
  const { connect } = Socket.prototype;
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]) {
    // `net.connect` passes its arguments as one array.
    const options = (Array.isArray(args[0]) ? args[0][0] : args[0]) as { host?: string; port?: number };
    if (typeof options !== "object") throw new Error("this form of `connect` is not redirected");
    const port = ports[Number(options.port)];
    if (port !== undefined) options.port = port;
    // Every address leads to loopback, so a program's own addresses never leave this machine.
    if (isIP(options.host ?? "") !== 0) options.host = LOOPBACK.address;
    return Reflect.apply(connect, this, args);
  };
  syncBuiltinESMExports();
}

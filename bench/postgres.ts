/** The PostgreSQL baseline: a primary and two streaming replicas from Debian's package, and the npm client `pg`. */
import { type ChildProcess, execFileSync } from "node:child_process";
import { appendFileSync, chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts, kill } from "../test/support/children.ts";
import { DIRECT_ROUTE, type Route } from "./delay.ts";
import { type Meter, MissingPeer } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { npmPackage, startProgram } from "./installed.ts";
import { POSTGRES } from "./peers.ts";
import { meterOf } from "./processor.ts";

export const POSTGRES_CLIENT = { name: "pg", version: "8.23.1" } as const;
const VERSIONS = "/usr/lib/postgresql";
const REPLICAS = 2;
/** Like mosaik, it acknowledges a write once two of three nodes have synced it, and it has checksums on its pages. */
const SETTINGS = `
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 256MB
max_wal_size = 4GB
fsync = on
synchronous_commit = on
synchronous_standby_names = 'ANY 1 (*)'
`;

export interface Postgres {
  /** The name, with the versions of server and client. */
  readonly name: string;
  readonly client: Part;
  /** Where clients and replicas reach the primary. */
  readonly port: number;
  readonly meter: Meter;
  /** Like `meter`, with further clients. */
  meterWith(clients: readonly Part[]): Meter;
  stop(): Promise<void>;
}

/** @throws MissingPeer */
export async function startPostgres(hosts: Hosts, route: Route = DIRECT_ROUTE): Promise<Postgres> {
  const version = (existsSync(VERSIONS) ? readdirSync(VERSIONS) : [])
    .filter((name) => existsSync(join(VERSIONS, name, "bin", "postgres")))
    .sort((a, b) => Number(a) - Number(b))
    .at(-1);
  if (version === undefined) throw new MissingPeer("postgres was not found: install the Debian package postgresql");
  const pathOf = (program: string): string => join(VERSIONS, version, "bin", program);
  const folder = npmPackage(POSTGRES_CLIENT.name, POSTGRES_CLIENT.version);
  const data = mkdtempSync(join(tmpdir(), "mosaik-bench-postgres-"));
  const user = unprivilegedUser();
  if (user !== undefined) chownSync(data, user.uid, user.gid);
  const options = { ...user, cwd: data };
  const run = (program: string, ...args: string[]): void => void execFileSync(pathOf(program), args, options);
  const servers: ChildProcess[] = [];
  const start = (name: string, port: number): void => {
    const program = { path: pathOf("postgres"), version, env: process.env };
    servers.push(startProgram(program, ["-D", name, "-p", String(port)], options));
  };
  const stop = async (): Promise<void> => {
    // SIGQUIT also ends the server's children, without a checkpoint.
    await Promise.all(servers.map((server) => kill(server, "SIGQUIT")));
    rmSync(data, { recursive: true, force: true });
  };
  try {
    const [primaryPort = 0, ...replicaPorts] = await freePorts(1 + REPLICAS);
    run("initdb", "-D", "primary", "-U", "bench", "--auth=trust", "--locale=C", "--data-checksums", "--no-sync");
    appendFileSync(join(data, "primary", "postgresql.conf"), SETTINGS);
    start("primary", primaryPort);
    const port = await route(primaryPort);
    const client = await hosts.start().make("postgres", "PostgresClient", { folder, port });
    await client.call("untilReplicas", 0);
    for (const replicaPort of replicaPorts) {
      const name = `replica-${replicaPort}`;
      run("pg_basebackup", "-D", name, "-d", `host=127.0.0.1 port=${port} user=bench`, "-R", "--checkpoint=fast");
      start(name, replicaPort);
    }
    await client.call("untilReplicas", REPLICAS);
    const meterWith: Postgres["meterWith"] = (clients) => () =>
      meterOf([client, ...clients], servers.flatMap(withChildren))();
    return {
      name: `${POSTGRES} ${version} + ${POSTGRES_CLIENT.name} ${POSTGRES_CLIENT.version}`,
      client,
      port,
      meter: meterWith([]),
      meterWith,
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** PostgreSQL does not run as root, so root uses the account that its package has created. */
function unprivilegedUser(): { readonly uid: number; readonly gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const idOf = (flag: string): number => Number(execFileSync("id", [flag, "postgres"], { encoding: "utf8" }));
  return { uid: idOf("-u"), gid: idOf("-g") };
}

/** A server has one process for each connection. */
function withChildren({ pid }: ChildProcess): Pick<ChildProcess, "pid">[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "latin1").match(/\d+/g) ?? [];
  return [pid, ...children].map((one) => ({ pid: Number(one) }));
}

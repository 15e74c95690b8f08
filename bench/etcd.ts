/**
 * The etcd baseline: three servers from the Debian package `etcd-server`, with the npm client `etcd3` or etcd's own Go client. None of them is a
 * dependency of this package. If one is missing, it is unpacked or built in a separate folder for this checkout rather than installed.
 */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts, kill } from "../test/support/children.ts";
import type { Meter } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { debianProgram, goProgram, npmPackage, startProgram } from "./installed.ts";
import { meterOf } from "./processor.ts";

const MEMBERS = 3;
/**
 * The version of the client. One of its dependencies has an install script, which it does not need, so the client is not among our own dependencies.
 */
const CLIENT_VERSION = "1.1.2";
const GO_CLIENT = fileURLToPath(new URL("./etcd-go", import.meta.url));

export interface Etcd {
  /** The name, with the versions of server and client. */
  readonly name: string;
  readonly client: Part;
  readonly servers: readonly ChildProcess[];
  /** The client URL of each of `servers`. */
  readonly urls: readonly string[];
  /** Starts a client for the collection operations in a separate process. */
  keys(): Promise<Part>;
  /** Asks each of `servers` whether it is the leader. */
  leaders(): Promise<boolean[]>;
  stop(): Promise<void>;
}

/** The servers with the Go client. Its `puts` and `gets` take the role of the server to call, before the usual arguments. */
export interface EtcdGo extends Pick<Etcd, "name" | "client" | "stop"> {
  readonly meter: Meter;
}

interface Servers extends Pick<Etcd, "servers" | "urls" | "stop"> {
  readonly version: string;
}

/** @throws MissingPeer */
export async function startEtcd(hosts: Hosts): Promise<Etcd> {
  const folder = npmPackage("etcd3", CLIENT_VERSION);
  const { version, servers, urls, stop } = await startServers();
  try {
    const options = { folder, hosts: urls };
    const client = await hosts.start().make("etcd", "EtcdClient", options);
    await client.call("ready");
    const keys = (): Promise<Part> => hosts.start().make("etcd", "EtcdKeys", options);
    const leaders = (): Promise<boolean[]> => Promise.all(urls.map(isLeader));
    return { name: `etcd ${version} + etcd3 ${CLIENT_VERSION}`, client, servers, urls, keys, leaders, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** @throws MissingPeer */
export async function startEtcdGo(hosts: Hosts): Promise<EtcdGo> {
  const program = goProgram(GO_CLIENT);
  const clientVersion = /etcd\/client\/v3 v(\S+)/.exec(readFileSync(join(GO_CLIENT, "go.mod"), "utf8"))?.[1];
  const { version, servers, urls, stop } = await startServers();
  try {
    const client = await hosts.start().make("etcd-go", "EtcdGoClient", { program, urls });
    const meter = meterOf([client], [{ pid: await client.call<number>("pid") }, ...servers]);
    return { name: `etcd ${version} + Go client ${clientVersion}`, client, meter, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** @throws MissingPeer */
async function startServers(): Promise<Servers> {
  const server = debianProgram("etcd-server", ["bin", "etcd"], /etcd Version: (\S+)/);
  const dataFolder = mkdtempSync(join(tmpdir(), "mosaik-bench-etcd-"));
  const ports = await freePorts(MEMBERS * 2);
  const urls = Array.from({ length: MEMBERS }, (_, number) => ({
    client: `http://127.0.0.1:${ports[2 * number]}`,
    peer: `http://127.0.0.1:${ports[2 * number + 1]}`,
  }));
  const cluster = urls.map(({ peer }, number) => `m${number}=${peer}`).join(",");
  const members = urls.map(({ client, peer }, number) =>
    startProgram(
      server,
      argumentsOf({ name: `m${number}`, client, peer, cluster, folder: join(dataFolder, `m${number}`) }),
    ),
  );
  const stop = async (): Promise<void> => {
    await Promise.all(members.map((child) => kill(child)));
    rmSync(dataFolder, { recursive: true, force: true });
  };
  return { version: server.version, servers: members, urls: urls.map(({ client }) => client), stop };
}

async function isLeader(url: string): Promise<boolean> {
  const response = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(10_000) });
  return /^etcd_server_is_leader 1$/m.test(await response.text());
}

interface Member {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
  readonly cluster: string;
  readonly folder: string;
}

/** The arguments of one etcd process. Everything else has its default, so each batch of writes is synced. */
function argumentsOf({ name, client, peer, cluster, folder }: Member): string[] {
  return [
    ["--name", name],
    ["--data-dir", folder],
    ["--listen-client-urls", client],
    ["--advertise-client-urls", client],
    ["--listen-peer-urls", peer],
    ["--initial-advertise-peer-urls", peer],
    ["--initial-cluster", cluster],
    ["--initial-cluster-state", "new"],
    ["--logger", "zap"],
  ].flat();
}

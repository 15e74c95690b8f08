/**
 * The etcd baseline: three servers from the Debian package `etcd-server`, and the npm client `etcd3`. Neither is a dependency of this package. If
 * one is missing, it is unpacked into a separate folder for this checkout rather than installed.
 */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts, kill } from "../test/support/children.ts";
import type { Hosts, Part } from "./hosts.ts";
import { debianProgram, npmPackage, startProgram } from "./installed.ts";

const MEMBERS = 3;
/**
 * The version of the client. One of its dependencies has an install script, which it does not need, so the client is not among our own dependencies.
 */
const CLIENT_VERSION = "1.1.2";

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

/** @throws MissingPeer */
export async function startEtcd(hosts: Hosts): Promise<Etcd> {
  const server = debianProgram("etcd-server", ["bin", "etcd"], /etcd Version: (\S+)/);
  const folder = npmPackage("etcd3", CLIENT_VERSION);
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
  try {
    const options = { folder, hosts: urls.map(({ client }) => client) };
    const client = await hosts.start().make("etcd", "EtcdClient", options);
    await client.call("ready");
    const keys = (): Promise<Part> => hosts.start().make("etcd", "EtcdKeys", options);
    const leaders = (): Promise<boolean[]> => Promise.all(options.hosts.map(isLeader));
    const name = `etcd ${server.version} + etcd3 ${CLIENT_VERSION}`;
    return { name, client, servers: members, urls: options.hosts, keys, leaders, stop };
  } catch (error) {
    await stop();
    throw error;
  }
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

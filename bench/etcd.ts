/**
 * The etcd baseline: three servers from the Debian package `etcd-server`, with the npm client `etcd3` or etcd's own Go client. None of them is a
 * dependency of this package. If one is missing, it is unpacked or built in a separate folder for this checkout rather than installed.
 */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePorts, kill } from "../test/support/children.ts";
import { DIRECT_ROUTE, type Route } from "./delay.ts";
import type { Meter } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { debianProgram, goProgram, npmPackage, startProgram } from "./installed.ts";
import { meterOf } from "./processor.ts";

const MEMBERS = 3;
const REQUEST_MS = 10_000;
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

/** The servers with the Go client. Its `puts` and `gets` take the role or number of the server to call, before the usual arguments. */
export interface EtcdGo extends Omit<Servers, "version">, Pick<Etcd, "name" | "client"> {
  readonly meter: Meter;
}

/** A server that joined later, without a vote. */
export interface Learner {
  readonly pid: number | undefined;
  readonly url: string;
  /** Removes it from the cluster, and stops it. */
  remove(): Promise<void>;
}

interface Servers extends Pick<Etcd, "servers" | "urls" | "stop"> {
  readonly version: string;
  /** @param url - that of any of `servers` */
  addLearner(url: string): Promise<Learner>;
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

/**
 * @param route - between the servers. The client reaches each of them directly
 * @throws MissingPeer
 */
export async function startEtcdGo(hosts: Hosts, route?: Route): Promise<EtcdGo> {
  const program = goProgram(GO_CLIENT);
  const clientVersion = /etcd\/client\/v3 v(\S+)/.exec(readFileSync(join(GO_CLIENT, "go.mod"), "utf8"))?.[1];
  const { version, ...cluster } = await startServers(route);
  const { servers, urls, stop } = cluster;
  try {
    const client = await hosts.start().make("etcd-go", "EtcdGoClient", { program, urls });
    const meter = meterOf([client], [{ pid: await client.call<number>("pid") }, ...servers]);
    return { ...cluster, name: `etcd ${version} + Go client ${clientVersion}`, client, meter };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** @throws MissingPeer */
async function startServers(route = DIRECT_ROUTE): Promise<Servers> {
  const server = debianProgram("etcd-server", ["bin", "etcd"], /etcd Version: (\S+)/);
  const dataFolder = mkdtempSync(join(tmpdir(), "mosaik-bench-etcd-"));
  const start = (member: Member, all: readonly Member[], state: ClusterState): ChildProcess =>
    startProgram(server, argumentsOf(member, all, state, mkdtempSync(join(dataFolder, member.name))));
  const voters = await newMembers(MEMBERS, route);
  const servers = voters.map((member) => start(member, voters, "new"));
  const addLearner = async (url: string): Promise<Learner> => {
    const [learner] = (await newMembers(1, route)) as [Member];
    const added = await post(url, "/v3/cluster/member/add", { peerURLs: [learner.advertised], isLearner: true });
    const child = start(learner, [...voters, learner], "existing");
    const remove = async (): Promise<void> => {
      await kill(child);
      await post(url, "/v3/cluster/member/remove", { ID: (added as { member: { ID: string } }).member.ID });
    };
    return { pid: child.pid, url: learner.client, remove };
  };
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((child) => kill(child)));
    rmSync(dataFolder, { recursive: true, force: true });
  };
  return { version: server.version, servers, urls: voters.map(({ client }) => client), addLearner, stop };
}

async function isLeader(url: string): Promise<boolean> {
  return (await metricOf(url, "etcd_server_is_leader")) === 1;
}

/** Returns 0 for a metric that the server does not have yet. */
export async function metricOf(url: string, name: string): Promise<number> {
  const response = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(REQUEST_MS) });
  const line = (await response.text()).split("\n").find((one) => one.startsWith(`${name} `));
  return Number(line?.slice(name.length) ?? 0);
}

/** Repeats a request that etcd rejects, because it changes members only after all have been connected for five seconds. */
async function post(url: string, path: string, request: object): Promise<unknown> {
  const signal = AbortSignal.timeout(REQUEST_MS);
  for (;;) {
    const response = await fetch(url + path, { method: "POST", body: JSON.stringify(request), signal });
    if (response.ok) return response.json();
    const reason = await response.text();
    await sleep(500, undefined, { signal }).catch(() => Promise.reject(new Error(`etcd rejects ${path}: ${reason}`)));
  }
}

type ClusterState = "new" | "existing";

/** A server's name and URLs. */
interface Member {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
  /** Where the other servers reach `peer`. */
  readonly advertised: string;
}

async function newMembers(count: number, route: Route): Promise<Member[]> {
  const ports = await freePorts(count * 2);
  const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
  const memberOf = async (_: unknown, number: number): Promise<Member> => {
    const [client, peer] = ports.slice(2 * number) as [number, number];
    return { name: `m${peer}`, client: urlOf(client), peer: urlOf(peer), advertised: urlOf(await route(peer)) };
  };
  return Promise.all(Array.from({ length: count }, memberOf));
}

/** The arguments of one etcd process. Everything else has its default, so each batch of writes is synced. */
function argumentsOf(member: Member, all: readonly Member[], state: ClusterState, folder: string): string[] {
  return [
    ["--name", member.name],
    ["--data-dir", folder],
    ["--listen-client-urls", member.client],
    ["--advertise-client-urls", member.client],
    ["--listen-peer-urls", member.peer],
    ["--initial-advertise-peer-urls", member.advertised],
    ["--initial-cluster", all.map(({ name, advertised }) => `${name}=${advertised}`).join(",")],
    ["--initial-cluster-state", state],
    ["--logger", "zap"],
  ].flat();
}

/** The Restate baseline: three servers and one service process, from its makers' npm packages. The server looks for updates, so it runs isolated. */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts, kill } from "../test/support/children.ts";
import { type Meter, MissingPeer } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { npmPackage, startProgram } from "./installed.ts";
import { isIsolated } from "./isolated.ts";
import { meterOf, sumOf } from "./processor.ts";

const VERSIONS = { server: "1.8.1", sdk: "1.18.4", node: "24.24.1" } as const;
const NODE_MAJOR_MIN = 22;
const SERVERS = 3;
const COPIES = 2;
/** Restate's default. */
const PARTITIONS = 24;
const START_MS = 120_000;

export interface Restate {
  /** The name, with the versions of the server, the SDK and Node. */
  readonly name: string;
  readonly client: Part;
  readonly meter: Meter;
  stop(): Promise<void>;
}

interface Ports {
  readonly node: number;
  readonly admin: number;
  readonly ingress: number;
}

/**
 * Installs Restate without running it.
 *
 * @returns the path of a Node program that its SDK supports
 * @throws MissingPeer
 */
export function installRestate(): string {
  packages();
  if (Number.parseInt(process.versions.node, 10) >= NODE_MAJOR_MIN) return process.execPath;
  const name = `node-linux-${process.arch}`;
  return join(npmPackage(name, VERSIONS.node), "node_modules", name, "bin", "node");
}

function packages(): { readonly server: string; readonly sdkFolder: string } {
  // `@restatedev/restate-server` only adds install-time analytics, and a script that starts this program as its child.
  const name = `@restatedev/restate-server-linux-${process.arch}`;
  const server = join(npmPackage(name, VERSIONS.server), "node_modules", name, "bin", "restate-server");
  return { server, sdkFolder: npmPackage("@restatedev/restate-sdk", VERSIONS.sdk) };
}

/** @throws MissingPeer */
export async function startRestate(hosts: Hosts): Promise<Restate> {
  if (!isIsolated()) throw new MissingPeer("Restate looks for updates, so it runs only in a network namespace");
  const { server, sdkFolder } = packages();
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-restate-"));
  const free = await freePorts(3 * SERVERS);
  const ports = Array.from({ length: SERVERS }, (_, at): Ports => {
    const [node = 0, admin = 0, ingress = 0] = free.slice(3 * at);
    return { node, admin, ingress };
  });
  const servers = ports.map((own): ChildProcess => {
    const file = join(folder, `${own.node}.toml`);
    writeFileSync(file, configOf(own, ports, folder));
    // Variables of the environment would override the file.
    return startProgram({ path: server, version: VERSIONS.server, env: {} }, ["--config-file", file]);
  });
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((child) => kill(child)));
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    const service = await hosts.start().make("restate", "RestateService", { folder: sdkFolder });
    const uri = urlOf(await service.call<number>("listen"));
    await until("start its partitions", () => isSettled(ports));
    await until("register the service", () => register(uri, ports[0] as Ports));
    const urls = ports.map(({ ingress }) => urlOf(ingress));
    const client = await hosts.start().make("restate", "RestateCallers", { urls });
    await until("serve calls", () => client.call("isCorrect"));
    const name = `Restate ${VERSIONS.server} + SDK ${VERSIONS.sdk} on Node ${process.versions.node}`;
    return { name, client, meter: meterOf([client, service], servers), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Everything else has its default, so each server syncs its log before it acknowledges a record. */
function configOf(own: Ports, all: readonly Ports[], folder: string): string {
  return `
node-name = "n${own.node}"
base-dir = ${JSON.stringify(folder)}
listen-mode = "tcp"
bind-ip = "127.0.0.1"
advertised-host = "127.0.0.1"
bind-port = ${own.node}
auto-provision = ${own === all[0]}
default-replication = ${COPIES}
disable-telemetry = true
log-filter = "error"
metadata-client.addresses = ${JSON.stringify(all.map(({ node }) => urlOf(node)))}
admin.bind-port = ${own.admin}
ingress.bind-port = ${own.ingress}
`;
}

/** True once all servers run partitions, and each partition has its copies. */
async function isSettled(all: readonly Ports[]): Promise<boolean> {
  const counts = await Promise.all(
    all.map(async ({ node }) => {
      const metrics = await (await request(`${urlOf(node)}/metrics`)).text();
      return Number(/^restate_num_active_partitions\S* (\d+)/m.exec(metrics)?.[1]);
    }),
  );
  return counts.every((count) => count > 0) && sumOf(counts) === COPIES * PARTITIONS;
}

async function register(uri: string, { admin }: Ports): Promise<boolean> {
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ uri }) };
  return (await request(`${urlOf(admin)}/deployments`, init)).ok;
}

/** Repeats a step that fails while the servers are starting. */
async function until(what: string, isDone: () => Promise<boolean>): Promise<void> {
  let cause: unknown;
  for (const endMs = performance.now() + START_MS; performance.now() < endMs; await sleep(500)) {
    try {
      if (await isDone()) return;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`Restate did not ${what} within ${START_MS} ms`, { cause });
}

function request(url: string, init?: RequestInit): Promise<Response> {
  return fetch(url, { ...init, signal: AbortSignal.timeout(START_MS) });
}

function urlOf(port: number): string {
  return `http://127.0.0.1:${port}`;
}

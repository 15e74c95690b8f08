// Members and the `mosaik` command on hosts of the harness, and checks of what they share.
import { deepEqual, equal } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { on, once } from "node:events";
import { join } from "node:path";
import { buildOf, latestVersion } from "../../compat/builds/releases.ts";
import { endOf, linesOf } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { eventually } from "./eventually.ts";
import type { MemberSettings, Orders } from "./member-process.ts";
import type { Host, Namespaces, RouterKind } from "./namespaces.ts";

export const SECRET = "the secret of the namespaces";
const CLI_ENV = { MOSAIK_NETWORK: "reach", MOSAIK_SECRET: SECRET };

/** The main file of the latest release. @throws MissingRelease */
export async function releasedBuild(): Promise<string> {
  return join(await buildOf(latestVersion()), "dist", "index.js");
}

export class Member {
  readonly name: string;
  readonly #child: ChildProcess;
  #lastId = 0;

  constructor(host: Host, settings: Omit<MemberSettings, "secret">) {
    this.name = settings.name;
    const { options, path } = program("test/system/namespaces/member-process.ts");
    const args = [...options, path, JSON.stringify({ ...settings, secret: SECRET })];
    this.#child = host.spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  }

  async ask<Order extends keyof Orders>(
    order: Order,
    ...args: Parameters<Orders[Order]>
  ): Promise<Awaited<ReturnType<Orders[Order]>>> {
    const id = ++this.#lastId;
    this.#child.send({ id, order, args });
    for await (const [answer] of on(this.#child, "message", { signal: AbortSignal.timeout(60_000), close: ["exit"] })) {
      if (answer.id !== id) continue;
      if (answer.error !== undefined) throw new Error(answer.error);
      return answer.result;
    }
    throw new Error(`${this.name} exited during ${order}`);
  }

  /** The relay of each link that connects this member to the other in their group, or "direct". */
  async pathsTo(other: Member): Promise<readonly string[]> {
    const peer = await other.ask("peerId");
    const links = (await this.ask("links")).filter((link) => link.peer === peer && link.protocol === "mosaik/group/1");
    return [...new Set(links.map(({ relay }) => relay ?? "direct"))];
  }
}

export interface Beacon {
  readonly child: ChildProcess;
  readonly peerId: string;
  readonly address: string;
}

export async function startBeacon(host: Host, ...args: readonly string[]): Promise<Beacon> {
  const child = host.spawnProgram(
    "src/cli/index.ts",
    ["beacon", "--listen", "0.0.0.0:7000", "--json", ...args],
    CLI_ENV,
  );
  const [line] = await once(linesOf(child), "line", { signal: AbortSignal.timeout(60_000) });
  return { child, peerId: JSON.parse(line).peer, address: `${host.address}:7000` };
}

/** Runs `mosaik status`, and returns its exit code and the names of the nodes that answered. */
export async function statusFrom(
  host: Host,
  at: string,
): Promise<{ exitCode: number | null; names: readonly string[] }> {
  const { exitCode, stdout } = await endOf(
    host.spawnProgram("src/cli/index.ts", ["status", "--at", at, "--json"], CLI_ENV),
  );
  const nodes: readonly { name: string; hasAnswered: boolean }[] = JSON.parse(stdout).nodes;
  return { exitCode, names: nodes.filter(({ hasAnswered }) => hasAnswered).map(({ name }) => name) };
}

/** Runs `mosaik dht`, and returns the ids in the records. */
export async function recordsFrom(host: Host, at: string): Promise<readonly string[]> {
  const { stdout } = await endOf(host.spawnProgram("src/cli/index.ts", ["dht", "--at", at, "--json"], CLI_ENV));
  return JSON.parse(stdout).records.map(({ peer }: { peer: string }) => peer);
}

/** A public server, and two hosts behind different NATs. */
export async function twoHomes(
  world: Namespaces,
  prefixes: readonly [string, string] = ["192.168.1", "192.168.1"],
  routers: readonly RouterKind[] = [],
) {
  const internet = await world.lan("198.51.100");
  const server = await world.host(internet);
  const home = async (at: 0 | 1) => {
    const { router, lan } = await world.nat(internet, prefixes[at], routers[at]);
    return { router, lan, host: await world.host(lan) };
  };
  return { internet, server, left: await home(0), right: await home(1) };
}

/** Each member's write sees the one before, so they are in the same group. */
export async function shareGroup(...members: readonly Member[]): Promise<void> {
  const counts: number[] = [];
  for (const member of [...members, ...members]) counts.push(await member.ask("increment"));
  deepEqual(
    counts,
    counts.map((_, at) => (counts[0] as number) + at),
  );
}

export async function shareLock(first: Member, second: Member): Promise<void> {
  deepEqual([await first.ask("tryLock"), await second.ask("tryLock")], [true, false]);
  await first.ask("unlock");
  await eventually(async () => equal(await second.ask("tryLock"), true), 5_000);
  await second.ask("unlock");
}

export async function shareStream(producer: Member, consumer: Member): Promise<void> {
  const numbers = Array.from({ length: 1_000 }, (_, at) => at);
  const [received] = await Promise.all([
    consumer.ask("consume", producer.name, numbers.length, 30_000),
    producer.ask("produce", numbers.length),
  ]);
  deepEqual(received, numbers);
}

export async function shareService(server: Member, caller: Member): Promise<void> {
  equal(await caller.ask("call", server.name), `${server.name} greets ${caller.name}`);
}

export async function shareEverything(a: Member, b: Member): Promise<void> {
  await shareGroup(a, b);
  await Promise.all([shareLock(a, b), shareStream(a, b), shareStream(b, a), shareService(a, b), shareService(b, a)]);
}

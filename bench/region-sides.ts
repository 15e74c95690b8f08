/** The two sides of `regions`. Each has its own links, and keeps its data on disk. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { addressesBehind, closeCluster, makeCluster } from "./cluster.ts";
import type { Route } from "./delay.ts";
import { metricOf, startEtcdGo } from "./etcd.ts";
import { WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";

export const NEAR = 0;
export const FAR = 2;
/** A new member has a fourth region, so that its copy crosses a link whichever voter it asks. */
const NEW = 3;
const ROUND_TRIPS_MS = [
  [0, 70, 150, 150],
  [70, 0, 250, 150],
  [150, 250, 0, 150],
  [150, 150, 150, 0],
];
const COPY_MS_MAX = 60_000;

export interface Burst {
  readonly firstKey: number;
  readonly count: number;
  readonly bytes: number;
}

/** Three voters, of which the one in `NEAR` leads. All results are in milliseconds. */
export interface RegionSide {
  readonly name: string;
  /** The `RegionLinks` of `nodes/region-links.mjs`. */
  readonly links: Part;
  /** The mean time of lone writes or strong reads in a region. */
  callMs(call: "puts" | "gets", region: number, durationMs: number): Promise<number>;
  burstMs(region: number, burst: Burst): Promise<number>;
  prepareCopy(): Promise<void>;
  /** The time from the start of a new non-voter until it has this many keys. */
  copyMs(keys: number): Promise<number>;
  stop(): Promise<void>;
}

export async function mosaikInRegions(hosts: Hosts, name: string): Promise<RegionSide> {
  const { links, route } = await startLinks(hosts);
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const kind = { module: "regions", part: "RegionMember" };
  const newOptions = (): object => ({ dataDir: mkdtempSync(join(folder, "member-")) });
  const places = hosts.places(NEW, "processes");
  for (const [region, { process }] of places.entries()) await links.call("place", process.pid, region);
  const cluster = await makeCluster(places, () => ({ ...kind, options: newOptions() }), route);
  const at = (region: number): Part => cluster.members[region] as Part;
  await at(NEAR).call("lead");
  const withLeader = async (sample: Promise<number>): Promise<number> => {
    const figure = await sample;
    if (!(await at(NEAR).call("isLeader"))) throw new WrongResult(`the leader of ${name} has changed`);
    return figure;
  };
  return {
    name,
    links,
    callMs: async (call, region, durationMs) => 1_000 / (await withLeader(at(region).call(call, durationMs))),
    burstMs: (region, { firstKey, count, bytes }) => withLeader(at(region).call("burst", firstKey, count, bytes)),
    prepareCopy: async () => void (await Promise.all(cluster.members.map((member) => member.call("compact")))),
    async copyMs(keys) {
      const host = hosts.start();
      await links.call("place", host.process.pid, NEW);
      const options = { ...newOptions(), ...(await addressesBehind(route)), secret: cluster.secret };
      const observer = await host.make(kind.module, kind.part, options);
      const startMs = performance.now();
      const size = await observer.call<number>("observe", cluster.address);
      const ms = performance.now() - startMs;
      if (size !== keys) throw new WrongResult(`the observer has ${size} of ${keys} keys`);
      await observer.call("close");
      await hosts.stop([host]);
      return ms;
    },
    async stop() {
      await closeCluster(cluster).finally(() => rmSync(folder, { recursive: true, force: true }));
    },
  };
}

/** @throws MissingPeer */
export async function etcdInRegions(hosts: Hosts): Promise<RegionSide> {
  const { links, route } = await startLinks(hosts);
  const etcd = await startEtcdGo(hosts, route);
  const { name, client, servers, urls, stop } = etcd;
  try {
    for (const [region, { pid }] of servers.entries()) await links.call("place", pid, region);
    await client.call("lead", NEAR);
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    name,
    links,
    callMs: async (call, region, durationMs) => 1_000 / (await client.call<number>(call, region, 1, durationMs)),
    burstMs: (region, { count, bytes }) => client.call("burst", region, count, bytes),
    // By default etcd keeps 100,000 entries, so a new member gets the values from its log.
    prepareCopy: async () => {},
    async copyMs(keys) {
      const learner = await etcd.addLearner(urls[NEAR] as string);
      const startMs = performance.now();
      try {
        await links.call("place", learner.pid, NEW);
        // It answers only once it has caught up.
        while ((await metricOf(learner.url, "etcd_debugging_mvcc_put_total").catch(() => 0)) < keys) {
          if (performance.now() - startMs > COPY_MS_MAX) throw new Error("etcd's learner did not catch up");
          await sleep(20);
        }
        return performance.now() - startMs;
      } finally {
        await learner.remove();
      }
    },
    stop,
  };
}

async function startLinks(hosts: Hosts): Promise<{ readonly links: Part; readonly route: Route }> {
  const links = await hosts.start().make("region-links", "RegionLinks", { roundTripsMs: ROUND_TRIPS_MS });
  return { links, route: (port) => links.call("route", port) };
}

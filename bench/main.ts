/**
 * Runs a benchmark, which compares mosaik with a baseline (the "peer") measured in the same run.
 *
 *     npm run bench -- NAME [--json] [--quick] [--case CASE,...] [--layout processes|one-process] [--peer PEER,...] [--against VERSION|FOLDER]
 *                           [--repeats N] [--starts N] [--dist FOLDER] [--profile FOLDER]
 *
 * NAME: see BENCHES. Exit codes: 0 success; 1 wrong result; 2 invalid usage or unavailable peer; 3 the harness failed. A missed target shows in the
 * output but not in the exit code, because hosts differ.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { buildOf, releases } from "../test/compat/builds/releases.ts";
import { access, JOSE } from "./access.ts";
import { backups } from "./backups.ts";
import { busyBurst } from "./busy-burst.ts";
import { cache, LRU } from "./cache.ts";
import { catchUp } from "./catch-up.ts";
import { collections } from "./collections.ts";
import { counters } from "./counters.ts";
import { discovery } from "./discovery.ts";
import { groupDurable, reads } from "./durable.ts";
import { failover } from "./failover.ts";
import { formation } from "./formation.ts";
import { gateway, MEMBER, OBSERVER } from "./gateway.ts";
import { groupMemory } from "./group-memory.ts";
import {
  acrossStarts,
  type Layout,
  MissingPeer,
  type OtherBuild,
  type Plan,
  type Row,
  table,
  WrongResult,
} from "./harness.ts";
import { Hosts } from "./hosts.ts";
import { idle } from "./idle.ts";
import { importing } from "./import.ts";
import { inspection } from "./inspection.ts";
import { isIsolated, runIsolated } from "./isolated.ts";
import { jobs } from "./jobs.ts";
import { liveQueries, NO_READERS, WATCH } from "./live-queries.ts";
import { lone } from "./lone.ts";
import { machineSize } from "./machine-size.ts";
import {
  BULLMQ,
  ETCD,
  ETCD_GO,
  NATS,
  POSTGRES,
  RAW_TLS,
  REDIS,
  REDIS_FSYNC,
  REDIS_REPLICATED,
  REDLOCK,
  RESTATE,
} from "./peers.ts";
import { regions } from "./regions.ts";
import { DIRECT, relay } from "./relay.ts";
import { installRestate } from "./restate.ts";
import { rpc } from "./rpc.ts";
import { snapshot } from "./snapshot.ts";
import { sqlite } from "./sqlite.ts";
import { steady } from "./steady.ts";
import { streams } from "./streams.ts";
import { topics } from "./topics.ts";
import { transport } from "./transport.ts";
import { webApp } from "./web-app.ts";

interface Bench {
  readonly run: (plan: Plan, hosts: Hosts) => AsyncGenerator<Row>;
  readonly peers: readonly string[];
  /** Another build of this package can be the peer. */
  readonly takesBuild?: boolean;
  /** For a peer that would contact other hosts. Installs it and returns the Node program to use, and then the bench runs without a network. */
  readonly beforeIsolation?: () => string;
}

const BENCHES: ReadonlyMap<string, Bench> = new Map([
  ["transport", { run: transport, peers: [RAW_TLS] }],
  ["group-memory", { run: groupMemory, peers: [RAW_TLS], takesBuild: true }],
  ["group-durable", { run: groupDurable, peers: [ETCD_GO, ETCD, RAW_TLS], takesBuild: true }],
  ["reads", { run: reads, peers: [ETCD_GO, ETCD, RAW_TLS], takesBuild: true }],
  ["live-queries", { run: liveQueries, peers: [NO_READERS, WATCH] }],
  ["regions", { run: regions, peers: [ETCD_GO], takesBuild: true }],
  ["catch-up", { run: catchUp, peers: [RAW_TLS] }],
  ["snapshot", { run: snapshot, peers: [RAW_TLS] }],
  ["machine-size", { run: machineSize, peers: [] }],
  ["formation", { run: formation, peers: [RAW_TLS] }],
  ["streams", { run: streams, peers: [NATS, RAW_TLS], takesBuild: true }],
  ["topics", { run: topics, peers: [REDIS] }],
  ["relay", { run: relay, peers: [DIRECT] }],
  ["rpc", { run: rpc, peers: [NATS, RAW_TLS] }],
  ["collections", { run: collections, peers: [REDIS, REDIS_FSYNC, REDIS_REPLICATED, REDLOCK, ETCD], takesBuild: true }],
  ["lone", { run: lone, peers: [REDIS_REPLICATED, REDLOCK, BULLMQ], takesBuild: true }],
  ["cache", { run: cache, peers: [LRU, REDIS] }],
  ["sqlite", { run: sqlite, peers: [POSTGRES], takesBuild: true }],
  ["backups", { run: backups, peers: [] }],
  ["steady", { run: steady, peers: [ETCD, REDIS_REPLICATED], takesBuild: true }],
  ["busy-burst", { run: busyBurst, peers: [], takesBuild: true }],
  ["gateway", { run: gateway, peers: [MEMBER, REDIS_REPLICATED, ETCD, OBSERVER], takesBuild: true }],
  ["counters", { run: counters, peers: [RESTATE], beforeIsolation: installRestate }],
  ["web-app", { run: webApp, peers: [], takesBuild: true }],
  ["jobs", { run: jobs, peers: [BULLMQ], takesBuild: true }],
  ["failover", { run: failover, peers: [RAW_TLS] }],
  ["discovery", { run: discovery, peers: [], takesBuild: true }],
  ["idle", { run: idle, peers: [ETCD], takesBuild: true }],
  ["import", { run: importing, peers: [], takesBuild: true }],
  ["inspection", { run: inspection, peers: [] }],
  ["access", { run: access, peers: [JOSE] }],
]);
const LAYOUTS: readonly Layout[] = ["processes", "one-process"];
const REPEATS = 5;
const USAGE = `usage: npm run bench -- NAME [--json] [--quick] [--case CASE,...] [--layout ${LAYOUTS.join("|")}] [--peer PEER,...]
       [--against VERSION|FOLDER] [--repeats N] [--starts N]
NAME: ${[...BENCHES.keys()].join(", ")}`;

async function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      quick: { type: "boolean", default: false },
      case: { type: "string" },
      layout: { type: "string" },
      peer: { type: "string" },
      against: { type: "string" },
      repeats: { type: "string" },
      starts: { type: "string", default: "1" },
      dist: { type: "string", default: fileURLToPath(new URL("../dist", import.meta.url)) },
      profile: { type: "string" },
    },
  });
  const [name, ...more] = positionals;
  const bench = name === undefined ? undefined : BENCHES.get(name);
  if (bench === undefined || more.length > 0) throw new TypeError("which bench?");
  const layouts = LAYOUTS.filter((layout) => values.layout === undefined || values.layout === layout);
  if (layouts.length === 0) throw new TypeError(`no such layout: ${values.layout}`);
  const { quick: isQuick } = values;
  const peers = values.peer?.split(",");
  const unknown = peers?.find((peer) => !bench.peers.includes(peer));
  if (unknown !== undefined) {
    throw new MissingPeer(`the peer ${unknown} is unavailable; choose from: ${bench.peers.join(", ")}`);
  }
  const repeats = values.repeats === undefined ? (isQuick ? 1 : REPEATS) : countOf("--repeats", values.repeats);
  const starts = countOf("--starts", values.starts);
  const host = { dist: values.dist, profileFolder: values.profile };
  const otherBuild =
    values.against === undefined ? undefined : await otherBuildOf(values.against, bench, values.profile);
  const leftOut = new Set<string>();
  const leaveOut = (what: string): void => void leftOut.add(what);
  const plan: Plan = { repeats, isQuick, only: values.case?.split(","), layouts, peers, otherBuild, leaveOut };
  return { bench, plan, starts, leftOut, isJson: values.json, host };
}

function countOf(option: string, text: string): number {
  const count = Number(text);
  if (!Number.isInteger(count) || count < 1) throw new TypeError(`${option} must be a positive integer, got ${text}`);
  return count;
}

/** @param against - the version of a release, a checkout that was built, an unpacked package, or its `dist` */
async function otherBuildOf(against: string, { takesBuild }: Bench, profileFolder?: string): Promise<OtherBuild> {
  if (takesBuild !== true) throw new MissingPeer("this benchmark cannot be compared with another build");
  const isRelease = releases().has(against);
  const folder = isRelease ? await buildOf(against) : against;
  const dist = [join(folder, "dist"), folder].find((path) => existsSync(join(path, "index.js")));
  if (dist === undefined) throw new MissingPeer(`${resolve(folder)} contains no build: run \`npm run build\` there`);
  const name = isRelease ? `mosaik ${against}` : `the build in ${folder}`;
  return { name, hosts: new Hosts({ dist: resolve(dist), profileFolder }) };
}

/** Also prints the error. */
function exitCodeOf(error: unknown): number {
  console.error(error instanceof MissingPeer ? error.message : error);
  return error instanceof WrongResult ? 1 : error instanceof MissingPeer ? 2 : 3;
}

async function run(): Promise<number> {
  let chosen: Awaited<ReturnType<typeof options>>;
  try {
    chosen = await options();
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const { bench, plan, starts, leftOut, isJson, host } = chosen;
  if (bench.beforeIsolation !== undefined && !isIsolated()) return runIsolated(bench.beforeIsolation).catch(exitCodeOf);
  const hosts = new Hosts(host);
  /** The rows of each case, one for each start. */
  const measured = new Map<string, [Row, ...Row[]]>();
  const endAll = (): Promise<unknown> => Promise.all([hosts.stop(), plan.otherBuild?.hosts.stop()]);
  let code = 0;
  try {
    for (let start = 0; start < starts; start++) {
      for await (const row of bench.run(plan, hosts)) {
        const key = [row.case, row.metric, row.layout, row.peerName].join("\n");
        const former = measured.get(key);
        if (former === undefined) measured.set(key, [row]);
        else former.push(row);
        if (process.stderr.isTTY) process.stderr.write(`${row.case} (${row.metric}, ${row.layout}): ${row.ratio}\n`);
      }
      await endAll();
    }
  } catch (error) {
    code = exitCodeOf(error);
  } finally {
    await endAll();
  }
  const rows = [...measured.values()].map(acrossStarts);
  for (const what of leftOut) console.error(`left out: ${what}`);
  const missing = plan.only?.filter((name) => !rows.some((row) => row.case === name)) ?? [];
  if (code === 0 && (rows.length === 0 || missing.length > 0)) {
    console.error(`no such case for this layout and these peers: ${missing.join(", ") || "any"}\n${USAGE}`);
    code = 2;
  }
  if (isJson) {
    for (const row of rows) console.log(JSON.stringify(row));
  } else {
    // One table per peer.
    for (const peerName of new Set(rows.map((row) => row.peerName))) {
      const beside = rows.filter((row) => row.peerName === peerName);
      console.log(
        `${table(beside)}\nratio: above 1 means mosaik is better; peer: ${peerName}; medians of ${Math.ceil(Math.max(...beside.map((row) => row.repeats)) / starts)}${starts > 1 ? `, and of ${starts} starts` : ""}`,
      );
    }
  }
  return code;
}

process.exit(await run());

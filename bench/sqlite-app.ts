/** The cases `app-*` of `sqlite`: an application's requests through Drizzle, on a follower. The requests are in `nodes/shop.mjs`. */
import { randomUUID } from "node:crypto";
import { startDatabase } from "./database-cluster.ts";
import { DELAY_US, type DelayedLinks, type Route, startDelayedLinks } from "./delay.ts";
import {
  type Case,
  isChosen,
  type Meter,
  measure,
  type Plan,
  type Row,
  rowOf,
  WrongResult,
  warmUpMs,
} from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { npmPackage } from "./installed.ts";
import { ifAvailable, POSTGRES } from "./peers.ts";
import { POSTGRES_CLIENT, startPostgres } from "./postgres.ts";
import { meterOf } from "./processor.ts";

const CALLERS = 16;
const REPORT = "app-report";
/** `drizzleOf`, `libsqlOf`, and a gateway with its client in a fourth process. */
const PATHS = ["direct", "libsql", "gateway"] as const;
const METRICS = {
  read: "point reads",
  page: "pages of 50 rows",
  insert: "inserts",
  order: "orders of five statements",
};
const WORKLOADS = Object.entries(METRICS).flatMap(([request, metric]) =>
  PATHS.flatMap((path) =>
    [CALLERS, 1].map((inFlight) => ({ name: `app-${request}-${path}-${inFlight}`, request, metric, path, inFlight })),
  ),
);

type Workload = (typeof WORKLOADS)[number];
type ShortCallTimes = Readonly<Record<"read" | "insert", number>>;

interface Side {
  readonly name: string;
  /** PostgreSQL has the same one for all paths. */
  readonly shops: Readonly<Record<Workload["path"], Part>>;
  readonly meter: Meter;
  stop(): Promise<void>;
}

export async function* sqliteApp(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  // The proxy slows a link even without a delay, so the delayed cases have separate processes.
  for (const suffix of ["", "-delay"]) {
    const chosen = WORKLOADS.map((one) => ({ ...one, name: one.name + suffix })).filter(({ name }) =>
      isChosen(plan, name),
    );
    const hasReport = suffix === "" && isChosen(plan, REPORT);
    if (chosen.length === 0 && !hasReport) continue;
    const links = suffix === "" ? undefined : await startDelayedLinks(hosts);
    const { otherBuild } = plan;
    const peer =
      otherBuild === undefined
        ? await ifAvailable(plan, POSTGRES, () => startPostgresShop(hosts, links?.route))
        : await startShops(otherBuild.hosts, otherBuild.name, links?.route);
    if (peer === undefined) return;
    let ours: Side | undefined;
    try {
      ours = await startShops(hosts, "mosaik", links?.route);
      const comparison = new Comparison(plan, ours, peer);
      for (const workload of chosen) yield await comparison.measureRate(workload, links);
      if (hasReport) yield* comparison.measureShortCalls();
      for (const side of [ours, peer]) await verify(side);
    } finally {
      await Promise.allSettled([ours?.stop(), peer.stop()]);
    }
  }
}

function installModules(): string {
  const pg = `${POSTGRES_CLIENT.name}@${POSTGRES_CLIENT.version}`;
  return npmPackage("drizzle-orm", "0.45.4", "@libsql/client@0.18.0", pg);
}

async function startShops(hosts: Hosts, name: string, route: Route | undefined): Promise<Side> {
  const [modules, authToken] = [installModules(), randomUUID()];
  const { members, followers, stop } = await startDatabase(hosts, { module: "shop-member", part: "ShopMember" }, route);
  try {
    const { host, call } = followers[0] as Part;
    const url = await call<string>("serve", modules, authToken);
    const gateway = await hosts.start().make("shop", "LibsqlShop", { modules, client: { url, authToken } });
    const local = (path: string): Part => ({ host, call: (...args) => call("callShop", path, ...args) });
    const shops = { direct: local("direct"), libsql: local("libsql"), gateway };
    return { name, shops, meter: meterOf([...members, gateway]), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function startPostgresShop(hosts: Hosts, route: Route | undefined): Promise<Side> {
  const modules = installModules();
  const { name, client, port, meter, stop } = await startPostgres(hosts, route);
  try {
    const shop = await client.host.make("shop", "PostgresShop", { modules, port, connections: CALLERS });
    return { name, shops: { direct: shop, libsql: shop, gateway: shop }, meter, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function verify({ name, shops }: Side): Promise<void> {
  const counts = await Promise.all([...new Set(Object.values(shops))].map((shop) => shop.call("counts")));
  if (!(await shops.direct.call<boolean>("isCorrect", counts)))
    throw new WrongResult(`${name} returned a wrong result, or lost or invented rows`);
}

/** Returns the ratio to PostgreSQL that is worth working toward. */
function goalOf({ request, path, inFlight }: Workload): number | undefined {
  if (inFlight !== CALLERS || request === "insert") return undefined;
  if (request === "order") return 0.4;
  return path === "libsql" ? 1 : undefined;
}

class Comparison {
  readonly #plan: Plan;
  readonly #ours: Side;
  readonly #peer: Side;
  readonly #common: Pick<Case, "bench" | "layout" | "peerName" | "target">;
  readonly #durationMs: number;
  readonly #warmRequests = new Map<Part, readonly string[]>();

  constructor(plan: Plan, ours: Side, peer: Side) {
    this.#plan = plan;
    this.#ours = ours;
    this.#peer = peer;
    this.#common = { bench: "sqlite", layout: "processes", peerName: peer.name, target: undefined };
    this.#durationMs = plan.isQuick ? 200 : 1_000;
  }

  async measureRate(workload: Workload, links: DelayedLinks | undefined): Promise<Row> {
    const { name, request, metric, path, inFlight } = workload;
    await this.#warmUp(path, request);
    await links?.setDelay(DELAY_US);
    const shape = { inFlight, durationMs: this.#durationMs };
    const what: Case = {
      ...this.#common,
      case: name,
      metric,
      unit: "1/s",
      better: "higher",
      goal: links === undefined && this.#plan.otherBuild === undefined ? goalOf(workload) : undefined,
      meters: { ours: this.#ours.meter, peer: this.#peer.meter },
      ours: () => this.#ours.shops[path].call("rate", request, shape),
      peer: () => this.#peer.shops[path].call("rate", request, shape),
    };
    const row = await measure(what, this.#plan.repeats);
    await links?.setDelay(0);
    return row;
  }

  /** Times reads and inserts on an idle member, and then while it runs one report after another. */
  async *measureShortCalls(): AsyncGenerator<Row> {
    const requests = ["read", "insert"] as const;
    for (const request of requests) await this.#warmUp("direct", request);
    for (const reportPairs of [0, this.#plan.isQuick ? 100_000 : 2_000_000]) {
      const time = ({ shops }: Side): Promise<ShortCallTimes> =>
        shops.direct.call("timeShortCalls", { durationMs: this.#durationMs, reportPairs });
      const samples: Record<"ours" | "peer", ShortCallTimes>[] = [];
      while (samples.length < this.#plan.repeats)
        samples.push({ ours: await time(this.#ours), peer: await time(this.#peer) });
      for (const request of requests) {
        const metric = `${request} ${reportPairs > 0 ? "next to a report" : "alone"}, p50`;
        yield rowOf(
          { ...this.#common, case: REPORT, metric, unit: "us", better: "lower" },
          samples.map(({ ours }) => ours[request]),
          samples.map(({ peer }) => peer[request]),
        );
      }
    }
  }

  /** Runs a request on each shop that has not run it yet. A shop's first one takes longer, because it also warms the code that all share. */
  async #warmUp(path: Workload["path"], request: string): Promise<void> {
    for (const shop of [this.#ours.shops[path], this.#peer.shops[path]]) {
      const warm = this.#warmRequests.get(shop) ?? [];
      if (warm.includes(request)) continue;
      this.#warmRequests.set(shop, [...warm, request]);
      const durationMs = warmUpMs(this.#plan) * (warm.length === 0 ? 0.75 : 0.25);
      await shop.call("rate", request, { inFlight: this.#plan.isQuick ? 1 : CALLERS, durationMs });
    }
  }
}

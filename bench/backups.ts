/** Measures `mosaik backup --every` to a folder, and the restore of a day. bench/README.md explains the shortcuts. Needs Linux. */
import { once } from "node:events";
import { linkSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { manifestName, newPointId, pagesName, startMsOf } from "../src/backup/series/names.ts";
import { decodePoint, encodePoint, type SeriesPoint } from "../src/backup/series/point.ts";
import { linesOf } from "../test/support/children.ts";
import { Child } from "../test/support/launcher.ts";
import { isChosen, median, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { sumOf } from "./processor.ts";

const MB = 1_000_000;
const ORDERS_PER_MINUTE = 600;
const MINUTES_PER_DAY = 1_440;
const LIMIT_MS = 900_000;
const FULL = "taking the full backup";
const QUIET = "between rounds";
/** Rows and jobs take about 1 KB each. */
const SIZES = [
  { name: "100mb", rows: 100_000, jobs: 0 },
  { name: "1gb", rows: 1_000_000, jobs: 0 },
  { name: "queue-50mb", rows: 1_000, jobs: 50_000 },
] as const;

/** What was seen while orders arrived at their usual rate. */
interface Observation {
  readonly ordersMs: readonly number[];
  readonly commandMb: number;
  readonly serviceMb: number;
}

interface Round extends Observation {
  readonly point: SeriesPoint;
  readonly seconds: number;
  readonly storedMb: number;
}

interface Rounds {
  readonly full: Round;
  readonly increments: readonly Round[];
  readonly rests: readonly Observation[];
}

export async function* backups(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const scale = plan.isQuick ? 0.02 : 1;
  for (const { name, rows, jobs } of SIZES) {
    const isRestored = jobs === 0 && isChosen(plan, `${name}-restore`);
    if (!isChosen(plan, name) && !isRestored) continue;
    const root = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
    try {
      const shop = await hosts.start().make("backed-up-shop", "BackedUpShop", { dataDir: join(root, "data") });
      await callInBatches(shop, "addRows", rows * scale, 10_000);
      await callInBatches(shop, "addWaitingJobs", jobs * scale, 5_000);
      const rounds = await runRounds(plan, hosts, shop, root);
      await hosts.stop();
      rmSync(join(root, "data"), { recursive: true });
      const { point } = rounds.increments.at(-1) as Round;
      for (const [at, group] of point.backup.groups.entries())
        console.error(`${name}: ${group.name} has ${group.bytes} bytes, and a minute stored ${point.pages[at]?.bytes}`);
      if (isChosen(plan, name)) yield* rowsOf(name, rounds);
      if (!isRestored) continue;
      const count = Math.ceil(MINUTES_PER_DAY * scale);
      repeatIncrement(join(root, "series"), point, count - rounds.increments.length);
      const what = describe(`${name}-restore`, `restore of ${count} increments`, "s", FULL);
      yield rowOf(what, [await timeRestore(hosts, root)], [rounds.full.seconds]);
    } finally {
      await hosts.stop();
      rmSync(root, { recursive: true, force: true });
    }
  }
}

async function callInBatches(shop: Part, method: string, count: number, batch: number): Promise<void> {
  for (let left = count; left > 0; left -= batch) await shop.call(method, Math.min(left, batch));
}

function startCommand(hosts: Hosts, root: string, args: readonly string[]): Child {
  const env = { MOSAIK_DATA_DIR: join(root, "data"), TMPDIR: root };
  return new Child("mosaik", process.execPath, [join(hosts.dist, "cli.js"), ...args], { env, output: "lines" });
}

/** The command is suspended between rounds, so that each one finds a minute's orders. */
async function runRounds(plan: Plan, hosts: Hosts, shop: Part, root: string): Promise<Rounds> {
  const series = join(root, "series");
  const command = startCommand(hosts, root, ["backup", "--all", series, "--every", "1s", "--json"]);
  const lines = linesOf(command.process);
  const exited = command.ended.then((status) => Promise.reject(new WrongResult(`the backup ended with ${status}`)));
  const runRound = async (): Promise<Round> => {
    const printed = Promise.race([once(lines, "line", { signal: AbortSignal.timeout(LIMIT_MS) }), exited]);
    // After it prints, the command still reports to the node, and then rests for at least half a second.
    const suspended = printed.then(() => sleep(300)).then(() => command.signal("SIGSTOP"));
    command.signal("SIGCONT");
    const [seen, [line]] = await Promise.all([observe(shop, command, printed), printed, suspended]);
    const { point: id, storedBytes } = JSON.parse(line);
    const manifest = readFileSync(join(series, manifestName(id)));
    const point = decodePoint(id, manifest);
    const seconds = (Date.parse(point.completedAt) - Date.parse(point.backup.createdAt)) / 1_000;
    return { ...seen, point, seconds, storedMb: (storedBytes + manifest.length) / MB };
  };
  try {
    const full = await runRound();
    const increments: Round[] = [];
    const rests: Observation[] = [];
    for (let previous = full; increments.length < plan.repeats; increments.push(previous)) {
      const rested = sleep((previous.seconds + 1) * 1_000);
      await shop.call("untilPaid");
      const rest = await observe(shop, command, sleep(plan.isQuick ? 500 : 5_000));
      rests.push(rest);
      await callInBatches(shop, "order", ORDERS_PER_MINUTE - previous.ordersMs.length - rest.ordersMs.length, 10);
      await Promise.all([shop.call("untilPaid"), rested]);
      previous = await runRound();
      if (previous.point.base === null) throw new WrongResult("a round stored a full backup instead of an increment");
    }
    return { full, increments, rests };
  } finally {
    await command.kill();
  }
}

/** An order does not wait for the previous one, so a stall counts for each order that it delays. */
async function observe(shop: Part, command: Child, end: Promise<unknown>): Promise<Observation> {
  const orders: Promise<number>[] = [];
  let [commandMb, serviceMb] = [0, 0];
  const ended = end.then(() => true);
  do {
    commandMb = Math.max(commandMb, residentMb(command.process.pid));
    serviceMb = Math.max(serviceMb, residentMb(shop.host.process.pid));
    // A very long round leaves room in the minute's orders for the rest that follows it.
    if (orders.length >= ORDERS_PER_MINUTE * 0.9) continue;
    const startMs = performance.now();
    const order = shop.call("order", 1).then(() => performance.now() - startMs);
    order.catch(() => undefined);
    orders.push(order);
  } while (!(await Promise.race([ended, sleep(60_000 / ORDERS_PER_MINUTE)])));
  return { ordersMs: await Promise.all(orders), commandMb, serviceMb };
}

function residentMb(pid: number | undefined): number {
  return (Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]) * 1_024) / MB;
}

/** Appends increments with the same pages as `last`. They lead to the same file, so its digest stays valid. */
function repeatIncrement(series: string, last: SeriesPoint, count: number): void {
  const { sha256: _, ...content } = last;
  for (let base = last, added = 0; added < count; added++) {
    const id = newPointId(startMsOf(base.id) + 1, base.id);
    for (const [at, pages] of last.pages.entries())
      if (pages !== null) linkSync(join(series, pagesName(last.id, at)), join(series, pagesName(id, at)));
    const manifest = encodePoint({ ...content, id, base: { id: base.id, sha256: base.sha256 } });
    writeFileSync(join(series, manifestName(id)), manifest);
    base = decodePoint(id, manifest);
  }
}

async function timeRestore(hosts: Hosts, root: string): Promise<number> {
  mkdirSync(join(root, "data"));
  const startMs = performance.now();
  const command = startCommand(hosts, root, ["restore", "--all", join(root, "series"), "--yes", "shop"]);
  command.process.stdout?.pipe(process.stderr);
  await command.endsWithin(LIMIT_MS);
  if ((await command.ended) !== "exit 0") throw new WrongResult(`the restore ended with ${await command.ended}`);
  return (performance.now() - startMs) / 1_000;
}

function describe(name: string, metric: string, unit: string, peerName: string): Parameters<typeof rowOf>[0] {
  return {
    bench: "backups",
    case: name,
    metric,
    unit,
    better: "lower",
    peerName,
    layout: "processes",
    target: undefined,
  };
}

function rowsOf(name: string, { full, increments, rests }: Rounds): readonly Row[] {
  const againstFull = (metric: string, unit: string, figure: (round: Round) => number): Row =>
    rowOf(describe(name, metric, unit, FULL), increments.map(figure), [figure(full)]);
  const againstRest = (metric: string, unit: string, figure: (seen: Observation) => number): Row =>
    rowOf(describe(name, metric, unit, QUIET), increments.map(figure), rests.map(figure));
  const minutesMb = increments.map(({ storedMb }) => storedMb);
  const dayMb = full.storedMb + (MINUTES_PER_DAY * sumOf(minutesMb)) / minutesMb.length;
  const target = name.startsWith("queue") ? undefined : { ours: 5 };
  return [
    rowOf({ ...describe(name, "stored in a minute", "MB", FULL), target }, minutesMb, [full.storedMb]),
    rowOf(describe(name, "stored in a day, projected", "MB", FULL), [dayMb], [full.storedMb]),
    againstFull("one round", "s", ({ seconds }) => seconds),
    againstFull("the command's peak RSS", "MB", ({ commandMb }) => commandMb),
    againstRest("the service's peak RSS", "MB", ({ serviceMb }) => serviceMb),
    againstRest("an order, p50", "ms", ({ ordersMs }) => median(ordersMs)),
    againstRest("an order, slowest", "ms", ({ ordersMs }) => Math.max(...ordersMs)),
  ];
}

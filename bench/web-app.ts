/** Measures the CPU time that the workers of `examples/web-app` spend on a request that writes its session. */
import { type ChildProcess, fork } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ask } from "../test/compat/package/web-load.ts";
import { freePorts, kill } from "../test/support/children.ts";
import { ROOT } from "../test/support/root.ts";
import { isChosen, MissingPeer, measure, type Plan, type Row } from "./harness.ts";
import type { Hosts } from "./hosts.ts";
import { processorUsOf, sumOf } from "./processor.ts";

const PER_SECOND = 100;
/** A prime, so that each session moves between the workers. */
const SESSIONS = 61;
const READY_MS_MAX = 60_000;

interface Visits {
  readonly name: string;
  readonly workers: number;
  /** Requests that are sent before the measurement, so that V8 has compiled the code. */
  readonly warmUp?: number;
  readonly send: (port: number, number: number, cookie: string | undefined) => Promise<unknown>;
}

const change: Visits["send"] = (port, number, cookie) => ask(port, "POST", `/login/user-${number}`, cookie);
const CASES: readonly Visits[] = [
  { name: "create", workers: 3, send: (port, number) => ask(port, "POST", `/login/user-${number}`) },
  { name: "change", workers: 3, send: change },
  { name: "change-warm", workers: 3, warmUp: 10_000, send: change },
  { name: "renew", workers: 3, send: (port, _, cookie) => ask(port, "GET", "/me", cookie) },
  // Two hosts, as in the pm2 trial.
  { name: "change-6-workers", workers: 6, send: change },
];

export async function* webApp(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const { otherBuild } = plan;
  if (otherBuild === undefined) throw new MissingPeer("this benchmark compares two builds: add `--against FOLDER`");
  const requests = plan.isQuick ? 30 : 600;
  for (const chosen of CASES.filter((one) => isChosen(plan, one.name))) {
    const visits = plan.isQuick ? { ...chosen, warmUp: 0 } : chosen;
    const what = { bench: "web-app", case: visits.name, metric: "cpu", unit: "us", better: "lower" } as const;
    const ours = (): Promise<number> => sample(hosts.dist, visits, requests);
    const peer = (): Promise<number> => sample(otherBuild.hosts.dist, visits, requests);
    const peerName = otherBuild.name;
    yield await measure({ ...what, peerName, layout: "processes", target: undefined, ours, peer }, plan.repeats);
  }
}

/** Starts new workers on disk, as a deploy does, and sends them requests in turn. @returns their CPU time per request, in microseconds */
async function sample(dist: string, visits: Visits, requests: number): Promise<number> {
  const { workers: count, warmUp = 0, send } = visits;
  const project = projectWith(dist);
  const data = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const ports = await freePorts(2 * count);
  const addresses = ports.slice(count).map((port) => `127.0.0.1:${port}`);
  const workers = ports.slice(0, count).map((port, at) => {
    const env = {
      ...{ PORT: `${port}`, RATE_LIMIT: "1000000", MOSAIK_EXPECT: "3", MOSAIK_DATA_DIR: join(data, `${at}`) },
      ...{ MOSAIK_LISTEN: addresses[at], MOSAIK_BOOTSTRAP: addresses.join(","), MOSAIK_SECRET: `secret of ${data}` },
    };
    return fork(join(project, "app.mjs"), { execArgv: [], env: { ...process.env, ...env }, stdio: "ignore" });
  });
  try {
    const portOf = (number: number): number => ports[number % count] as number;
    const cookies: string[] = [];
    for (let number = 0; number < SESSIONS; number++) cookies.push(await logIn(portOf(number), workers));
    const visit = (number: number): Promise<unknown> => send(portOf(number), number, cookies[number % SESSIONS]);
    for (let number = 0; number < warmUp; number += 2) await Promise.all([visit(number), visit(number + 1)]);
    // Joining and the promotion of voters end first.
    await sleep(2_000);
    const usedUs = (): number => sumOf(workers.map((worker) => processorUsOf(worker) ?? Number.NaN));
    const [beforeUs, startMs, sent] = [usedUs(), performance.now(), [] as Promise<unknown>[]];
    for (let number = 0; number < requests; number++) {
      await sleep(startMs + (number * 1_000) / PER_SECOND - performance.now());
      sent.push(visit(number));
      // A failure is reported below.
      sent.at(-1)?.catch(() => undefined);
    }
    await Promise.all(sent);
    return (usedUs() - beforeUs) / requests;
  } finally {
    await Promise.all(workers.map((worker) => kill(worker)));
    for (const folder of [project, data]) rmSync(folder, { recursive: true, force: true });
  }
}

/** Copies the example next to a build. The folder is inside this checkout, so that it finds the example's other dependencies. */
function projectWith(dist: string): string {
  const cache = join(ROOT, "node_modules", ".cache", "mosaik-bench");
  mkdirSync(cache, { recursive: true });
  const project = mkdtempSync(join(cache, "web-app-"));
  const installed = join(project, "node_modules", "mosaik");
  cpSync(dist, join(installed, "dist"), { recursive: true });
  cpSync(join(dist, "..", "package.json"), join(installed, "package.json"));
  cpSync(join(ROOT, "examples", "web-app", "app.mjs"), join(project, "app.mjs"));
  return project;
}

/** Waits until the worker listens. @returns the cookie of a new session */
async function logIn(port: number, workers: readonly ChildProcess[]): Promise<string> {
  for (const endMs = performance.now() + READY_MS_MAX; ; await sleep(100)) {
    try {
      return (await ask(port, "POST", "/login/first")).cookie;
    } catch (cause) {
      if (workers.some(({ exitCode }) => exitCode !== null)) throw new Error("a worker has exited", { cause });
      if (performance.now() > endMs) throw cause;
    }
  }
}

// Runs examples/web-app under real pm2, and replaces its workers under load.
import { deepEqual, equal, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { io } from "socket.io-client";
import { freePortRange } from "../../support/children.ts";
import { stopUnderLoad } from "../../support/keep-alive.ts";
import { ROOT } from "../../support/root.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Given, Trial } from "./trial.ts";
import { ask, WebLoad } from "./web-load.ts";

const PM2_BIN = "node_modules/pm2/bin/pm2";
const CONFIG = "ecosystem.config.cjs";
/** pm2 may still pass a connection to a killed worker until it notices the exit. */
const NOTICE_MS = 250;

/** One pm2 daemon, with its application's environment. */
interface Host {
  readonly port: number;
  readonly listen: string;
  pm2(...args: readonly string[]): Promise<string>;
}

let installed: Promise<string> | undefined;

async function install({ folder, pack }: Given): Promise<string> {
  const project = await copyProject("pm2", folder);
  await installWithNpm(project, pack);
  cpSync(join(ROOT, "examples", "web-app"), project, { recursive: true });
  return project;
}

async function onHost(given: Given, isOnDisk: boolean, extra: NodeJS.ProcessEnv, work: (host: Host) => Promise<void>) {
  installed ??= install(given);
  const [project, home, port] = [await installed, mkdtempSync(join(given.folder, "home-")), await freePortRange(12)];
  const listen = `127.0.0.1:${port + 1}`;
  const env = {
    ...{ PM2_HOME: home, PM2_DISCRETE_MODE: "true", PM2_DISABLE_VERSION_CHECK: "true" },
    ...{ PORT: `${port}`, RATE_LIMIT: "1000000", MOSAIK_LISTEN: listen, ...extra },
    ...(isOnDisk ? { MOSAIK_DATA_DIR: join(home, "data") } : {}),
  };
  // On disk, `workers` must be raised before `pm2 scale`.
  const raised = { ...env, MOSAIK_WORKERS: "5" };
  const pm2 = async (...args: readonly string[]): Promise<string> =>
    (await run(project, process.execPath, [PM2_BIN, ...args], args.includes("--update-env") ? raised : env)).stdout;
  // An interrupted run starts no more programs, and the daemon would outlive it.
  const stopDaemon = (): void =>
    void spawnSync(process.execPath, [PM2_BIN, "kill"], { cwd: project, env: { ...process.env, ...env } });
  process.prependOnceListener("exit", stopDaemon);
  try {
    await work({ port, listen, pm2 });
  } catch (error) {
    throw new Error(`${await pm2("logs", "--nostream", "--lines", "12")}\n${(error as Error).stack}`);
  } finally {
    await pm2("kill");
    process.off("exit", stopDaemon);
  }
}

/** Waits until `count` different workers answer, and returns their process ids. */
async function serving({ port }: Host, count = 3): Promise<readonly number[]> {
  const workers = new Set<number>();
  const endMs = performance.now() + 60_000;
  while (workers.size < count) {
    try {
      const { cookie } = await ask(port, "POST", "/login/probe");
      for (let i = 0; i < count; i++)
        workers.add((await ask<{ worker: number }>(port, "GET", "/me", cookie)).body.worker);
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
    if (performance.now() > endMs) throw new Error(`only ${workers.size} of ${count} workers answer`);
    await sleep(100);
  }
  return [...workers];
}

/** Checks that one note reaches the socket.io clients of all workers. */
async function checkBroadcast({ port }: Host): Promise<void> {
  const signal = AbortSignal.timeout(15_000);
  const sockets = [1, 2, 3].map(() => io(`http://127.0.0.1:${port}`, { transports: ["websocket"], forceNew: true }));
  const all = (event: string) => Promise.all(sockets.map((socket) => once(socket as never, event, { signal })));
  try {
    await all("connect");
    const { cookie } = await ask(port, "POST", "/login/sender");
    await Promise.all([all("note"), ask(port, "PUT", "/notes/broadcast", cookie)]);
  } finally {
    for (const socket of sockets) socket.close();
  }
}

async function reloadsAndKills(host: Host, isOnDisk: boolean): Promise<void> {
  const [load, killsMs] = [new WebLoad(host.port), [] as number[]];
  const firstStartMs = performance.now();
  await host.pm2("start", CONFIG);
  ok(
    performance.now() - firstStartMs < 120_000,
    "pm2 waited out `listen_timeout` for workers that needed the next one",
  );
  await serving(host);
  await load.during(async () => {
    for (let reload = 1; reload <= 10; reload++) {
      await host.pm2("reload", reload % 2 === 0 ? CONFIG : "web-app");
      if (reload % 3 !== 0) continue;
      process.kill((await serving(host)).toSorted()[killsMs.length] as number, "SIGKILL");
      killsMs.push(performance.now());
      await sleep(NOTICE_MS);
      await serving(host);
    }
  });
  const unexplained = load.failures.filter(
    ({ status, startMs, endMs }) =>
      status !== undefined || !killsMs.some((ms) => startMs < ms + NOTICE_MS && ms <= endMs),
  );
  deepEqual(
    unexplained.slice(0, 10),
    [],
    `only requests to a killed worker may fail: ${load}\n${JSON.stringify(unexplained.slice(0, 10))}`,
  );
  await serving(host);
  await checkBroadcast(host);
  const steps: readonly (readonly [workers: number, ...command: string[]])[] = [
    [3, "restart", "web-app"],
    ...(isOnDisk ? [[3, "reload", "web-app", "--update-env"] as const] : []),
    [5, "scale", "web-app", "5"],
    [5, "reload", "web-app"],
    [3, "scale", "web-app", "3"],
    [3, "reload", "web-app"],
  ];
  for (const [workers, ...command] of steps) {
    await host.pm2(...command);
    await serving(host, workers);
  }
  for (const stop of isOnDisk ? ["stop", "delete"] : []) {
    await host.pm2(stop, "web-app");
    await host.pm2("start", CONFIG);
    await serving(host);
  }
  await load.checkNotes();
  await load.checkSessions();
  await load.checkMails();
  const logs = await host.pm2("logs", "--nostream", "--err", "--lines", "1000");
  ok(!logs.includes("did not reach the other servers"), "a worker that was shutting down dropped a socket.io event");
  console.log(`pm2, ${isOnDisk ? "on disk" : "in memory"}: ${load}`);
}

async function keepAlive(host: Host): Promise<void> {
  await host.pm2("start", CONFIG);
  await serving(host);
  const url = `http://127.0.0.1:${host.port}`;
  const socket = io(url, { transports: ["websocket"], forceNew: true, reconnection: false });
  await once(socket as never, "connect");
  await stopUnderLoad(`${url}/readyz`, () => host.pm2("reload", "web-app"));
  equal(socket.connected, false);
  await serving(host);
  await checkBroadcast(host);
}

/** Requests may fail here, because the application does not finish them before it exits. */
async function withoutSettings(host: Host): Promise<void> {
  const load = new WebLoad(host.port);
  await host.pm2("start", "careless.mjs", "-i", "3");
  await serving(host);
  await load.during(async () => {
    for (let reload = 1; reload <= 3; reload++) {
      await host.pm2("reload", "careless");
      await serving(host);
    }
  });
  await load.checkNotes();
}

async function twoHosts(first: Host, second: Host): Promise<void> {
  // Six new workers apply each write, and both hosts share the same cores. Two slow ones are full at 50 requests a second.
  const load = new WebLoad(first.port, 20);
  await first.pm2("start", CONFIG);
  await serving(first);
  // The second host knows only the first one's `listen`, which has moved to another worker by now.
  await first.pm2("reload", "web-app");
  await serving(first);
  await sleep(1_000);
  await second.pm2("start", CONFIG);
  await serving(second);
  await load.during(async () => {
    for (const host of [first, second]) await host.pm2("reload", "web-app");
  });
  console.log(`pm2 on two hosts: ${load}`);
  equal(load.failures.length, 0, `${load}\n${JSON.stringify(load.failures.slice(0, 10))}`);
  await serving(second);
  await load.checkNotes(second.port);
}

export const PM2: readonly Trial[] = [true, false].flatMap((isOnDisk): Trial[] => {
  const where = isOnDisk ? "on disk" : "in memory";
  return [
    {
      name: `pm2 reloads and kills, ${where}`,
      needsAllCores: true,
      run: (given) => onHost(given, isOnDisk, {}, (host) => reloadsAndKills(host, isOnDisk)),
    },
    {
      name: `pm2 with keep-alive connections, ${where}`,
      needsAllCores: true,
      run: (given) => onHost(given, isOnDisk, {}, keepAlive),
    },
    {
      name: `pm2 without settings, ${where}`,
      needsAllCores: true,
      run: (given) => onHost(given, isOnDisk, { MOSAIK_WORKERS: "3" }, withoutSettings),
    },
    {
      name: `pm2 on two hosts, ${where}`,
      needsAllCores: true,
      run: (given) =>
        onHost(given, isOnDisk, {}, (first) =>
          onHost(given, isOnDisk, { MOSAIK_BOOTSTRAP: first.listen }, (second) => twoHosts(first, second)),
        ),
    },
  ];
});

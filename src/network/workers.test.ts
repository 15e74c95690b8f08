import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, test } from "node:test";
import { freePortRange } from "../../test/support/children.ts";
import { defineMap } from "../collections/index.ts";
import { silentLogger } from "../env/index.ts";
import { Network } from "./network.ts";
import type { NetworkOptions } from "./options.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-workers-"));
const variables = process.env;
after(() => rmSync(folder, { recursive: true }));
afterEach(() => {
  // The original object, because later tests need `TZ` to take effect.
  process.env = variables;
});
const create = (options: NetworkOptions) => Network.create("workers", { logger: false, ...options });
const listenOn = async (ports: number) => `127.0.0.1:${await freePortRange(ports)}`;

/**
 * Starts a worker with the variables that pm2 sets. All workers have the same NODE_APP_INSTANCE, as after
 * `--update-env` in a deploy hook.
 */
function underPm2(id: number, options: NetworkOptions, more: Record<string, string> = {}): Promise<Network> {
  const pm2 = { exec_mode: "cluster_mode", pm_id: `${id}`, restart_time: "0", NODE_APP_INSTANCE: "0" };
  process.env = { ...variables, ...pm2, ...more };
  return create({ takeoverTimeoutMs: 0, ...options });
}

test("a pm2 successor waits for its predecessor's folder for as long as pm2 may keep that one running", async () => {
  const options = { listen: await listenOn(4), dataDir: join(folder, "reload"), workers: 2 };
  await using _first = await underPm2(7, options);
  await using scaled = await underPm2(8, options);
  const info = (_: object, message: string) => /^waiting/.test(message) && setTimeout(() => void scaled.close(), 150);
  const patient = { ...options, takeoverTimeoutMs: 1, logger: { ...silentLogger, info } };
  await using next = await underPm2(8, patient, { restart_time: "1", listen_timeout: "60000" });
  equal(next.peerId, scaled.peerId);
  deepEqual(readdirSync(options.dataDir), ["worker-0", "worker-1"]);
});

test("a cold start opens the folder that was in use last", async () => {
  const options = { listen: await listenOn(4), dataDir: join(folder, "cold"), workers: 2 };
  await using removed = await underPm2(0, options);
  await using kept = await underPm2(1, options, { NODE_APP_INSTANCE: "1" });
  await Promise.all([removed.close(), kept.close()]);
  utimesSync(join(options.dataDir, "worker-0", "last-used"), 1, 1);
  for (const more of [{ restart_time: "1" }, {}, { exec_mode: "fork_mode" }]) {
    await using next = await underPm2(0, { ...options, workers: 1 }, more);
    equal(next.peerId, kept.peerId);
  }
});

test("a pm2 worker whose folder or port is taken does not start empty in a new folder", async () => {
  const options = { listen: await listenOn(4), dataDir: join(folder, "taken"), workers: 1 };
  await using _running = await underPm2(0, options);
  await rejects(underPm2(1, options), { code: /address-in-use|data-dir-locked/ });
  await rejects(underPm2(1, { ...options, dataDir: join(folder, "other") }), { code: "address-in-use" });
  deepEqual(readdirSync(options.dataDir), ["worker-0"]);
});

test("in-memory workers that pm2 added beyond `workers` find a port and the others", async () => {
  const options = { listen: await listenOn(4), workers: 1 };
  await using _first = await underPm2(0, options);
  await using _second = await underPm2(1, options);
  await using third = await underPm2(0, options, { restart_time: "1" });
  await third.discovery.when.found({ signal: AbortSignal.timeout(10_000) });
});

test("a worker warns if pm2's settings can lose an in-memory group", async () => {
  const lines: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, message: string) => lines.push(message) };
  const options = { listen: await listenOn(3), workers: 1, logger };
  const safe = { wait_ready: "true", listen_timeout: "60000", kill_timeout: "15000", shutdown_with_message: "true" };
  await (await underPm2(0, options, safe)).close();
  await (await underPm2(0, { ...options, dataDir: join(folder, "warn") })).close();
  equal(lines.join(), "");
  await (await underPm2(0, options)).close();
  match(lines.join(), /can lose .* wait_ready is off, listen_timeout is 3000 ms, kill_timeout is 1600 ms/);
});

test("the last in-memory voter hands its data to a successor that has not joined the group yet", async () => {
  const options = { listen: await listenOn(3), workers: 1 };
  const preconditionsOf = (node: Network) => node.collections.join("web", { expect: 1 }).collection(defineMap("notes"));
  await using old = await create(options);
  await preconditionsOf(old).set("kept", 1);
  await using next = await create(options);
  const closing = old.close();
  await Promise.race([closing, next.clock.sleep(200)]);
  const notes = preconditionsOf(next);
  await Promise.all([closing, next.when.ready()]);
  equal(notes.get("kept"), 1);
});

test("a worker closes before `signal-exit` ends the process", async (t) => {
  await using node = await create({ listen: await listenOn(3), workers: 1 });
  let isClosed = false;
  void node.closed.then(() => (isClosed = true));
  // Like `signal-exit`, the listener publishes a count, and acts once it is the only one.
  const others = process.listeners("SIGTERM").slice(1);
  for (const other of others) process.off("SIGTERM", other);
  Reflect.set(globalThis, Symbol.for("signal-exit emitter"), { count: 1 });
  const wasClosed = new Promise((resolve) => {
    const listener = () => process.listenerCount("SIGTERM") === 1 && resolve(isClosed);
    process.on("SIGTERM", listener);
    t.after(() => {
      for (const other of others) process.on("SIGTERM", other);
      process.off("SIGTERM", listener);
      Reflect.deleteProperty(globalThis, Symbol.for("signal-exit emitter"));
    });
  });
  process.emit("SIGTERM", "SIGTERM");
  equal(await wasClosed, true);
});

test("pm2's shutdown message closes a worker and then ends the process", async (t) => {
  const others = process.listeners("SIGINT");
  process.removeAllListeners("SIGINT");
  t.after(() => {
    for (const other of others) process.on("SIGINT", other);
  });
  await using node = await underPm2(1, { listen: await listenOn(3), workers: 1 });
  let isClosed = false;
  void node.closed.then(() => (isClosed = true));
  const killed = new Promise((resolve) => t.mock.method(process, "kill", () => resolve(isClosed)));
  equal(process.emit("message", "shutdown", undefined), true);
  equal(await killed, true);
});

test("an application that handles pm2's shutdown message keeps its node while it drains", async (t) => {
  await using node = await underPm2(1, { listen: await listenOn(3), workers: 1 });
  const onMessage = (message: unknown): boolean => message === "shutdown";
  const interrupt = t.mock.fn();
  process.on("message", onMessage).on("SIGINT", interrupt);
  t.after(() => process.off("message", onMessage).off("SIGINT", interrupt));
  process.emit("message", "shutdown", undefined);
  // Timers fire in order, and the fallback's would be due after half of pm2's default 1,600 ms.
  await new Promise((resolve) => setTimeout(resolve, 900));
  equal(interrupt.mock.callCount(), 0);
  await node.close();
});

test("a `dataDir` of workers is not opened as a single node's", async () => {
  const [listen, dataDir] = [await listenOn(2), join(folder, "layout")];
  mkdirSync(join(dataDir, "worker-0"), { recursive: true });
  writeFileSync(join(dataDir, "worker-0", "identity"), "");
  const open = async (options: NetworkOptions) => (await create(options)).close();
  // Single nodes may have such folders too.
  await open({ dataDir });
  rmSync(join(dataDir, "identity"));
  writeFileSync(join(dataDir, "worker-0", "last-used"), "");
  await rejects(open({ dataDir }), /has one folder per worker: set `workers`/);
  writeFileSync(join(dataDir, "identity"), "");
  await rejects(open({ dataDir, listen, workers: 1 }), /worker-0 has data too/);
});

test("a worker warns if another program listens on `listen`, but not if a worker does", async () => {
  const port = await freePortRange(3);
  await using server = createServer((socket) => socket.destroy()).listen(port, "127.0.0.1");
  await once(server, "listening");
  const warnings = new EventTarget();
  const warn = (_: object, detail: string) => warnings.dispatchEvent(new CustomEvent("line", { detail }));
  const line = once(warnings, "line", { signal: AbortSignal.timeout(10_000) });
  const options = { listen: await listenOn(3), workers: 1, logger: { ...silentLogger, warn } };
  await using _holder = await create(options);
  await using _sibling = await create(options);
  await using _blocked = await create({ ...options, listen: `127.0.0.1:${port}` });
  match((await line)[0].detail, new RegExp(`^no worker answers at .*127.0.0.1:${port}`));
});

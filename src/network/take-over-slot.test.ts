import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Worker } from "node:worker_threads";
import { freePortRange } from "../../test/support/children.ts";
import { program } from "../../test/support/program.ts";
import { silentLogger } from "../env/index.ts";
import { Network } from "./network.ts";
import type { NetworkOptions } from "./options.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-takeover-"));
after(() => rmSync(folder, { recursive: true }));
const create = (options: NetworkOptions) => Network.create("takeover", { logger: false, ...options });
const within = () => ({ signal: AbortSignal.timeout(10_000) });

/** Starts a node, and closes its predecessor once the node logs that it is waiting. */
async function succeed(old: Network, options: NetworkOptions, expected: RegExp): Promise<Network> {
  const lines: string[] = [];
  const warn = (_fields: object, message: string): void => {
    lines.push(message);
    void old.close();
  };
  const next = await create({ ...options, logger: { ...silentLogger, warn } });
  match(lines.join(), expected);
  return next;
}

test("`create` waits for a predecessor's port and directory, and logs what it waits for", async () => {
  const [listen, dataDir] = [`127.0.0.1:${await freePortRange(1)}`, join(folder, "single")];
  await using first = await create({ listen });
  await rejects(create({ listen, takeoverTimeoutMs: 20 }), { code: "address-in-use", details: { address: listen } });
  await using second = await succeed(first, { listen, dataDir }, /^waiting up to 10 s .* release 127\.0\.0\.1:\d+\./);
  await rejects(create({ listen, dataDir, takeoverTimeoutMs: 20 }), { code: "data-dir-locked" });
  await using third = await succeed(second, { listen, dataDir }, /release .*single\. .* set `workers`/);
  equal(third.peerId, second.peerId);
  await rejects(create({ listen, dataDir, workers: 2 }), /belongs to a single node: .* into .*worker-0/);
});

test("a thread that waits for another one's directory gets no warning, and no advice about pm2", async (t) => {
  const dataDir = join(folder, "threads");
  await using old = await create({ dataDir });
  const { options: execArgv, path } = program("src/index.ts");
  const code = `
    const { parentPort, workerData: { url, dataDir } } = require("node:worker_threads");
    const log = (level) => (_, message) => /^waiting/.test(message) && parentPort.postMessage([level, message]);
    const logger = { debug() {}, info: log("info"), warn: log("warn"), error: log("error") };
    import(url).then(async ({ Network }) => (await Network.create("takeover", { dataDir, logger })).close());`;
  const thread = new Worker(code, { eval: true, execArgv, workerData: { url: pathToFileURL(path).href, dataDir } });
  t.after(() => thread.terminate());
  const [line] = await once(thread, "message");
  deepEqual(line, ["info", `waiting up to 10 s for another thread or process to release ${dataDir}`]);
  const [exit] = await Promise.all([once(thread, "exit"), old.close()]);
  deepEqual(exit, [0]);
});

test("workers on disk take a directory each, and a successor takes its predecessor's", async () => {
  const options = { listen: `127.0.0.1:${await freePortRange(3)}`, dataDir: join(folder, "workers"), workers: 2 };
  await using first = await create(options);
  await using second = await create(options);
  await second.discovery.when.found(within());
  await using third = await succeed(second, options, /worker-0 or .*worker-1\. .* raise `workers`/);
  deepEqual([third.peerId === second.peerId, third.peerId === first.peerId], [true, false]);
  deepEqual(readdirSync(options.dataDir), ["worker-0", "worker-1"]);
});

test("an in-memory successor starts next to its predecessor, and then answers at `listen`", async () => {
  const port = await freePortRange(3);
  const options = { listen: `127.0.0.1:${port}`, workers: 1, takeoverTimeoutMs: 0 };
  const listeners = process.listenerCount("SIGINT");
  await using old = await create(options);
  await using next = await create({ ...options, advertise: `localhost:${port}` });
  deepEqual(next.status().addresses, [`localhost:${port + 2}`]);
  await next.update({ advertise: options.listen });
  deepEqual(next.status().addresses, [`127.0.0.1:${port + 2}`]);
  await rejects(create(options), { code: "address-in-use" });
  await old.close();
  await using otherHost = await create({ bootstrap: options.listen });
  await otherHost.discovery.when.found(within());
  await next.close();
  equal(process.listenerCount("SIGINT"), listeners);
});

test("options that cannot work for workers are rejected", async () => {
  const listen = "127.0.0.1:7000";
  await rejects(create({ workers: 3 }), /needs a fixed port in `listen`/);
  await rejects(create({ workers: 0, listen }), /from 1 to 128, got 0/);
  await rejects(create({ workers: 3, listen, identity: new Uint8Array(32) }), /cannot be combined with `identity`/);
  await rejects(create({ workers: 3, listen: "127.0.0.1:65533" }), /must leave a higher port for each worker/);
  await rejects(create({ takeoverTimeoutMs: -1 }), /0 or more, got -1/);
});

// What `mosaik backup --every` does when it gets a signal.

import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it, type TestContext } from "node:test";
import { defineMap, Network } from "../../../src/index.ts";
import { freePort, kill } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { run } from "./series-kit.ts";

const CLI = program("src/cli/index.ts");
const Notes = defineMap<string, string>("notes");
const home = mkdtempSync(join(tmpdir(), "mosaik-last-backup-"));
const newFolder = (): string => mkdtempSync(join(home, "f"));
after(() => rmSync(home, { recursive: true, force: true }));

async function startService(t: TestContext, dataDir = newFolder()) {
  const at = `127.0.0.1:${await freePort()}`;
  const network = await Network.create("shop", { dataDir, expect: 1, listen: at, logger: false });
  t.after(() => network.close());
  const notes = network.collections.join("orders").collection(Notes);
  await network.when.ready();
  return { network, notes, "data-dir": dataDir, at };
}

function startBackup(t: TestContext, destination: string, node: string, variables = {}) {
  const args = [...CLI.options, CLI.path, "backup", "--all", destination, "--every=1h", "--network=shop", node];
  const child = spawn(process.execPath, args, { env: variables });
  t.after(() => kill(child));
  let log = "";
  child.stderr.on("data", (text) => {
    log += text;
  });
  const stop = async (signal: NodeJS.Signals): Promise<string> => {
    child.kill(signal);
    deepEqual(await once(child, "close"), [0, null]);
    return log;
  };
  return { stored: once(child.stdout, "data"), stop };
}

describe("a continuous backup", { concurrency: 2 }, () => {
  it("stops after SIGTERM even if the bucket hangs", async (t) => {
    const store = createServer().listen(0, "127.0.0.1");
    t.after(() => void store.close());
    await once(store, "listening");
    const backup = startBackup(t, "s3://bucket/shop", `--at=${(await startService(t)).at}`, {
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(store.address() as AddressInfo).port}`,
      AWS_ACCESS_KEY_ID: "made-up",
      AWS_SECRET_ACCESS_KEY: "made-up",
    });
    await once(store, "request");
    match(await backup.stop("SIGTERM"), /last backup before stopping failed.*more than 25 seconds/);
  });

  for (const option of ["data-dir", "at"] as const)
    it(`saves the last write at SIGTERM, with --${option}`, async (t) => {
      const [service, series, dataDir] = [await startService(t), newFolder(), newFolder()];
      const backup = startBackup(t, series, `--${option}=${service[option]}`);
      await backup.stored;
      await service.notes.set("last", "tea");
      match(await backup.stop("SIGTERM"), /last backup before stopping is complete/);
      await run(["restore", "--all", series, "--yes", "shop", "--data-dir", dataDir]);
      equal((await startService(t, dataDir)).notes.get("last"), "tea");
    });

  it("logs a failure if the service has stopped first, but tries no backup at Ctrl-C", async (t) => {
    const service = await startService(t);
    const start = () => startBackup(t, newFolder(), `--data-dir=${service["data-dir"]}`);
    const [terminated, interrupted] = [start(), start()];
    await Promise.all([terminated.stored, interrupted.stored]);
    await service.network.close();
    match(await terminated.stop("SIGTERM"), /last backup before stopping failed.*no node/);
    doesNotMatch(await interrupted.stop("SIGINT"), /last backup/);
  });

  it("does not turn an incomplete backup into a complete one at SIGTERM", async (t) => {
    const [service, series] = [await startService(t), newFolder()];
    const node = `--data-dir=${service["data-dir"]}`;
    const jobs = service.network.collections.join("jobs");
    await jobs.when.online();
    await run(["backup", "--all", series, "--keep-days=1", node]);
    await jobs.close();
    const backup = startBackup(t, series, node);
    await backup.stored;
    await service.notes.set("last", "tea");
    match(await backup.stop("SIGTERM"), /last backup before stopping failed.*left `jobs`/);
  });
});

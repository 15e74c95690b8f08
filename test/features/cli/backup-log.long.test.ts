import { deepEqual, equal } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { defineMap, Network } from "../../../src/index.ts";
import { runMain, startMain } from "./in-process.ts";

for (const way of ["on its host", "over the network"])
  test(`a node logs a single backup ${way} as \`info\`, and continuous ones as \`debug\``, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-backup-log-"));
    const requests = { info: [] as string[], debug: [] as string[] };
    const noteIn = (list: string[]) => (_fields: object, message: string) =>
      void (/ requested/.test(message) && list.push(message));
    const logger = { debug: noteIn(requests.debug), info: noteIn(requests.info), warn() {}, error() {} };
    const dataDir = join(folder, "data");
    const network = await Network.create("shop", { dataDir, expect: 1, listen: "127.0.0.1:0", logger });
    const stop = new AbortController();
    t.after(async () => {
      stop.abort();
      await network.close();
      rmSync(folder, { recursive: true });
    });
    await network.collections.join("shop").collection(defineMap("flags")).set("sale", true);
    const source =
      way === "on its host"
        ? ["--data-dir", dataDir]
        : ["--network", "shop", "--at", network.status().addresses[0] as string];

    const { printed, ended } = startMain(
      ["backup", "--all", join(folder, "series"), "--every", "1s", ...source],
      {},
      stop.signal,
    );
    const isRoundOver = async (): Promise<boolean> =>
      printed.stdout !== "" || Promise.race([ended.then(() => true), sleep(20, false)]);
    while (!(await isRoundOver()));
    stop.abort();
    await ended;
    equal(requests.debug.filter((message) => /requested(:| a) backup/.test(message)).length, 1, printed.stderr);
    deepEqual(requests.info, []);

    equal((await runMain(["backup", "--all", join(folder, "once"), ...source])).exitCode, 0);
    equal(requests.info.length, 1);
  });

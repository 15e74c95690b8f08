import { doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { silentLogger } from "../../../src/env/index.ts";
import { Network } from "../../../src/index.ts";
import { freePortRange } from "../../support/children.ts";
import { runMain } from "./in-process.ts";

it("a backup is not left where no worker would look for it", async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "mosaik-restore-"));
  t.after(() => rmSync(dataDir, { recursive: true }));
  // On a new disk, only the workers can notice.
  const backup = join(dataDir, "restore", "shop");
  mkdirSync(join(dataDir, "restore"));
  writeFileSync(backup, "");
  const listen = `127.0.0.1:${await freePortRange(3)}`;
  await rejects(
    Network.create("shop", { dataDir, listen, workers: 2 }),
    /no worker would restore: .*--data-dir .*worker-0/,
  );

  mkdirSync(join(dataDir, "worker-0"));
  const { exitCode, stderr } = await runMain(["restore", "shop", backup, "--data-dir", dataDir]);
  equal(exitCode, 2);
  match(stderr, /one folder per worker: pass one of them, such as .*worker-0/);

  // The only worker that starts takes the folder with the backup, although another one was used last.
  rmSync(join(dataDir, "restore"), { recursive: true });
  writeFileSync(join(dataDir, "worker-0", "last-used"), "");
  mkdirSync(join(dataDir, "worker-1", "restore"), { recursive: true });
  writeFileSync(join(dataDir, "worker-1", "restore", "shop"), "");
  await (await Network.create("shop", { dataDir, listen, workers: 2 })).close();
  equal(existsSync(join(dataDir, "worker-1", "identity")), true);

  // So does a worker that pm2 has restarted, which otherwise takes the folder of its predecessor.
  const pm2 = { exec_mode: "cluster_mode", pm_id: "7", restart_time: "1" };
  t.after(() => Object.keys(pm2).map((name) => Reflect.deleteProperty(process.env, name)));
  Object.assign(process.env, pm2);
  writeFileSync(join(dataDir, "worker-0", "last-used"), pm2.pm_id);
  await (await Network.create("shop", { dataDir, listen, workers: 2, logger: false })).close();
  equal(readFileSync(join(dataDir, "worker-1", "last-used"), "utf8"), pm2.pm_id);
});

it("a backup that was forgotten in an idle folder does not replace the folder in use", async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "mosaik-restore-"));
  t.after(() => rmSync(dataDir, { recursive: true }));
  const [restores, lastWeek] = [join(dataDir, "worker-1", "restore"), new Date(Date.now() - 7 * 86_400_000)];
  mkdirSync(restores, { recursive: true });
  writeFileSync(join(restores, "shop"), "");
  utimesSync(restores, lastWeek, lastWeek);
  mkdirSync(join(dataDir, "worker-0"));
  writeFileSync(join(dataDir, "worker-0", "last-used"), "");
  const listen = `127.0.0.1:${await freePortRange(3)}`;
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: unknown, message: string) => void warnings.push(message) };
  await (await Network.create("shop", { dataDir, listen, workers: 1, logger })).close();
  match(warnings.join(), /the backup in .*worker-1.restore is older than the data in use/);
  equal(existsSync(join(dataDir, "worker-0", "identity")), true);

  // A restore may wait for other members for a long time.
  warnings.length = 0;
  writeFileSync(join(dataDir, "worker-1", "last-used"), "");
  await (await Network.create("shop", { dataDir, listen, workers: 1, logger })).close();
  doesNotMatch(warnings.join(), /older than the data in use/);
});

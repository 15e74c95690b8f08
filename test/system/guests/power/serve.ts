// The guest's program. `POST /STORE/ID` writes, and `POST /backups` starts continuous backups, which print to the console.
import { execFileSync, spawn } from "node:child_process";
import { createServer } from "node:http";
import { openShop, type Store } from "./shop.ts";

const BACKUP = "/kit/project/node_modules/mosaik/dist/cli.js backup --all /mnt/backups --every 1s --json".split(" ");

const shop = await openShop("/mnt/data");
await shop.untilOnline();
// Without syncs, a cut would otherwise leave nothing that starts, and so not show that the checks notice a lost write.
if (process.env["LD_PRELOAD"] !== undefined) execFileSync("/busybox", ["sync"]);

createServer(async ({ url = "" }, response) => {
  const [, name, id] = url.split("/");
  if (name === "backups")
    spawn(process.execPath, [...process.execArgv, ...BACKUP, "--data-dir", "/mnt/data"], { stdio: "inherit" });
  else await shop.write[name as Store](Number(id));
  response.end();
}).listen(8080, () => console.log(`ready ${shop.nodeId}`));

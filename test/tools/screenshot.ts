// Takes the README's screenshot of `mosaik ui`, on a cluster of three real processes.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { buildPage, startMosaik } from "../cli/mosaik.ts";
import { program } from "../program.ts";
import { ROOT } from "../root.ts";
import { tool } from "./programs.ts";

const SECRET = "a secret for the screenshot";
/** Long enough for the group to form and for the write rate to settle. */
const WARM_UP_MS = 15_000;

const children: ChildProcess[] = [];
process.once("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

const { options, path } = program("test/cli/status-process.ts");
let bootstrap = "";
for (const name of ["shop-1", "shop-2", "shop-3"]) {
  const env = { ...process.env, MOSAIK_SECRET: SECRET };
  const node = fork(path, [name, bootstrap, "127.0.0.1:0", "quick"], { execArgv: options, env });
  children.push(node);
  const [address] = await once(node, "message");
  bootstrap ||= address;
}

buildPage();
const ui = startMosaik(["ui"], { env: { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_BOOTSTRAP: bootstrap } });
children.push(ui);
const [url] = await once(ui.stdout ?? ui, "data");

const browser = await chromium.launch({ executablePath: tool("chromium").path });
const page = await browser.newPage({ viewport: { width: 1280, height: 762 } });
await page.goto(String(url).trim());
await sleep(WARM_UP_MS);
await page.screenshot({ path: join(ROOT, "docs/dashboard.png") });
await browser.close();
process.exit(0);

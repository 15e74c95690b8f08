// Takes the README's screenshot of `mosaik ui`, after the leader of three real processes was killed.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { buildPage, startMosaik } from "../../features/cli/mosaik.ts";
import { Children, forkProgram, nextMessage } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "./programs.ts";

const SECRET = "a secret for the screenshot";
/** Long enough for the group to form, and for the chart to fill. */
const BEFORE_KILL_MS = 45_000;
const AFTER_KILL_MS = 20_000;

const children = new Children();
const folder = mkdtempSync(join(tmpdir(), "mosaik-screenshot-"));
process.once("exit", () => void children.killAll());

const env = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_BOOTSTRAP: "" };
const nodes = [];
for (const name of ["shop-1", "shop-2", "shop-3"]) {
  const own = { MOSAIK_LISTEN: "127.0.0.1:0", MOSAIK_DATA_DIR: join(folder, name) };
  const node = children.add(forkProgram("test/system/tools/screenshot-process.ts", [name], { ...env, ...own }));
  env.MOSAIK_BOOTSTRAP = [env.MOSAIK_BOOTSTRAP, await nextMessage<string>(node)].filter(Boolean).join();
  nodes.push(node);
}

buildPage();
const ui = startMosaik(["ui"], { env });
children.add(ui);
const [url] = await once(ui.stdout ?? ui, "data");

const browser = await chromium.launch({ executablePath: tool("chromium").path });
const page = await browser.newPage({ viewport: { width: 1280, height: 694 } });
await page.goto(String(url).trim());
await sleep(BEFORE_KILL_MS);
for (const node of nodes) {
  node.send("leads?");
  if (!(await nextMessage<boolean>(node))) continue;
  node.kill("SIGKILL");
  break;
}
await sleep(AFTER_KILL_MS);
await page.screenshot({ path: join(ROOT, "docs/dashboard.png"), fullPage: true });
await browser.close();
await children.killAll();
rmSync(folder, { recursive: true });
process.exit(0);

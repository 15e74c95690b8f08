// Takes the README's screenshot of `mosaik ui`, on a cluster of three real processes.
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { buildPage, startMosaik } from "../../features/cli/mosaik.ts";
import { Children, forkProgram, nextMessage } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "./programs.ts";

const SECRET = "a secret for the screenshot";
/** Long enough for the group to form and for the write rate to settle. */
const WARM_UP_MS = 15_000;

const children = new Children();
process.once("exit", () => void children.killAll());

let bootstrap = "";
for (const name of ["shop-1", "shop-2", "shop-3"]) {
  const args = [name, bootstrap, "127.0.0.1:0", "quick"];
  const node = children.add(forkProgram("test/features/cli/status-process.ts", args, { MOSAIK_SECRET: SECRET }));
  const address = await nextMessage<string>(node);
  bootstrap ||= address;
}

buildPage();
const ui = startMosaik(["ui"], { env: { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_BOOTSTRAP: bootstrap } });
children.add(ui);
const [url] = await once(ui.stdout ?? ui, "data");

const browser = await chromium.launch({ executablePath: tool("chromium").path });
const page = await browser.newPage({ viewport: { width: 1280, height: 694 } });
await page.goto(String(url).trim());
await sleep(WARM_UP_MS);
await page.screenshot({ path: join(ROOT, "docs/dashboard.png") });
await browser.close();
process.exit(0);

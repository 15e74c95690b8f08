// The page of `mosaik ui` through an outage of real processes: what it calls current, and the commands that it suggests.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { shellQuoted } from "../../../src/terminal/index.ts";
import { buildPage, startMosaik } from "../../features/cli/mosaik.ts";
import {
  Children,
  type Ended,
  endOf,
  forkProgram,
  freePort,
  freePorts,
  kill,
  nextMessage,
} from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { examine, LOOKS, open } from "./browser.ts";
import { tool } from "./programs.ts";

const MOSAIK_SECRET = "a secret for the test of an outage";
const NAMES = ["x2k9p", "m4t7q", "z8w3n"].map((suffix) => `checkout-api-7d9f8b6c5d-${suffix}`);

const folder = mkdtempSync(join(tmpdir(), "mosaik outage-"));
const children = new Children();
let addresses: readonly string[];
let nodes: readonly ChildProcess[];
let browser: Browser;
let ui: ChildProcess;
let page: Page;

/** Starts all nodes, and resolves once each has all orders. */
async function startNodes(roles: readonly string[]): Promise<void> {
  nodes = NAMES.map((name, at) => {
    const own = { MOSAIK_LISTEN: addresses[at], MOSAIK_DATA_DIR: join(folder, name) };
    const env = { MOSAIK_SECRET, MOSAIK_BOOTSTRAP: addresses.join(), ...own };
    return children.add(forkProgram("test/system/tools/dashboard-outage-process.ts", [name, roles[at] ?? ""], env));
  });
  await Promise.all(nodes.map((node) => nextMessage(node)));
}

function headline(text: string): Promise<void> {
  return page.locator("h1", { hasText: text }).waitFor();
}

async function textOf(locator: Locator): Promise<string> {
  return (await locator.textContent()) ?? "";
}

function rowsIn(section: string): Locator {
  return page.locator(`section[aria-labelledby=${section}] tbody tr`);
}

function writesChart(): Locator {
  return page.locator("figure", { hasText: "orders" }).locator(".ends").first();
}

/** Runs the page's command that starts with this text, in a shell that has only the secret. */
async function runSuggested(start: string): Promise<Ended> {
  const text = await textOf(page.locator(".command code", { hasText: start }).first());
  ok(!text.includes(MOSAIK_SECRET));
  const { options, path } = program("src/cli/index.ts");
  const mosaik = [process.execPath, ...options, path].map(shellQuoted).join(" ");
  const env = { PATH: process.env["PATH"], MOSAIK_SECRET };
  return endOf(
    spawn("sh", ["-c", `mosaik() { ${mosaik} "$@"; }; ${text}`], { env, stdio: ["ignore", "pipe", "pipe"] }),
  );
}

async function assertAllLastKnown(): Promise<void> {
  await headline("This data is out of date");
  const titles = await page.locator("h2").allTextContents();
  ok(titles.length >= 4);
  for (const title of titles) match(title, /last known at \d\d:\d\d:\d\d$/);
  doesNotMatch(await textOf(page.locator("main")), /latest/);
}

before(async () => {
  buildPage();
  addresses = (await freePorts(NAMES.length)).map((port) => `127.0.0.1:${port}`);
  await startNodes(["writer"]);
  ui = children.add(startMosaik(["ui", "--network", "shop", "--at", addresses[0] ?? ""], { env: { MOSAIK_SECRET } }));
  const [url] = await once(ui.stdout ?? ui, "data");
  browser = await chromium.launch({ executablePath: tool("chromium").path });
  ({ page } = await open(browser, String(url).trim()));
});
after(async () => {
  await children.killAll();
  await browser?.close();
  rmSync(folder, { recursive: true });
});

// The tests build on each other.
it("marks nothing in a healthy network, and everything while it is paused", async () => {
  await headline("Healthy");
  await writesChart()
    .filter({ hasText: /latest \d/ })
    .waitFor();
  match(await textOf(rowsIn("locks").locator("[data-label='Held for at least']")), /^\d+ s$/);
  doesNotMatch(await textOf(page.locator("main")), /last known/);
  await page.getByRole("button", { name: "Pause" }).click();
  await assertAllLastKnown();
  await examine(page, "paused", LOOKS.slice(0, 2));
  await page.getByRole("button", { name: "Pause" }).click();
  await headline("Healthy");
  doesNotMatch(await textOf(page.locator("main")), /last known/);
});

it("marks queues and locks as last known without a quorum", async () => {
  await Promise.all(nodes.slice(0, 2).map((node) => kill(node)));
  await headline("2 of 2 groups cannot accept writes");
  match(await textOf(rowsIn("queues")), /^Ada's carts\/mails +last known3/);
  equal(await rowsIn("locks").textContent(), `stock last knownteaAda's carts${NAMES[0]}–2`);
  match(await textOf(writesChart()), /last known/);
  await page.getByText("mosaik recover orders").waitFor();
  await examine(page, "no-quorum", LOOKS.slice(0, 2));
});

it("suggests commands that work, although the node of `--at` is dead", async () => {
  const { stdout } = await runSuggested("mosaik status 'Ada");
  match(stdout, /^Ada's carts\/mails \(last known\) +3 /m);
  match(stdout, new RegExp(`^Ada's carts/stock \\(last known\\) +tea +${NAMES[0]} +2$`, "m"));
  for (const group of ["orders", "'Ada"]) {
    const plan = await runSuggested(`mosaik recover ${group}`);
    match(plan.stdout, /1 of 3 voters is connected.*Nothing has been changed/s, plan.stderr);
  }
  equal(await page.getByText("On the host of").count(), 1);
});

it("keeps names and events once all nodes are dead, and calls no figure the latest", async () => {
  const events = async () => (await rowsIn("events").allTextContents()).map((text) => text.replace(/^.*? ago/, ""));
  await rowsIn("events").filter({ hasText: "became leader" }).first().waitFor();
  const more = page.locator("section[aria-labelledby=events] .more");
  if ((await more.count()) > 0) await more.click();
  const seen = await events();
  await kill(nodes[2] as ChildProcess);
  await headline("No node could be queried");
  const kept = await events();
  deepEqual(
    seen.filter((text) => !kept.includes(text)),
    [],
  );
  match(await textOf(writesChart()), /last known \d/);
  for (const name of NAMES) match(await textOf(rowsIn("nodes").filter({ hasText: name })), /unreachable for/);
  match((await runSuggested("mosaik doctor")).stdout, new RegExp(`✗ ${addresses[0]} `));
  await examine(page, "all-dead", LOOKS.slice(0, 2));
});

it("finds restarted nodes, and does not show their replay as writes", { timeout: 180_000 }, async () => {
  const highest = async () => /highest \d+/.exec(await textOf(writesChart()))?.[0];
  const highestBefore = await highest();
  await page.evaluate(`
    globalThis.rates = new Set();
    new MutationObserver(() => rates.add(document.querySelector("td[data-label='Writes/s']")?.textContent ?? "–"))
      .observe(document.body, { subtree: true, childList: true, characterData: true })`);
  // The address of `--at` stays dead.
  addresses = addresses.with(0, `127.0.0.1:${await freePort()}`);
  await startNodes(NAMES.map(() => "restarted"));
  // The line starts again after the gap of the outage.
  const line = page.locator("figure", { hasText: "orders" }).locator("path:not([class])").first();
  while (!/M.*M/.test((await line.getAttribute("d")) ?? ""))
    await page.locator(".seen", { hasNotText: await textOf(page.locator(".seen")) }).waitFor();
  match(await textOf(writesChart()), /latest 0,/);
  deepEqual(await page.evaluate("[...rates].sort()"), ["0", "–"]);
  equal(await highest(), highestBefore);
  await rowsIn("events").filter({ hasText: "Ada's carts" }).first().waitFor();
});

it("marks everything once the command has stopped, and keeps it through a pause", async () => {
  await kill(ui, "SIGTERM");
  await assertAllLastKnown();
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByText("Updates are paused").waitFor();
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByText("does not answer. Restart it").waitFor();
  await assertAllLastKnown();
});

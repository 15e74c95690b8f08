// Follows docs/guides/web-application.md with the pack and the newest libraries, from the installation to the second deploy.
import { deepEqual, equal, ok } from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "playwright-core";
import { freePorts } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { listOrders, logIn, type Order, placeOrder } from "../../system/examples/stock-client.ts";
import { tool } from "../../system/tools/programs.ts";
import { ShopProcesses, SLOTS } from "./application-processes.ts";
import { installWithNpm } from "./project.ts";
import { type RecipeProcess, until } from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

const LOOPBACK_ONLY = [
  "--disable-background-networking",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--no-proxy-server",
];
const ORDER_INTERVAL_MS = 100;
/** The shop lists 20 orders of each customer, so these are enough for a deploy of 200 seconds. */
const CUSTOMERS = 100;

export const APPLICATION: Trial = {
  name: "application",
  needsAllCores: true,
  async run({ folder, pack }) {
    const executablePath = tool("chromium").path;
    const project = join(folder, "application");
    await install(project, pack);

    await using shop = new ShopProcesses(project, await freePorts(6));
    const { chromium } = await import("playwright-core");
    await using browser = await chromium.launch({ executablePath, args: LOOPBACK_ONLY });
    try {
      await Promise.all(SLOTS.map((slot) => shop.start(slot)));
      const tabs = await openTabs(await browser.newContext(), shop);
      await orderTea(tabs, 1);

      const cookies: string[] = [];
      for (let at = 0; at < CUSTOMERS; at++) cookies.push(await logIn(shop.urlOf(at % 3), `customer-${at}`));
      await addColumn(project);
      const acknowledged = await orderDuring(shop, cookies, () => deploy(shop));
      // Without a reload, the tabs must still have their session, and get updates again.
      await orderTea(tabs, 2);
      await checkOrders(shop, [...cookies, await logIn(shop.urlOf(0), "ada")], acknowledged);
    } catch (error) {
      throw new Error(`${shop.printed.replace(/^shipping .*\n/gm, "")}\n${(error as Error).stack}`);
    }
  },
};

/** Returns the first code block of this language in a section of the guide. */
function blockOf(heading: string, language: string): string {
  const sections = readFileSync(join(ROOT, "docs/guides/web-application.md"), "utf8").split(/^## /m);
  const blocks = sections.find((text) => text.startsWith(`${heading}\n`))?.split("```");
  const block = blocks?.find((text) => text.startsWith(`${language}\n`));
  ok(block !== undefined, `the guide has no ${language} block under "${heading}"`);
  return block.slice(language.length);
}

const follow = (project: string, heading: string) => run(project, "bash", ["-ec", blockOf(heading, "sh")]);
const countMigrations = (project: string): number =>
  readdirSync(join(project, "drizzle")).filter((name) => name.endsWith(".sql")).length;

async function install(project: string, pack: string): Promise<void> {
  cpSync(join(ROOT, "examples/stock"), project, { recursive: true });
  writeFileSync(join(project, "package.json"), "{}");
  await installWithNpm(project, pack);
  await follow(project, "The first run");
  console.log((await run(project, "npm", ["ls", "--depth=0"])).stdout.trim());
  await follow(project, "Testing");
}

async function addColumn(project: string): Promise<void> {
  await follow(project, "The second deploy");
  equal(countMigrations(project), 1, "the example's migration does not match its schema");
  const path = join(project, "schema.ts");
  const column = blockOf("The second deploy", "typescript");
  writeFileSync(path, readFileSync(path, "utf8").replace("customer:", `${column}customer:`));
  await follow(project, "The second deploy");
  equal(countMigrations(project), 2);
}

/** Opens a tab on each process, and logs in only in the first. */
async function openTabs(context: BrowserContext, shop: ShopProcesses): Promise<Page[]> {
  for (const slot of SLOTS) {
    const tab = await context.newPage();
    // The page loads its orders once its stream is open, so only a live update can show a later order.
    const loaded = tab.waitForResponse((response) => response.url().endsWith("/orders") && response.ok());
    const open = async (): Promise<void> => {
      await tab.goto(shop.urlOf(slot));
      if (slot !== 0) return;
      await tab.getByLabel("Name").fill("ada");
      await tab.getByRole("button", { name: "Log in" }).click();
    };
    await Promise.all([loaded, open()]);
  }
  return context.pages();
}

/** Orders in one tab, and waits until all tabs show `count` shipped teas. */
async function orderTea(tabs: readonly Page[], count: number): Promise<void> {
  const ordering = tabs[count] as Page;
  await ordering.getByLabel("Item").selectOption("tea");
  await ordering.getByRole("button", { name: "Order" }).click();
  for (const tab of tabs) {
    await tab
      .getByText("tea: shipped")
      .nth(count - 1)
      .waitFor();
    equal(await tab.getByRole("listitem").count(), count);
  }
}

async function deploy(shop: ShopProcesses): Promise<void> {
  for (const slot of SLOTS) {
    // Each mix of old and new processes ships some orders.
    const before = shipmentsOf(shop).length;
    await until(async () => shipmentsOf(shop).length >= before + 20);
    await shop.stop(slot);
    await shop.start(slot);
  }
}

/** Orders at a steady rate, however slow the responses are. @returns the ids of the acknowledged orders */
async function orderDuring(
  shop: ShopProcesses,
  cookies: readonly string[],
  work: () => Promise<void>,
): Promise<string[]> {
  const acknowledged: string[] = [];
  const failures: string[] = [];
  const order = async (number: number): Promise<void> => {
    const { url, child } = [...shop.serving.values()][number % shop.serving.size] as RecipeProcess;
    const reply = await placeOrder(url, cookies[number % cookies.length] as string, "cocoa").catch(String);
    const isTurnedAway = child.killed && /^(503 Service Unavailable|TypeError: fetch failed)$/.test(reply);
    if (reply.startsWith("201 ")) acknowledged.push(reply.slice(4));
    else if (!isTurnedAway) failures.push(reply);
  };
  const sent: Promise<void>[] = [];
  const timer = setInterval(() => sent.push(order(sent.length)), ORDER_INTERVAL_MS);
  await work().finally(() => clearInterval(timer));
  await Promise.all(sent);
  deepEqual(failures, []);
  console.log(`${acknowledged.length} of ${sent.length} orders were acknowledged; the rest went to a closing process`);
  return acknowledged;
}

const shipmentsOf = (shop: ShopProcesses): string[] => shop.printed.match(/(?<=^shipping \w+ for order )\S+/gm) ?? [];

/** Stops the shop, and checks that it has stored exactly the acknowledged orders and the two teas, and shipped each once. */
async function checkOrders(
  shop: ShopProcesses,
  cookies: readonly string[],
  acknowledged: readonly string[],
): Promise<void> {
  const stored: Order[] = [];
  for (const [at, cookie] of cookies.entries())
    await until(async () => {
      const orders = await listOrders(shop.urlOf(at % 3), cookie);
      const areShipped = orders.every(({ status }) => status === "shipped");
      if (areShipped) stored.push(...orders);
      return areShipped;
    });
  await Promise.all(SLOTS.map((slot) => shop.stop(slot)));
  const ids = stored.map(({ id }) => id);
  deepEqual(
    acknowledged.filter((id) => !ids.includes(id)),
    [],
    "acknowledged orders were lost",
  );
  equal(ids.length, acknowledged.length + 2, "a closing process stored an order without acknowledging it");
  deepEqual(shipmentsOf(shop).sort(), ids.sort());
  deepEqual(new Set(stored.map(({ carrier }) => carrier)), new Set(["post"]));
}

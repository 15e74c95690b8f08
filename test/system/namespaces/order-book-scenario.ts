// The program of order-book.tools.ts. It has its own loopback, so it uses the ports and the nginx settings of the example's README.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium, type Page } from "playwright-core";
import { Children, kill } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "../tools/programs.ts";
import { findNginx } from "../tools/proxy-programs.ts";

const PROXY = "http://127.0.0.1:8080";
const NODES = [1, 2, 3];
const CALLERS = 32;
const ORDERS_PER_STEP = 60;
const WAIT_MS_MAX = 120_000;
/** A folder for pictures of the page. Without it none are taken. */
const PICTURES = process.env["MOSAIK_SCREENSHOTS"];

interface Listing {
  readonly orders: readonly { readonly id: number; readonly trader: string }[];
  readonly next?: number;
}

const folder = mkdtempSync(join(tmpdir(), "mosaik-order-book-"));
const children = new Children();
const nodes = new Map<number, ChildProcess>();
/** The id in the answer to each order, by its trader. Each order has a different trader. */
const answered = new Map<string, number>();
let orderCount = 0;
let retries = 0;

/** The kernel kills the program if this process dies. */
function start(command: readonly string[], env: NodeJS.ProcessEnv): ChildProcess {
  const options = { cwd: ROOT, env: { ...process.env, ...env } };
  return children.add(
    spawn("setpriv", ["--pdeathsig", "KILL", ...command], { ...options, stdio: ["ignore", "ignore", 2] }),
  );
}

async function until<T>(what: string, probe: () => Promise<T | undefined | false>): Promise<T> {
  for (const endMs = performance.now() + WAIT_MS_MAX; performance.now() < endMs; await sleep(100)) {
    const found = await probe().catch(() => undefined);
    if (found !== undefined && found !== false) return found;
  }
  throw new Error(`waited in vain for ${what}`);
}

async function startNodes(numbers: readonly number[]): Promise<void> {
  const { options, path } = program("examples/order-book/main.ts");
  for (const n of numbers) {
    const env = {
      PORT: `808${n}`,
      MOSAIK_LISTEN: `127.0.0.1:700${n}`,
      MOSAIK_BOOTSTRAP: NODES.map((other) => `127.0.0.1:700${other}`).join(),
      MOSAIK_DATA_DIR: join(folder, `data-${n}`),
      MOSAIK_SECRET: "a secret for the test of the order book",
      MOSAIK_EXPECT: "3",
      MOSAIK_LOG: "error",
    };
    nodes.set(n, start([process.execPath, ...options, path], env));
  }
  for (const n of numbers) await until(`node ${n}`, async () => (await fetch(`http://127.0.0.1:808${n}/readyz`)).ok);
}

/** Besides the README's lines, it sets only what nginx needs to run as one process in `folder`. */
async function startNginx(): Promise<void> {
  const block = /```nginx\n(.*?)```/s.exec(readFileSync(join(ROOT, "examples/order-book/README.md"), "utf8"))?.[1];
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const main = "user root; daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}";
  writeFileSync(join(folder, "nginx.conf"), `${main} http { ${paths.join(" ")} access_log off; ${block} }`);
  const { path, env } = findNginx();
  start([path, "-p", folder, "-c", join(folder, "nginx.conf")], env);
  await until("nginx", async () => (await fetch(`${PROXY}/readyz`)).ok);
}

function findLeader(): Promise<number> {
  const check = async (n: number): Promise<number> => {
    ok(((await (await fetch(`http://127.0.0.1:808${n}/status`)).json()) as { isLeader: boolean }).isLeader);
    return n;
  };
  return until("a leader", () => Promise.any(NODES.map(check)));
}

/** Places one order after another, and repeats each with its key until it has an answer. */
async function keepOrdering(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const count = orderCount++;
    const trader = `trader_${count}`;
    const order = { trader, side: count % 2 === 0 ? "ask" : "bid", price: 100, quantity: 1 };
    const headers = { "content-type": "application/json", "idempotency-key": `key-${count}` };
    const [status, body] = await until(`the order of ${trader}`, async () => {
      retries++;
      const response = await fetch(`${PROXY}/orders`, { method: "POST", headers, body: JSON.stringify(order) });
      const text = await response.text();
      return response.status < 502 && ([response.status, text] as const);
    });
    retries--;
    equal(status, 201, body);
    answered.set(trader, JSON.parse(body).id);
  }
}

/** The callers rest between the kills, because the example lists only its last 10,000 orders. */
async function whileOrdering<T>(work: () => Promise<T>): Promise<T> {
  const stop = new AbortController();
  const callers = Array.from({ length: CALLERS }, () => keepOrdering(stop.signal));
  const [result] = await Promise.all([work().finally(() => stop.abort()), ...callers]);
  return result;
}

async function untilMoreOrders(): Promise<void> {
  const goal = answered.size + ORDERS_PER_STEP;
  await until("more orders", async () => answered.size >= goal);
}

async function listOrders(): Promise<Listing["orders"]> {
  const orders: Listing["orders"][number][] = [];
  let url: string | undefined = `${PROXY}/orders?limit=100`;
  while (url !== undefined) {
    const from: string = url;
    const { next, ...page }: Listing = await until("a page", async () => {
      const response = await fetch(from);
      return response.ok && ((await response.json()) as Listing);
    });
    orders.push(...page.orders);
    url = next === undefined ? undefined : `${PROXY}/orders?limit=100&before=${next}`;
  }
  return orders;
}

/** Waits until the page is live, and shows at least the orders that have been answered so far. */
async function untilPageIsCurrent(page: Page): Promise<number> {
  const goal = answered.size;
  return until(`the page to show ${goal} orders`, async () => {
    const count = Number(/^Orders: (\d+)/.exec((await page.textContent("#summary")) ?? "")?.[1]);
    return count >= goal && (await page.textContent("#connection")) === "live" && count;
  });
}

async function takePicture(page: Page, scene: string): Promise<void> {
  if (PICTURES !== undefined)
    await page.screenshot({ path: join(PICTURES, `order-book-${scene}.png`), fullPage: true });
}

/** Kills the leader twice, and then any node that is left, so that the page loses its own one too. */
async function killNodes(page: Page): Promise<void> {
  const unharmed = new Set(NODES);
  for (let round = 0; unharmed.size > 0; round++) {
    const victim = await whileOrdering(async () => {
      await untilMoreOrders();
      const node = round < 2 ? await findLeader() : ([...unharmed][0] as number);
      await kill(nodes.get(node) as ChildProcess);
      await untilMoreOrders();
      return node;
    });
    unharmed.delete(victim);
    await untilPageIsCurrent(page);
    await startNodes([victim]);
  }
}

/** The page admits an outage, and an order from its form is placed once the group is back. */
async function loseQuorum(page: Page): Promise<void> {
  const victims = NODES.slice(0, 2);
  await Promise.all(victims.map((n) => kill(nodes.get(n) as ChildProcess)));
  await page.click("button");
  await page.locator("#connection", { hasText: "reconnecting" }).waitFor();
  await takePicture(page, "outage");
  await startNodes(victims);
  await page.locator("#answer", { hasText: "Placed order" }).waitFor();
  answered.set("ada", Number(/\d+/.exec((await page.textContent("#answer")) ?? "")));
}

try {
  await startNodes(NODES);
  await startNginx();
  await using browser = await chromium.launch({ executablePath: tool("chromium").path });
  const page = await browser.newPage({ viewport: { width: 900, height: 700 } });
  page.setDefaultTimeout(WAIT_MS_MAX);
  const errors: Error[] = [];
  page.on("pageerror", (error) => errors.push(error));
  let streams = 0;
  page.on("request", (request) => (streams += Number(request.url().endsWith("/market"))));
  await page.goto(PROXY);
  // This one small event arrives only if nginx does not buffer it.
  equal(await untilPageIsCurrent(page), 0);

  await killNodes(page);
  ok(retries > 0 && streams > 1, `${retries} retries and ${streams} streams: the kills disturbed nothing`);
  await loseQuorum(page);

  const orders = await listOrders();
  equal(orders.length, answered.size, "each order counts once");
  deepEqual(new Map(orders.map(({ trader, id }) => [trader, id])), answered);
  equal(await untilPageIsCurrent(page), answered.size);
  await takePicture(page, "recovered");
  deepEqual(errors, []);
  console.log(`${answered.size} orders, ${retries} retries, ${streams} event streams`);
} finally {
  await children.killAll();
  rmSync(folder, { recursive: true });
}

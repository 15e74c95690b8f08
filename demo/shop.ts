/**
 * The demo of `examples/shop`. Three processes take orders over HTTP, and the leader is killed under load. Finally, the demo checks on each
 * surviving node that every supplied item is in stock or in an order, and that every order is in its last acknowledged state.
 *
 *   npm run demo -- --shop [--json] [--delete-one]
 *
 * `--delete-one` removes one item from a node's reported stock, to prove that the check would notice. Exit codes are those of the main demo.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { count, seconds } from "./dashboard.ts";
import { ShopNode } from "./shop-node.ts";
import { type Books, isShopGood, judgeShop, type ShopVerdict } from "./shop-verdict.ts";
import { LiveShow, lineShow } from "./show.ts";

const SUPPLIED = { apples: 200, bread: 100, cheese: 50, dates: 10 };
const ITEMS = Object.keys(SUPPLIED);
const CUSTOMERS_PER_NODE = 4;
/** Acknowledged before the kill, and after it. */
const ORDERS = 300;
const VIEW_EVERY_MS = 250;
const RETRY_MS = 50;

const { json, deleteOne } = options();
const isLive = !json && process.stdout.isTTY && process.env["TERM"] !== "dumb";
const show = isLive ? new LiveShow(process.stdout, !process.env["NO_COLOR"]) : lineShow(json);
const nodes: ShopNode[] = [];
/** The last acknowledged state of each order. */
const acknowledged = new Map<string, string>();
const sent = new Set<string>();
let isOpen = true;
let killedMs: number | undefined;
let failoverMs: number | undefined;

for (const [signal, code] of [
  ["SIGINT", 130],
  ["SIGTERM", 143],
] as const) {
  process.on(signal, () => quit(code));
}
try {
  quit(isShopGood(await play()) ? 0 : 1);
} catch (error) {
  show.end();
  console.error(error);
  quit(3);
}

async function play(): Promise<ShopVerdict> {
  const startedMs = performance.now();
  await start();
  const formationMs = Math.round(performance.now() - startedMs);
  show.say(`three shop nodes were ready after ${seconds(formationMs)}`, { type: "formed", formationMs }, "good");

  for (const [item, pieces] of Object.entries(SUPPLIED)) {
    const { ok } = await nodes[0]!.ask("POST", `/stock/${item}?add=${pieces}`);
    if (!ok) throw new Error(`failed to restock ${item}`);
  }
  const customers = nodes.flatMap((node) =>
    Array.from({ length: CUSTOMERS_PER_NODE }, (_, at) => shopAt(node, `${node.name}-${at}`)),
  );
  const serving = Promise.all(customers);
  await Promise.race([untilAcknowledged(ORDERS), serving]);
  await killLeader();
  await Promise.race([untilAcknowledged(acknowledged.size + ORDERS), serving]);
  isOpen = false;
  await serving;
  return conclude(formationMs);
}

/** The others bootstrap from the first node's address. */
async function start(): Promise<void> {
  const secret = randomBytes(24).toString("base64url");
  for (const name of ["ada", "bob", "cyd"]) show.set(name, { state: "starting" });
  const first = await ShopNode.start("ada", secret, []);
  nodes.push(first);
  const { addresses } = await first.status();
  nodes.push(...(await Promise.all(["bob", "cyd"].map((name) => ShopNode.start(name, secret, addresses)))));
  for (const node of nodes) void showNode(node);
  await Promise.all(nodes.map((node) => node.ready()));
}

async function showNode(node: ShopNode): Promise<void> {
  while (node.isAlive) {
    const view = await node.view().catch(() => undefined);
    if (node.isAlive && view !== undefined) show.set(node.name, { state: "alive", view });
    await sleep(VIEW_EVERY_MS);
  }
}

async function killLeader(): Promise<void> {
  const leader = await findLeader();
  killedMs = performance.now();
  leader.kill();
  show.set(leader.name, { state: "killed" });
  const fields = { type: "killed", leader: leader.name };
  show.say(`killed the leader, ${leader.name} (kill -9), after ${count(acknowledged.size)} orders`, fields, "bad");
}

async function findLeader(): Promise<ShopNode> {
  for (;;) {
    for (const node of nodes) if ((await node.status()).isLeader) return node;
    await sleep(RETRY_MS);
  }
}

/** One customer, who orders until the shop is sold out, then cancels an order, and so on. */
async function shopAt(home: ShopNode, customer: string): Promise<void> {
  const { headers } = await request(home, "POST", `/login/${customer}`);
  const cookie = headers.getSetCookie()[0]?.replace(/;.*/, "") ?? "";
  const open: string[] = [];
  for (let number = 1; isOpen; number++) {
    const begunMs = performance.now();
    const id = `${customer}-${number}`;
    const item = ITEMS[Math.floor(Math.random() * ITEMS.length)];
    sent.add(id);
    const { status } = await request(home, "PUT", `/orders/${id}?item=${item}&count=${1 + (number % 3)}`, cookie);
    if (status === 200) {
      acknowledged.set(id, "ordered");
      open.push(id);
      show.acknowledged(home.name, 1);
    }
    const returned = status === 409 ? open.shift() : undefined;
    if (returned !== undefined) {
      await request(home, "DELETE", `/orders/${returned}`, cookie);
      acknowledged.set(returned, "cancelled");
    }
    if (killedMs !== undefined && begunMs > killedMs && failoverMs === undefined) {
      failoverMs = Math.round(performance.now() - killedMs);
      show.say(`orders resumed after ${seconds(failoverMs)}`, { type: "recovered", failoverMs }, "good");
    }
  }
}

/** Retries until a node responds, starting with the customer's node. All requests are idempotent. */
async function request(home: ShopNode, method: string, path: string, cookie?: string): Promise<Response> {
  for (;;) {
    const node = home.isAlive ? home : nodes.find(({ isAlive }) => isAlive);
    if (node === undefined) throw new Error("all shop nodes are down");
    const response = await node.ask(method, path, cookie).catch(() => undefined);
    await response?.arrayBuffer().catch(() => undefined);
    if (response !== undefined && response.status < 500) {
      if (response.ok || response.status === 409) return response;
      throw new Error(`${method} ${path}: ${response.status}`);
    }
    await sleep(RETRY_MS);
  }
}

async function untilAcknowledged(orders: number): Promise<void> {
  while (acknowledged.size < orders) await sleep(RETRY_MS);
}

async function conclude(formationMs: number): Promise<ShopVerdict> {
  const living = nodes.filter(({ isAlive }) => isAlive);
  const books = await Promise.all(
    living.map(
      async (node): Promise<Books> => ({ stock: await node.read("/stock"), orders: await node.read("/orders") }),
    ),
  );
  if (deleteOne) books[0] = { ...books[0]!, stock: { ...books[0]!.stock, apples: books[0]!.stock["apples"]! - 1 } };
  const verdict = judgeShop(SUPPLIED, acknowledged, sent, books);
  const isGood = isShopGood(verdict);
  const { lost, stockMade, stockLost } = verdict;
  show.conclude({ lost, duplicated: stockMade, isGood });
  const text = `${count(verdict.acknowledged)} orders: ${lost} lost; stock: ${stockMade} duplicated, ${stockLost} lost`;
  show.say(isGood ? text : `FAILED: ${text}`, { type: "verdict", isGood, ...verdict }, isGood ? "good" : "bad");
  show.end();
  console.log(JSON.stringify({ ...verdict, formationMs, failoverMs }));
  return verdict;
}

function quit(code: number): never {
  show.end();
  for (const node of nodes) node.kill();
  process.exit(code);
}

function options(): { json: boolean; deleteOne: boolean } {
  try {
    const { values } = parseArgs({ options: { json: { type: "boolean" }, "delete-one": { type: "boolean" } } });
    return { json: values.json === true, deleteOne: values["delete-one"] === true };
  } catch (error) {
    console.error(`${(error as Error).message}\nusage: npm run demo -- --shop [--json] [--delete-one]`);
    process.exit(2);
  }
}

// The load: a closed loop of browsers and gateway clients. A failed request is only counted, because members crash and the host may be slow.
// One that fails during a graceful restart counts as lost, which fails the run.
import { randomInt, randomUUID } from "node:crypto";
import { type IncomingMessage, request } from "node:http";
import { createHistogram } from "node:perf_hooks";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "mosaik/client";
import type { Counts, Phase } from "../sample.ts";
import { Carts, Checkouts, GATEWAY_TOKEN, IS_STEADY } from "./definitions.ts";
import { addToSamples, onPhase } from "./probe.ts";

const CUSTOMERS = 32;
const TIMEOUT_MS = 30_000;
const PAUSE_AFTER_FAILURE_MS = 50;
/** The longest time that a customer waits between two requests of a steady run. */
const THINK_MS_MAX = 1_500;

interface Customer {
  readonly name: string;
  cookie: string;
}

type Operation = (customer: Customer) => Promise<unknown>;

const [shops = [], gateways = []] = process.argv.slice(2).map((urls) => urls.split(","));
const pick = <T>(items: readonly T[]): T => items[randomInt(items.length)] as T;
const client = connect(gateways, { token: GATEWAY_TOKEN });
const [carts, checkouts] = [client.collection(Carts), client.collection(Checkouts)];

const phases: Phase["kind"][] = ["running"];
let inService = shops;
onPhase(({ kind, url }) => {
  phases.push(kind);
  inService = shops.filter((shop) => kind !== "graceful" || shop !== url);
});

/** Like a load balancer, it tries the first member, which always runs, if another one does not listen. */
function open(customer: Customer, path: string, body?: object, url = pick(inService)): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const headers = { cookie: customer.cookie, "content-type": "application/json" };
    const sent = request(url + path, { method: body ? "POST" : "GET", headers, timeout: TIMEOUT_MS }, resolve);
    sent.on("timeout", () => sent.destroy(new Error("timed out")));
    sent.on("error", (error: NodeJS.ErrnoException) =>
      error.code === "ECONNREFUSED" && url !== shops[0] ? resolve(open(customer, path, body, shops[0])) : reject(error),
    );
    sent.end(body && JSON.stringify(body));
  });
}

async function send(customer: Customer, path: string, body?: object): Promise<void> {
  const response = await open(customer, path, body);
  const { statusCode = 0, headers } = response;
  customer.cookie = statusCode === 401 ? "" : (headers["set-cookie"]?.[0]?.split(";")[0] ?? customer.cookie);
  const reply = await text(response);
  if (statusCode >= 300) throw new Error(`${statusCode} ${reply}`);
}

async function openEvents(customer: Customer): Promise<void> {
  const response = await open(customer, "/events");
  for await (const _ of response) break;
  if (response.statusCode !== 200) throw new Error(`${response.statusCode}`);
}

async function useNewClient({ name }: Customer): Promise<void> {
  await using brief = connect(gateways, { token: GATEWAY_TOKEN });
  const own = brief.collection(Carts);
  await own.set(name, "tea");
  for await (const _ of own.watch({ initial: true, signal: AbortSignal.timeout(TIMEOUT_MS) })) break;
}

/** Each operation, and how often it occurs in 200 requests. */
const OPERATIONS = {
  items: [69, (customer) => send(customer, "/items")],
  orders: [10, (customer) => send(customer, "/orders")],
  order: [8, (customer) => send(customer, "/orders", { item: pick(["coffee", "cocoa"]) })],
  // A login replaces the customer's previous session.
  login: [4, (customer) => send(customer, "/login", { name: customer.name })],
  events: [2, openEvents],
  view: [24, (customer) => send(customer, "/view")],
  reminder: [1, (customer) => send(customer, "/reminder")],
  quote: [24, (customer) => send(customer, "/quote")],
  click: [24, (customer) => send(customer, "/click")],
  setting: [2, (customer) => send(customer, "/setting")],
  health: [4, (customer) => send(customer, "/readyz")],
  metrics: [1, (customer) => send(customer, "/metrics")],
  cart: [22, ({ name }) => carts.set(name, randomUUID()).then(() => carts.get(name))],
  lock: [4, () => checkouts.run(randomUUID(), () => {}, { timeoutMs: TIMEOUT_MS })],
  "new-client": [1, useNewClient],
} satisfies Record<string, [number, Operation]>;
type Name = keyof typeof OPERATIONS;

const names = Object.keys(OPERATIONS) as Name[];
const mix = names.flatMap((name) => Array<Name>(OPERATIONS[name][0]).fill(name));
const requests = Object.fromEntries(names.map((name) => [name, { ok: 0, failed: 0 }])) as Record<Name, Counts>;
const latencyNs = createHistogram();
let lostRequests = 0;

async function browse(customer: Customer): Promise<never> {
  for (;;) {
    const name = customer.cookie === "" ? "login" : pick(mix);
    const startNs = process.hrtime.bigint();
    const firstPhase = phases.length - 1;
    try {
      await OPERATIONS[name][1](customer).finally(() => latencyNs.record(process.hrtime.bigint() - startNs));
      requests[name].ok++;
    } catch (error) {
      requests[name].failed++;
      const during = phases.slice(firstPhase);
      if (during.includes("graceful") && !during.includes("crash")) lostRequests++;
      console.error(`${new Date().toISOString()} ${name} (${during}): ${error}`);
      await sleep(PAUSE_AFTER_FAILURE_MS);
    }
    if (IS_STEADY) await sleep(randomInt(THINK_MS_MAX));
  }
}

addToSamples(() => {
  const latencyMs = { p50: latencyNs.percentile(50) / 1e6, p99: latencyNs.percentile(99) / 1e6 };
  latencyNs.reset();
  return { requests, lostRequests, latencyMs };
});
for (let at = 0; at < CUSTOMERS; at++) void browse({ name: `customer-${at}`, cookie: "" });

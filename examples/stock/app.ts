// The HTTP side of the shop: sessions, the rate limit, routes and live updates.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import cookie from "@fastify/cookie";
import rateLimit from "@fastify/rate-limit";
import session from "@fastify/session";
import Fastify, { type FastifyInstance, type FastifyRequest } from "fastify";
import type { Network } from "mosaik";
import { fastifyRateLimitStore, sessionStore } from "mosaik/adapters";
import { closeServer, eventStream, handler } from "mosaik/http";
import { handleError } from "./errors.ts";
import { OrderChanges, type Shop } from "./shop.ts";

declare module "fastify" {
  interface Session {
    customer?: string;
  }
}

export interface AppOptions {
  cookieSecret: string;
  requestsPerMinute: number;
  /** The addresses of your load balancers, such as "10.0.0.0/8". */
  trustProxy?: string | undefined;
}

const PAGE = readFileSync(join(import.meta.dirname, "index.html"));

export async function buildApp(network: Network, shop: Shop, options: AppOptions): Promise<FastifyInstance> {
  const app = Fastify({
    logger: { level: "warn" },
    trustProxy: options.trustProxy ?? false,
    return503OnClosing: false,
  });
  app.setErrorHandler(handleError);
  app.addHook("onRequest", handler(network)); // first, so that health checks bypass the plugins

  // Any visitor can add entries to this group, so it holds no jobs.
  const web = network.collections.join("web", { maxBytes: 16 * 2 ** 20 });
  await app.register(rateLimit, {
    store: fastifyRateLimitStore(web, { name: "fastify-rate-limit" }),
    max: options.requestsPerMinute,
  });
  await app.register(cookie);
  await app.register(session, {
    store: sessionStore(session.MemoryStore, web),
    secret: options.cookieSecret,
    saveUninitialized: false,
    rolling: false,
    cookie: { secure: "auto", sameSite: "lax", maxAge: 86_400_000 },
  });

  addRoutes(app, shop);
  addLiveUpdates(app, network);
  // Register this plugin last, so that its hook runs after those of other plugins.
  app.register(async (last) => {
    last.addHook("preClose", () => closeServer(app.server, { timeoutMs: 8_000 })); // Fastify fails a hook after 10 s
  });
  return app;
}

function addRoutes(app: FastifyInstance, shop: Shop): void {
  app.get("/", (_request, reply) => reply.type("text/html").send(PAGE));
  app.get("/items", () => shop.listItems());
  app.get("/orders", (request) => shop.listOrders(customerOf(request)));

  app.post<{ Body: { name: string } }>("/login", bodyWith("name"), async (request) => {
    // A real shop checks a password here.
    await request.session.regenerate();
    request.session.customer = request.body.name;
    return { message: `Hello, ${request.body.name}.` };
  });

  app.post<{ Body: { item: string } }>("/orders", bodyWith("item"), async (request, reply) => {
    const id = await shop.placeOrder(customerOf(request), request.body.item);
    if (id === undefined) return reply.code(409).send({ message: "Sold out." });
    return reply.code(201).send({ id, message: "Thank you." });
  });
}

function addLiveUpdates(app: FastifyInstance, network: Network): void {
  const changes = network.topics.open(OrderChanges);
  app.get("/events", async (request) => {
    const subscription = await changes.subscribe(customerOf(request), { lossNotices: true });
    return eventStream(subscription, () => "changed");
  });
}

function customerOf({ session: { customer } }: FastifyRequest): string {
  if (customer === undefined) throw Object.assign(new Error("Please log in."), { statusCode: 401 });
  return customer;
}

/** Returns route options that require a JSON body with one short string. */
function bodyWith(field: string) {
  const properties = { [field]: { type: "string", minLength: 1, maxLength: 40 } };
  return { schema: { body: { type: "object", required: [field], properties } } };
}

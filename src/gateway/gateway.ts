import { type Deadline, type Handle, wrongCall } from "../env/index.ts";
import type { HttpHandler } from "../http/index.ts";
import { GatewayCore } from "./core.ts";
import { FetchExchange } from "./fetch-exchange.ts";
import { NodeExchange } from "./node-http.ts";
import type { GatewayOptions } from "./options.ts";
import { failureText } from "./reply.ts";
import { READ_ONLY_HEADER, type SqlRoute, sqlFailureText } from "./sql-routes.ts";

/**
 * Answers `POST` at any path, and passes other requests to `next`. `close` ends waits and watches, so that clients move
 * on. Closing a Node server ends those of that server within a second.
 *
 * In an application, give it a path:
 *
 * - Express: `app.use("/mosaik", handler)`
 * - Fastify: `app.post("/mosaik", { onRequest: handler }, () => {})`
 * - Hono: `app.post("/mosaik", (c) => handler.fetch(c.req.raw, c.env))`
 */
export interface Gateway extends HttpHandler, Handle {
  /**
   * The same gateway for Hono, Next.js and Bun. Other methods than `POST` get status 405.
   *
   * @param context - the server's second argument, which is `c.env` in Hono. With it, the gateway notices that
   * `@hono/node-server` closes, and lifts Bun's idle timeout for this request
   */
  readonly fetch: (request: Request, context?: unknown) => Promise<Response>;
}

const ONLY_POST = { allow: "POST", "content-type": "application/json" };

/**
 * Returns a request handler that serves collections to `mosaik/client` and any HTTP client:
 * `createServer(gateway({ group, collections, token }))`. Mount it ahead of any body parser, or the limits and rounding
 * of Express's or Fastify's parser apply. With `databases`, it also serves SQL to libsql's clients. It closes with its
 * group, or without one, with its first database.
 *
 * @throws `bad-option`: neither `token` nor `authorize` is set, or a name occurs twice
 */
export function gateway(options: GatewayOptions): Gateway {
  const core = new GatewayCore(options);
  const close = (wait?: Deadline): Promise<void> => core.close(wait);
  const members = { fetch: fetchHandlerOf(core), close, closed: core.closed, [Symbol.asyncDispose]: () => close() };
  return Object.assign(nodeHandlerOf(core), members);
}

function nodeHandlerOf(core: GatewayCore): HttpHandler {
  return (request, response, next) => {
    const incoming = "raw" in request ? request.raw : request;
    if (typeof incoming.on !== "function")
      throw wrongCall("request", "a gateway expects the arguments of `node:http`; for a `Request`, call its `fetch`");
    const outgoing = "raw" in response ? response.raw : response;
    const sql = core.sqlRoutes.routeOf(incoming.url, READ_ONLY_HEADER in incoming.headers);
    if (incoming.method !== "POST" && next !== undefined && !isVersionCheck(incoming.method, sql)) return next();
    if ("hijack" in response) response.hijack();
    if (isVersionCheck(incoming.method, sql)) return void outgoing.end();
    if (incoming.method === "POST")
      return void core.handle(
        Object.assign(new NodeExchange(core.env, incoming, outgoing, Reflect.get(request, "body")), { sql }),
      );
    outgoing.writeHead(405, ONLY_POST);
    outgoing.end(onlyPostText(sql));
  };
}

function fetchHandlerOf(core: GatewayCore): Gateway["fetch"] {
  return async (request, context) => {
    if (typeof request?.headers?.get !== "function") {
      const fix = "in Hono, pass `c.req.raw`; for `node:http`, Express and Fastify, use the gateway itself";
      throw wrongCall("request", `a gateway's \`fetch\` expects a \`Request\`: ${fix}`);
    }
    const sql = core.sqlRoutes.routeOf(request.url, request.headers.get(READ_ONLY_HEADER) !== null);
    if (isVersionCheck(request.method, sql)) return new Response(null);
    if (request.method !== "POST") return new Response(onlyPostText(sql), { status: 405, headers: ONLY_POST });
    return new Promise(
      (resolve) => void core.handle(Object.assign(new FetchExchange(request, context, resolve), { sql })),
    );
  };
}

/** libsql's clients ask without a token whether a version of the protocol is supported. */
function isVersionCheck(method: string | undefined, sql: SqlRoute | undefined): boolean {
  return method === "GET" && sql?.name !== undefined && sql.path === undefined;
}

function onlyPostText(sql: SqlRoute | undefined): string {
  const error = wrongCall("method", "a mosaik gateway answers only `POST`");
  return sql === undefined ? failureText(error) : sqlFailureText(405, error.message);
}

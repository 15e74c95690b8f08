import type { Server as HttpServer, IncomingMessage, ServerResponse } from "node:http";
import type { Http2Stream } from "node:http2";
import type { Server } from "node:net";
import { checkOptions, checkTimeout, closeTimeoutOf, type Env, endsWithin, realEnv, wrongCall } from "../env/index.ts";
import { connectionsOf, type HttpConnection, isHttp2, sentHeaderOf, sessionOf } from "./connections.ts";
import { endEventStream, STREAM_ID_HEADER } from "./event-stream.ts";

const TIMEOUT_MS = 10_000;
/** A request that is already on its way arrives within this time, so an idle connection stays open that long. */
const GRACE_MS = 500;

/**
 * The connections whose HTTP/2 session was closed before its first request, so they need not wait for their client to
 * disconnect. Any other may still have a response in the kernel or on the way. If it were destroyed, the client's next
 * WINDOW_UPDATE would cause a reset, which discards the rest.
 */
const UNUSED = new WeakSet<HttpConnection>();

/** HTTP/2 servers lack these methods. */
type AnyServer = Server & Partial<Pick<HttpServer, "closeAllConnections" | "closeIdleConnections">>;

/**
 * Closes an HTTP, HTTPS or HTTP/2 server gracefully, and resolves once its last connection has closed.
 *
 * The server stops listening, and answers the requests in flight with `Connection: close`. An idle connection gets half
 * a second for one last request. HTTP/2 clients get GOAWAY, and each `eventStream` of this server ends. Other event
 * streams and WebSockets stay open until the timeout, so end them yourself.
 *
 * @example
 * const server = createServer(handler(network)).listen(9090);
 * process.once("SIGTERM", () => closeServer(server).then(() => network.close()));
 *
 * @param server - in Express, the result of `app.listen()`. In Fastify, `app.server`
 * @param options - `timeoutMs` is the time after which the remaining connections are destroyed. Default: 10 seconds
 * @throws `bad-option`
 */
export async function closeServer(
  server: Server,
  options: { readonly timeoutMs?: number | undefined } = {},
): Promise<void> {
  if (typeof Reflect.get(Object(server), "getConnections") !== "function") {
    const fix = "in Express, pass the result of `app.listen()`, and in Fastify, `app.server`";
    throw wrongCall(
      "server",
      `\`closeServer\` expects a server of \`node:http\`, \`node:https\` or \`node:http2\`: ${fix}`,
    );
  }
  checkOptions(options, ["timeoutMs"]);
  const timeoutMs = checkTimeout(closeTimeoutOf(options.timeoutMs) ?? TIMEOUT_MS);
  const env = realEnv();
  const endUs = env.clock.monotonicUs() + timeoutMs * 1_000;
  // Keep-alive ends only afterwards, or its clients would reconnect to a port that is about to reset them.
  await acceptBacklog(env, server, Math.min(GRACE_MS, timeoutMs));
  const onRequest = (_request: IncomingMessage, response: ServerResponse): void => endKeepAlive(response);
  const onStream = ({ session }: Http2Stream): void => session?.close();
  // The first `request` listener would switch an HTTP/2 server to Node's compatibility API.
  if (!isHttp2(server) || server.listenerCount("request") > 0) server.prependListener("request", onRequest);
  server.prependListener("stream", onStream);
  for (const { _httpMessage } of connectionsOf(server)) endKeepAlive(_httpMessage);
  closeSessions(server);
  await drain(env, server, endUs);
  server.off("request", onRequest).off("stream", onStream);
}

/** Sends GOAWAY. Each session ends its side of the connection once its requests have finished. */
function closeSessions(server: Server): void {
  if (!isHttp2(server)) return;
  for (const connection of connectionsOf(server)) {
    const session = sessionOf(connection);
    if (session?.state.lastProcStreamID === 0) UNUSED.add(connection);
    session?.close();
  }
}

/** Has no effect once the headers are sent. Such a connection closes after its next request, or when it is idle. */
function endKeepAlive(response: ServerResponse | null | undefined): void {
  if (response?.headersSent !== false) return;
  response.shouldKeepAlive = false;
  // A `Connection` header from the application overrides that, and a proxy middleware copies one from its upstream.
  const { writeHead } = response;
  response.writeHead = (...args: unknown[]) => {
    if (response.hasHeader("connection")) response.setHeader("Connection", "close");
    return Reflect.apply(writeHead, response, args.map(withoutConnectionHeader));
  };
}

function withoutConnectionHeader(argument: unknown): unknown {
  if (typeof argument !== "object" || argument === null || Array.isArray(argument)) return argument;
  return Object.fromEntries(Object.entries(argument).filter(([name]) => name.toLowerCase() !== "connection"));
}

async function drain(env: Env, server: AnyServer, endUs: number): Promise<void> {
  const leftMs = (): number => (endUs - env.clock.monotonicUs()) / 1_000;
  // A server does not wait for the connections that a sticky balancer has handed to it.
  const closes = connectionsOf(server).map((connection) => new Promise((resolve) => connection.once("close", resolve)));
  const closed = Promise.all([stopListening(server), ...closes]);
  while (leftMs() > 0) {
    const connections = connectionsOf(server);
    // A request in flight may still open a stream, so this is repeated.
    for (const id of connections.flatMap((one) => sentHeaderOf(one, STREAM_ID_HEADER))) endEventStream(id);
    const idle = connections
      .filter((connection) => isIdle(connection) || UNUSED.has(connection))
      .map((connection) => ({ connection, bytes: connection.bytesRead }));
    if (await endsWithin(env, Math.max(1, Math.min(GRACE_MS, leftMs())), closed)) return;
    // If the event loop was blocked, requests may be waiting in the sockets.
    await afterPendingIo(env);
    for (const { connection, bytes } of idle) if (connection.bytesRead === bytes) connection.destroy();
    if (connections.length === 0) server.closeIdleConnections?.();
    // A TLS handshake may have ended meanwhile.
    closeSessions(server);
  }
  for (const connection of connectionsOf(server)) connection.destroy();
  server.closeAllConnections?.();
}

/**
 * The kernel resets the connections that still wait to be accepted when a server closes, and Node accepts only one per
 * event-loop tick.
 */
async function acceptBacklog(env: Env, server: Server, timeoutMs: number): Promise<void> {
  const endUs = env.clock.monotonicUs() + timeoutMs * 1_000;
  let hasAccepted = true;
  const onConnection = (): void => {
    hasAccepted = true;
  };
  server.on("connection", onConnection);
  // The first wait may end in the current tick, which has already polled.
  await afterPendingIo(env);
  do {
    hasAccepted = false;
    await afterPendingIo(env);
  } while (hasAccepted && env.clock.monotonicUs() < endUs);
  server.off("connection", onConnection);
}

/**
 * Keeps `close` from destroying the connections that it considers idle, which includes those that are still sending a
 * response that has ended.
 */
function stopListening(server: AnyServer): Promise<unknown> {
  const { closeIdleConnections } = server;
  Object.assign(server, { closeIdleConnections: () => {} });
  const closed = new Promise((resolve) => server.close(resolve));
  Object.assign(server, { closeIdleConnections });
  return closed;
}

function isIdle({ _httpMessage, parser, bytesRead }: HttpConnection): boolean {
  return !_httpMessage && (Boolean(parser) || bytesRead === 0);
}

function afterPendingIo(env: Env): Promise<void> {
  return new Promise((resolve) => env.after(0, resolve));
}

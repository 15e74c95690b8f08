import type { Agent, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Fetch, HttpResponse } from "../replies.ts";

/** Below the five seconds after which a Node server closes an idle connection. */
const IDLE_MS = 4_000;

/**
 * Ours, by the global agent whose proxy settings it has. All clients share them, and their idle sockets do not keep the
 * process alive.
 */
const agents = new WeakMap<Agent, Agent>();
/** When each socket last completed a response. */
const usedMs = new WeakMap<Socket, number>();

export const httpFetch: Fetch = async (url, { method, headers, body, signal }) => {
  const isSecure = /^https/i.test(url);
  const name = isSecure ? "node:https" : "node:http";
  // An `import` reads every export, which in newer versions of Node also loads `fetch`.
  const http =
    process.getBuiltinModule?.(name as "node:http") ?? (await (isSecure ? import("node:https") : import("node:http")));
  const agent = agentOf(http);
  dropStaleSockets(agent);
  return new Promise((resolve, reject) => {
    const request = http.request(url, { method, headers, agent }, (message) => resolve(responseOf(message)));
    signal.onabort = () => request.destroy();
    request.on("error", reject).end(body);
  });
};

// Deno, Bun and workerd have their own `node:http`. Node 20 has no `navigator`.
httpFetch.sendsOnce = /^Node/.test(Reflect.get(globalThis, "navigator")?.userAgent ?? "Node");

/** Node gives its global agents `proxyEnv` for `NODE_USE_ENV_PROXY`, `--use-env-proxy` and `setGlobalProxyFromEnv`. */
function agentOf({ Agent, globalAgent }: Pick<typeof import("node:http"), "Agent" | "globalAgent">): Agent {
  const options = { keepAlive: true, timeout: IDLE_MS, proxyEnv: Object(globalAgent).options?.proxyEnv };
  const agent = agents.get(globalAgent) ?? new Agent(options);
  agents.set(globalAgent, agent);
  return agent;
}

/**
 * A process that was blocked or suspended has seen neither a socket's timeout nor its end yet. The agent skips
 * destroyed sockets.
 */
function dropStaleSockets({ freeSockets }: Agent): void {
  const staleMs = Date.now() - IDLE_MS;
  for (const sockets of Object.values(freeSockets)) {
    // The oldest come first.
    for (const socket of sockets ?? []) {
      if ((usedMs.get(socket) ?? 0) > staleMs) break;
      socket.destroy();
    }
  }
}

function responseOf(message: IncomingMessage): HttpResponse {
  const { socket } = message;
  message.once("end", () => usedMs.set(socket, Date.now()));
  return {
    status: message.statusCode as number,
    headers: { get: (name) => (message.headers[name] as string | undefined) ?? null },
    text: () =>
      new Promise((resolve, reject) => {
        let text = "";
        message.setEncoding("utf8").on("data", (chunk) => {
          text += chunk;
        });
        message.on("end", () => resolve(text)).on("error", reject);
      }),
    body: {
      getReader() {
        const chunks = message[Symbol.asyncIterator]();
        return { read: () => chunks.next() };
      },
    },
  };
}

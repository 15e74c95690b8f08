import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

export interface Reply {
  readonly status: number;
  readonly body: string;
}

/** Decides what becomes of a request. Without a reply, the proxy disconnects. */
export type Rule = (forward: (changedBody?: string) => Promise<Reply>, body: string) => Promise<Reply | undefined>;

export const pass: Rule = (forward) => forward();
export const dropRequest: Rule = async () => undefined;
export const loseReply: Rule = (forward) => forward().then(() => undefined);

/** The gateway never gets the request. */
export function answer(reply: Reply): Rule {
  return async () => reply;
}

/** The gateway applies the request, as it does if a proxy resends one and returns the second response. */
export function replaceReply(reply: Reply): Rule {
  return (forward) => forward().then(() => reply);
}

/** Uses `first` for the first request that calls `method`, and `others` for all other requests. */
export function onFirst(method: string, first: Rule, others = pass): Rule & { readonly isUsed: () => boolean } {
  let isUsed = false;
  const rule: Rule = (forward, body) => {
    if (isUsed || !body.includes(`"${method}"`)) return others(forward, body);
    isUsed = true;
    return first(forward, body);
  };
  return Object.assign(rule, { isUsed: () => isUsed });
}

export async function startProxy(target: string) {
  const server = createServer(async (request, response) => {
    try {
      const body = await text(request);
      const forward = async (sent = body): Promise<Reply> => {
        const headers = { authorization: `${request.headers.authorization}` };
        const forwarded = await fetch(target, { method: "POST", headers, body: sent });
        return { status: forwarded.status, body: await forwarded.text() };
      };
      const reply = await proxy.rule(forward, body);
      if (reply) return void response.writeHead(reply.status, { connection: "close" }).end(reply.body);
    } catch {
      // The client or the gateway has disconnected.
    }
    response.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const proxy = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    rule: pass,
    close: (): void => server.close().closeAllConnections(),
  };
  return proxy;
}

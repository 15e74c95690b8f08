import { deepEqual } from "node:assert/strict";
import { once } from "node:events";
import { Agent, get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

const CONNECTIONS = 8;

/**
 * Runs `stop` while several keep-alive connections send one request after another, as a proxy does. Each must get only successful answers,
 * the last one with `Connection: close`.
 */
export async function stopUnderLoad(url: string, stop: () => Promise<unknown>): Promise<void> {
  const agents = Array.from({ length: CONNECTIONS }, () => new Agent({ keepAlive: true, maxSockets: 1 }));
  /** Resolves with how the connection has ended, if it has. */
  const ask = async (agent: Agent): Promise<string | undefined> => {
    const [response] = (await once(get(url, { agent }), "response")) as [IncomingMessage];
    const body = await text(response);
    if (response.statusCode !== 200) return `${response.statusCode} ${body}`;
    return response.headers.connection === "close" ? "close" : undefined;
  };
  const keepAsking = async (agent: Agent): Promise<string> => {
    for (;;) {
      const end = await ask(agent).catch(String);
      if (end !== undefined) return end;
    }
  };
  deepEqual(await Promise.all(agents.map(ask)), Array(CONNECTIONS).fill(undefined));
  const [ends] = await Promise.all([Promise.all(agents.map(keepAsking)), stop()]);
  deepEqual(ends, Array(CONNECTIONS).fill("close"));
}

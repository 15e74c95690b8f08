/** Gateways on simulated members, called with plain JSON as a program in another language would. */
// biome-ignore-all lint/suspicious/noExplicitAny: replies are JSON
import { equal } from "node:assert/strict";
import { z } from "zod";
import {
  type CollectionGroup,
  defineCell,
  defineList,
  defineLocks,
  defineMap,
  defineQueue,
} from "../../../src/collections/index.ts";
import type { GatewayOptions } from "../../../src/gateway/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { three } from "../collections/members.ts";

export const TOKEN = "a-token-for-these-tests";
export const SESSION = "a-session-for-these-tests";
export const Orders = defineMap<string, any>("orders");
export const Stock = defineMap("stock", { schema: z.number().min(0) });
export const Items = defineList<string>("items");
export const Doors = defineLocks("doors");
export const Mails = defineQueue<any, any>("mails");
export const COLLECTIONS = [Orders, Stock, Items, Doors, Mails, defineCell("mode")];

export type Served = ReturnType<typeof serve>;

export function serve(group: CollectionGroup, options: Partial<GatewayOptions> = { token: TOKEN }) {
  const { fetch, close } = simulatedGateway({ group, collections: COLLECTIONS, ...options } as GatewayOptions);
  const send = (body: unknown, token = TOKEN): Promise<Response> =>
    fetch("", {
      headers: { authorization: `Bearer ${token}` },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
  async function post(body: object, token?: string): Promise<any[]> {
    const response = await send(body, token);
    const reply: any = await response.json();
    equal(response.status, 200, reply.error?.message);
    return reply.answers;
  }
  /** The result of each call, or the code of its error. */
  const results = async (body: object, token?: string): Promise<any[]> =>
    (await post(body, token)).map(({ result, error }) => error?.code ?? result);
  const call = async (...parts: unknown[]): Promise<any> => (await results({ calls: [parts] }))[0];
  const numbered = (seq: number | undefined, ...calls: unknown[][]) => results({ session: SESSION, seq, calls });
  return { group, send, post, results, call, numbered, close };
}

export async function serveThree(nodes: Nodes): Promise<[Served, Served, Served]> {
  return (await three(nodes)).map((group) => serve(group)) as [Served, Served, Served];
}

export async function serveOne(nodes: Nodes, options?: Partial<GatewayOptions>): Promise<Served> {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  await group.when.online();
  return serve(group, options);
}

export function times<T>(length: number, make: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => make(index));
}

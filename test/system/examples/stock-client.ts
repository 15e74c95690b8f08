// Requests to examples/stock.
import { equal } from "node:assert/strict";

/** Sends a GET, or a POST if there is a body. */
export function send(url: string, cookie: string, body?: object): Promise<Response> {
  return fetch(url, {
    ...(body && { method: "POST", body: JSON.stringify(body) }),
    headers: { cookie, "content-type": "application/json" },
    signal: AbortSignal.timeout(60_000),
  });
}

/** @returns the session's cookie */
export async function logIn(url: string, name: string): Promise<string> {
  const response = await send(`${url}/login`, "", { name });
  equal(response.status, 200, await response.text());
  return response.headers.getSetCookie()[0]?.split(";")[0] ?? "";
}

/** @returns the status, followed by the order's id or the error's message */
export async function placeOrder(url: string, cookie: string, item: string): Promise<string> {
  const response = await send(`${url}/orders`, cookie, { item });
  const { id, message } = (await response.json()) as { id?: string; message: string };
  return `${response.status} ${id ?? message}`;
}

export interface Order {
  readonly id: string;
  readonly status: string;
  /** Added by the guide's second deploy. */
  readonly carrier?: string;
}

export async function listOrders(url: string, cookie: string): Promise<Order[]> {
  const response = await send(`${url}/orders`, cookie);
  const text = await response.text();
  equal(response.status, 200, text);
  return JSON.parse(text);
}

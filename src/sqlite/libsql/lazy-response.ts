import type { SqlResponse } from "../../operate/index.ts";

export function fetchResponseOf({ status, contentType, text }: SqlResponse): Response {
  return new Response(text, { status, headers: { "content-type": contentType } });
}

/**
 * Returns a stand-in for a `Response`, which answers `ok` and `json()` from the text. That is all that libsql's client uses after a success, and
 * a real one would pass the text through a stream of bytes. Any other use creates the real one.
 */
export function lazyResponseOf(reply: SqlResponse): Response {
  let real: Response | undefined;
  let isRead = false;
  const realResponse = (): Response => {
    if (real !== undefined) return real;
    real = fetchResponseOf(reply);
    if (isRead) void real.text();
    return real;
  };
  const json = async (): Promise<unknown> => {
    if (isRead || real !== undefined) return realResponse().json();
    isRead = true;
    return JSON.parse(reply.text);
  };
  // Resolving a promise reads `then`.
  // biome-ignore lint/suspicious/noThenProperty: it is not a function
  const known = { ok: reply.status === 200, status: reply.status, json, then: undefined };
  return new Proxy(known as unknown as Response, {
    getPrototypeOf: () => Response.prototype,
    has: (_, key) => key in realResponse(),
    get(target, key) {
      if (Object.hasOwn(target, key)) return Reflect.get(target, key);
      const value = Reflect.get(realResponse(), key);
      return typeof value === "function" && key !== "constructor" ? value.bind(real) : value;
    },
  });
}

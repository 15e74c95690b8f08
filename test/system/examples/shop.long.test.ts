// The commands of examples/shop/README.md, at a shop of one node. The demo runs three.
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { it } from "node:test";
import { linesOf, spawnProgram } from "../../support/children.ts";

it("examples/shop sells what it has, ships an order once, and refuses who asks too much", async () => {
  const env = { PORT: "0", MOSAIK_LISTEN: "127.0.0.1:0", SHOP_LIMIT: "20", MOSAIK_LOG: "error" };
  const child = spawnProgram("examples/shop/main.ts", [], env);
  const closed = once(child, "close");
  const [url] = (await once(linesOf(child), "line")) as [string];
  let cookie = "";
  const ask = async (method: string, path: string): Promise<[number, unknown]> => {
    const response = await fetch(`${url}${path}`, { method, headers: { cookie } });
    cookie ||= response.headers.getSetCookie()[0]?.replace(/;.*/, "") ?? "";
    const text = await response.text();
    return [response.status, text.startsWith("{") ? JSON.parse(text) : text];
  };

  deepEqual(await ask("POST", "/stock/apples?add=10"), [200, { apples: 10 }]);
  equal((await ask("PUT", "/orders/o-1?item=apples&count=7"))[0], 401);
  await ask("POST", "/login/ada");
  const order = { customer: "ada", item: "apples", count: 7 };
  for (let time = 0; time < 2; time++) {
    deepEqual(await ask("PUT", "/orders/o-1?item=apples&count=7"), [200, { ...order, state: "ordered" }]);
  }
  deepEqual(await ask("PUT", "/orders/o-2?item=apples&count=7"), [409, { error: "sold out" }]);
  equal((await ask("PUT", "/orders/o-2?item=apples&count=-7"))[0], 400);
  deepEqual(await ask("GET", "/stock"), [200, { apples: 3 }]);

  const live = await fetch(`${url}/live`);
  const changes = live.body!.pipeThrough(new TextDecoderStream())[Symbol.asyncIterator]();
  match((await changes.next()).value ?? "", /"o-1".*"ordered"/);
  const shipped = await Promise.all([ask("POST", "/orders/o-1/ship"), ask("POST", "/orders/o-1/ship")]);
  deepEqual(shipped, Array(2).fill([200, { ...order, state: "shipped" }]));
  match((await changes.next()).value ?? "", /"o-1".*"shipped"/);
  deepEqual(await ask("DELETE", "/orders/o-1"), [200, { ...order, state: "shipped" }]);

  await ask("PUT", "/orders/o-3?item=apples&count=3");
  await ask("DELETE", "/orders/o-3");
  deepEqual(await ask("GET", "/stock"), [200, { apples: 3 }]);
  equal((await ask("DELETE", "/orders/o-9"))[0], 404);

  const statuses: number[] = [];
  for (let request = 0; request < 20; request++) statuses.push((await ask("GET", "/stock"))[0]);
  equal(statuses.at(-1), 429);
  child.kill("SIGTERM");
  deepEqual(await closed, [0, null]);
});

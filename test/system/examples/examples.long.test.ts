import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import { setTimeout } from "node:timers/promises";
import { endOf, freePort, linesOf, spawnProgram } from "../../support/children.ts";
import { stopUnderLoad } from "../../support/keep-alive.ts";
import { listOrders, logIn, placeOrder, send } from "./stock-client.ts";

const STOCK = { PORT: "0", COOKIE_SECRET: "test".repeat(8) };

describe("the examples run as they are", () => {
  it("counter.ts counts up to its limit, and an observer continues from the same state", async (t) => {
    const address = `127.0.0.1:${await freePort()}`;
    const voter = spawnProgram("examples/counter.ts", ["--serve"], { MOSAIK_EXPECT: "1", MOSAIK_LISTEN: address });
    t.after(() => voter.kill("SIGKILL"));
    const lines: string[] = [];
    for await (const line of linesOf(voter)) if (lines.push(line) === 4) break;
    deepEqual(lines, ["one command: 5", "a batch: 6, 8, 11", "rejected: over-limit", "the voter reads 11"]);

    const env = { MOSAIK_EXPECT: "1", MOSAIK_BOOTSTRAP: address };
    const { exitCode, stdout, stderr } = await endOf(spawnProgram("examples/counter.ts", ["--observer"], env));
    equal(exitCode, 0, stderr);
    equal(stdout, "one command: 16\na batch: 17, 19, 22\nrejected: over-limit\nthe observer reads 22\n");
  });

  it("order-book/main.ts answers as its README says, and ends its event streams on a signal", async (t) => {
    const child = spawnProgram("examples/order-book/main.ts", [], { PORT: "0" });
    t.after(() => child.kill("SIGKILL"));
    const closed = once(child, "close");
    const [url] = await once(linesOf(child), "line");
    const call = async (path: string, init?: RequestInit): Promise<[number, unknown]> => {
      const response = await fetch(url + path, init);
      return [response.status, await response.json().catch(() => undefined)];
    };
    const place = (key: string | undefined, order: object) => {
      const headers = { "content-type": "application/json", ...(key && { "idempotency-key": key }) };
      return call("/orders", { method: "POST", headers, body: JSON.stringify(order) });
    };
    const ask = { side: "ask", price: 100, quantity: 5, trader: "ada" };
    const bid = { side: "bid", price: 101, quantity: 3, trader: "bob" };
    const first = { id: 1, ...ask, fills: [] };
    const second = { id: 2, ...bid, fills: [{ bid: "2", ask: "1", price: 100, quantity: 3 }] };
    for (let attempt = 0; attempt < 2; attempt++) deepEqual(await place("k1", ask), [201, first]);
    deepEqual(await place("k1", bid), [201, second], "each trader has separate keys");
    const refused = [place("k1", { ...ask, quantity: 9 }), place(undefined, ask), place("k2", { ...ask, price: 0 })];
    refused.push(call("/orders?limit=101"), call("/orders/3"), call("/orders/2", { method: "DELETE" }));
    deepEqual(
      (await Promise.all(refused)).map(([status]) => status),
      [422, 400, 400, 400, 404, 404],
    );
    deepEqual(await call("/orders?limit=1"), [200, { orders: [second], next: 2 }]);
    deepEqual(await call("/orders?limit=1&before=2"), [200, { orders: [first] }]);
    deepEqual(await call("/orders/1", { method: "DELETE" }), [204, undefined]);

    let events = "";
    // The loop throws if the connection is destroyed instead of ended.
    for await (const chunk of (await fetch(`${url}/market`)).body ?? []) {
      events += Buffer.from(chunk);
      if (events.includes("data: ") && !child.killed) child.kill("SIGTERM");
    }
    equal(events, `:\n\ndata: ${JSON.stringify({ count: 2, latest: [second, first] })}\n\n`);
    deepEqual(await closed, [0, null]);
  });

  it("cron-leader.ts runs its job while it leads, and exits on a signal", async () => {
    const child = spawnProgram("examples/cron-leader.ts", [], { CRON_EVERY_MS: "20" });
    const closed = once(child, "close");
    let runs = 0;
    for await (const line of linesOf(child)) {
      match(line, /^invoices, in term \d+$/);
      if (++runs === 3) child.kill("SIGTERM");
    }
    equal(runs >= 3, true);
    deepEqual(await closed, [0, null]);
  });

  it("http-service.ts counts, and exits on a signal even if a client keeps its connection", async () => {
    const child = spawnProgram("examples/http-service.ts", [], { PORT: "0" });
    const closed = once(child, "close");
    const agent = new Agent({ keepAlive: true });
    for await (const url of linesOf(child)) {
      equal(await ask(url, agent, "POST"), "200 1\n");
      equal(await ask(url, agent, "POST"), "200 2\n");
      equal(await ask(url, agent, "GET"), "200 2\n");
      equal(await ask(`${url}/readyz?group=visits`, agent, "GET"), "200 ok\n");
      await stopUnderLoad(url, async () => child.kill("SIGTERM"));
    }
    deepEqual(await closed, [0, null]);
    agent.destroy();
  });

  it("stock/main.ts sells no more than it has, ships each order, and keeps its orders after a restart", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-stock-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const shipped = new Set<string>();
    for (const expected of ["201,201,201,409", "409,409,409,409"]) {
      const child = spawnProgram("examples/stock/main.ts", [], { ...STOCK, MOSAIK_DATA_DIR: folder });
      t.after(() => child.kill("SIGKILL"));
      const closed = once(child, "close");
      for await (const url of linesOf(child)) {
        if (url.startsWith("shipping ")) {
          if (shipped.add(url).size === 3 && !child.killed) child.kill("SIGTERM");
          continue;
        }
        const cookie = await logIn(url, "ada");
        const replies = await Promise.all([1, 2, 3, 4].map(() => placeOrder(url, cookie, "tea")));
        equal(
          replies
            .map((reply) => reply.slice(0, 3))
            .sort()
            .join(),
          expected,
        );
        equal((await listOrders(url, cookie)).length, 3);
        if (shipped.size === 3) child.kill("SIGTERM");
      }
      deepEqual([await closed, shipped.size], [[0, null], 3]);
    }
  });

  it("stock/main.ts ends event streams and keep-alive connections on SIGTERM, and finishes its requests", async (t) => {
    const child = spawnProgram("examples/stock/main.ts", [], STOCK);
    t.after(() => child.kill("SIGKILL"));
    const closed = once(child, "close");
    const [url] = await once(linesOf(child), "line");
    const cookie = await logIn(url, "ada");
    const headers = { cookie, "content-type": "application/json", expect: "100-continue" };
    const agent = new Agent({ keepAlive: true });
    const orders = [1, 2].map(() => request(`${url}/orders`, { method: "POST", headers, agent }));
    await Promise.all(orders.map((order) => once(order, "continue")));
    const events = await send(`${url}/events`, cookie);
    child.kill("SIGTERM");
    equal(await events.text(), ":\n\n"); // rejects if the connection is destroyed instead
    // If only the shutdown's time limit closed the first connection, it would also destroy the second.
    for (const order of orders) {
      const [response] = (await once(order.end('{"item":"tea"}'), "response")) as [IncomingMessage];
      equal(response.statusCode, 201);
      await once(response.resume().socket, "close");
    }
    deepEqual(await closed, [0, null]);
  });

  it("event-stream.ts sends all orders to one consumer and the big ones to another, whichever is slow", async () => {
    const secret = "a secret for the example";
    const port = await freePort();
    const producer = spawnProgram("examples/event-stream.ts", ["produce"], {
      MOSAIK_SECRET: secret,
      MOSAIK_LISTEN: `127.0.0.1:${port}`,
    });
    const env = { MOSAIK_SECRET: secret, MOSAIK_BOOTSTRAP: `127.0.0.1:${port}` };
    const read = async (role: string, count: number): Promise<string[]> => {
      const child = spawnProgram("examples/event-stream.ts", [role], env);
      const closed = once(child, "close");
      const lines: string[] = [];
      for await (const line of linesOf(child)) if (lines.push(line) === count) child.kill();
      await closed;
      return lines;
    };
    const ended = once(producer, "close");
    const [all, big] = await Promise.all([read("archive", 1_000), read("watch", 101)]);
    deepEqual(await ended, [0, null]);
    equal(all[0], '{"id":"o-1","cents":1200,"at":"2026-11-22T10:00:00.000Z","source":"web"}');
    deepEqual(
      all.map((line) => JSON.parse(line).id),
      Array.from({ length: 1_000 }, (_, i) => `o-${i + 1}`),
    );
    deepEqual(
      big.map((line) => line.split(" ")[0]),
      Array.from({ length: 101 }, (_, i) => `o-${i + 900}`),
    );
  });

  it("quotes.ts gets a quote from a server in another process, and ends", async () => {
    const secret = "a secret for the example";
    const address = `127.0.0.1:${await freePort()}`;
    const server = spawnProgram("examples/quotes.ts", ["serve"], { MOSAIK_SECRET: secret, MOSAIK_LISTEN: address });
    const ended = once(server, "close");
    // The example waits only two seconds for a server, which may take longer to start.
    await untilListening(address);
    const client = spawnProgram("examples/quotes.ts", [], { MOSAIK_SECRET: secret, MOSAIK_BOOTSTRAP: address });
    const closed = once(client, "close");
    const lines: string[] = [];
    for await (const line of linesOf(client)) lines.push(line);
    server.kill();
    await ended;
    deepEqual(lines, ["400"]);
    deepEqual(await closed, [0, null]);
  });
});

async function untilListening(address: string): Promise<void> {
  for (let left = 600; ; left--) {
    const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
    try {
      await once(socket, "connect");
      return;
    } catch (error) {
      if (left === 0) throw error;
      await setTimeout(50);
    } finally {
      socket.destroy();
    }
  }
}

async function ask(url: string, agent: Agent, method: string): Promise<string> {
  const [response] = (await once(request(url, { agent, method }).end(), "response")) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

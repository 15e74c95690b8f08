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
import { defineStream, Network } from "../../../src/index.ts";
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

  it("order-book.ts streams each fill once, also after a restart and with a second member", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-order-book-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const trade = async (name: string, env: NodeJS.ProcessEnv): Promise<void> => {
      const { exitCode, stdout, stderr } = await endOf(spawnProgram("examples/order-book.ts", [name], env));
      equal(exitCode, 0, stderr);
      // Only the leader reports the duplicate.
      const lines = stdout.replace(`order ${name}-2 rejected: duplicate-order\n`, "").trim().split("\n");
      deepEqual(lines, [
        `order ${name}-3 bought 5 at 100 from order ${name}-2`,
        `order ${name}-3 bought 3 at 101 from order ${name}-1`,
        "cancelled: true; fills: 0; top: { bid: 99, ask: undefined }",
      ]);
    };
    await trade("ada", { MOSAIK_DATA_DIR: folder });
    await trade("bob", { MOSAIK_DATA_DIR: folder });

    const address = `127.0.0.1:${await freePort()}`;
    const member = spawnProgram("examples/order-book.ts", ["--serve"], { MOSAIK_EXPECT: "2", MOSAIK_LISTEN: address });
    t.after(() => member.kill("SIGKILL"));
    const ended = endOf(member);
    await trade("cyd", { MOSAIK_EXPECT: "2", MOSAIK_BOOTSTRAP: address });
    member.kill("SIGTERM");
    equal((await ended).exitCode, 0);
  });

  it("order-book.ts stops consuming orders when it stops leading", async (t) => {
    await using trader = await Network.create("exchange", { logger: false });
    const env = { MOSAIK_EXPECT: "2", MOSAIK_BOOTSTRAP: trader.status().addresses[0] };
    const members = ["a", "b"].map((tag) => {
      const child = spawnProgram("examples/order-book.ts", ["--serve"], { ...env, MOSAIK_TAGS: tag });
      t.after(() => child.kill("SIGKILL"));
      return { tag, child };
    });
    const signal = AbortSignal.timeout(60_000);
    const orders = trader.streams.produce(defineStream("orders"));
    const leader = await Promise.any(
      members.map((one) => orders.when.subscribed({ tags: one.tag, signal }).then(() => one)),
    );
    members.find((one) => one !== leader)?.child.kill("SIGKILL");
    await orders.when.unsubscribed({ signal });
    equal(leader.child.exitCode, null);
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

// Each kind of request below would take several times the server's heap if the gateway kept it all.
import { deepEqual, equal, ok } from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { forkProgram, kill, nextMessage } from "../../support/children.ts";
import { TOKEN, times } from "./kit.ts";

const MiB = 2 ** 20;

async function startServer(context: TestContext) {
  const server = forkProgram("test/features/gateway/capped-server.ts", [TOKEN], {
    NODE_OPTIONS: "--max-old-space-size=256",
  });
  const sockets: Socket[] = [];
  context.after(async () => {
    for (const socket of sockets) socket.destroy();
    await kill(server);
  });
  const died = once(server, "exit").then((how) => Promise.reject(new Error(`the server exited with ${how}`)));
  died.catch(() => {});
  const port = await Promise.race([nextMessage<number>(server), died]);
  const post = (body: string) =>
    fetch(`http://127.0.0.1:${port}/`, { method: "POST", headers: { authorization: `Bearer ${TOKEN}` }, body });
  return {
    post,
    /** Sends a request, and reads nothing until the caller does. */
    send(body: string, length = body.length): Socket {
      const socket = connect(port, "127.0.0.1").on("error", () => {});
      socket.write(`POST / HTTP/1.1\r\nhost: a\r\nauthorization: Bearer ${TOKEN}\r\ncontent-length: ${length}\r\n\r\n`);
      socket.write(body);
      sockets.push(socket);
      return socket;
    },
    /** Both the member and a client can still write. */
    async checkServes(largeWrites = 1): Promise<void> {
      server.send(largeWrites);
      equal(await Promise.race([nextMessage(server), died]), largeWrites);
      const reply = await post('{"calls":[["orders","set","small",1],["orders","get","small"]]}');
      equal(((await reply.json()) as { answers: { result: unknown }[] }).answers[1]?.result, 1);
    },
  };
}

/** The status of the reply, or 0 if the connection closes without one. */
function statusOf(socket: Socket): Promise<number> {
  return new Promise((resolve) => {
    socket.once("data", (chunk) => resolve(Number(`${chunk}`.split(" ")[1]))).once("close", () => resolve(0));
  });
}

test("unfinished bodies are refused beyond the gateway's memory, and closed after ten seconds", async (context) => {
  const server = await startServer(context);
  const startMs = performance.now();
  const body = " ".repeat(2 * MiB - 1);
  const statuses = times(200, () => statusOf(server.send(body, 2 * MiB)));
  equal(await Promise.race(statuses), 503);
  await server.checkServes();
  const closed = (await Promise.all(statuses)).filter((status) => status !== 503);
  ok(closed.length > 0 && closed.length <= 32, `${closed.length} bodies were kept`);
  deepEqual(new Set(closed), new Set([0]));
  ok(performance.now() - startMs >= 10_000);
});

test("bodies that grow twentyfold when parsed do not exhaust the heap", async (context) => {
  const server = await startServer(context);
  const bodyOf = (objects: number) => `{"calls":[["orders","set","many",[${times(objects, () => "{}")}]]]}`;
  equal((await server.post(bodyOf(600_000))).status, 413);
  const body = bodyOf(300_000);
  const statuses = await Promise.all(times(60, () => statusOf(server.send(body))));
  deepEqual(
    statuses.filter((status) => status !== 200 && status !== 503),
    [],
  );
  await server.checkServes();
});

test("unread replies and watches do not exhaust the heap", async (context) => {
  const server = await startServer(context);
  await server.checkServes(8);
  const reads = JSON.stringify({ calls: times(8, (at) => ["orders", "get", `large-${at}`]) });
  const watch = JSON.stringify({ watch: ["orders", { initial: true }] });
  const sockets = [...times(100, () => server.send(watch)), ...times(200, () => server.send(reads))];
  await Promise.all(sockets.map((socket) => once(socket, "readable")));
  await server.checkServes(40);
});

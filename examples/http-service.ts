// A replicated counter served over HTTP. Any node can serve requests, and any node can be stopped or replaced.
// docs/operating/deploy.md deploys it with Kubernetes, Compose and systemd.
//
//   node --import tsx examples/http-service.ts
//   curl -X POST localhost:8080
//
// By default this forms a single-node group. For three nodes, give each MOSAIK_EXPECT=3, the same MOSAIK_SECRET, and its own PORT and MOSAIK_DATA_DIR.
// Start the first with MOSAIK_LISTEN=127.0.0.1:7100, and the others with MOSAIK_BOOTSTRAP=127.0.0.1:7100.
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { defineMachine, MosaikError, Network } from "mosaik";
import { closeServer, handler } from "mosaik/http";

const Visits = defineMachine("visits", {
  state: () => ({ count: 0 }),
  commands: { add: (visits) => ++visits.count },
  queries: { count: (visits) => visits.count },
});

const network = await Network.fromEnv("shop");
const visits = network.groups.join("visits", { machine: Visits });
// Serves /livez and /readyz. This service cannot work without its group, so probes use /readyz?group=visits.
const health = handler(network);

const server = createServer((request, response) => health(request, response, () => void answer(request, response)));

async function answer({ method }: IncomingMessage, response: ServerResponse): Promise<void> {
  try {
    const { result } = await (method === "POST" ? visits.execute("add") : visits.query("count"));
    response.end(`${result}\n`);
  } catch (error) {
    // 503 means that a retry is safe. A command with an unknown outcome gets 500, because it may have been counted.
    const isHarmless = MosaikError.is(error) && error.outcome !== "unknown";
    response.writeHead(isHarmless ? 503 : 500).end(`${error}\n`);
  }
}
server.listen(Number(process.env["PORT"] ?? 8080));
await once(server, "listening");
console.log(`http://localhost:${(server.address() as AddressInfo).port}`);

// /metrics has its own port, because the one above may be public.
if (process.env["SCRAPE_PORT"]) createServer(handler(network)).listen(Number(process.env["SCRAPE_PORT"]));

process.once("SIGTERM", async () => {
  await closeServer(server); // stops listening, and gives the requests in flight up to 10 s
  await network.close(); // hands over leadership and, if needed, its vote
  process.exit();
});

// If the member stops with an error, exit so that the process is restarted.
visits.closed.then((cause) => {
  if (cause === undefined) return;
  console.error(`the group's member stopped: ${cause}`);
  process.exit(1);
});

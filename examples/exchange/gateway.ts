// A gateway takes orders over HTTP and calls the matchers. It joins no group and stores nothing, so you can run any number of them.
import Fastify from "fastify";
import { MosaikError, Network } from "mosaik";
import { closeServer } from "mosaik/http";
import { Order } from "./book.ts";
import { PlaceOrder } from "./definitions.ts";

type OrderRoute = { Params: { trader: string; id: string }; Body: Omit<Order, "id"> };

const network = await Network.fromEnv("exchange", { nodeName: "gateway" });
const matchers = network.services.connect(PlaceOrder);
const app = Fastify({ return503OnClosing: false });

// The trader chooses the id, so a request that got no answer can be sent again, to any gateway.
app.put<OrderRoute>("/orders/:trader/:id", async (request, reply) => {
  const { trader, id } = request.params;
  const order = Order.safeParse({ ...request.body, id: `${trader}/${id}` });
  if (!order.success) return reply.code(400).send({ error: order.error.issues });
  try {
    return { fills: await matchers.call(order.data) };
  } catch (error) {
    if (MosaikError.is(error, "call-rejected")) return reply.code(409).send({ error: error.details.reason });
    console.warn(`order ${order.data.id}: ${error}`);
    return reply.code(503).send({ error: "The order may have been placed. Send it again with the same id." });
  }
});

// Register this plugin last, so that other plugins can end their event streams first.
app.register(async (last) => {
  last.addHook("preClose", () => closeServer(app.server, { timeoutMs: 8_000 })); // Fastify fails a hook after 10 s
});

for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, async () => {
    await app.close(); // first, because the last requests need the node
    await network.close();
  });

console.log(`ready at ${await app.listen({ host: "127.0.0.1", port: Number(process.env["PORT"] ?? 8080) })}`);

import { env } from "cloudflare:workers";
import { connect } from "mosaik/client";
import { useClient } from "./use-client.mjs";

// All requests share this client.
const client = connect(env.URL, { token: env.TOKEN });

export default {
  async fetch(request) {
    const key = new URL(request.url).pathname;
    if (key !== "/abandon") return new Response(await useClient(client, key));
    // workerd cancels the timers and I/O of this request, while it holds a lock and has a write in flight.
    await client.collection("doors").acquire("front", { leaseMs: 5_000 });
    void client.collection("stock").increment("abandoned");
    return new Response("abandoned");
  },
};

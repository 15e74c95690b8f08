import { subscribe } from "node:diagnostics_channel";
import { defineMap, Network } from "mosaik";
import { closeServer, fetchHandler } from "mosaik/http";

export function cluster() {
  return (globalThis.mosaikCluster ??= start());
}

async function start() {
  const network = await Network.fromEnv("shop");
  const web = network.collections.join("web");
  const visits = web.collection(defineMap("visits"));
  // Next.js does not expose its HTTP server, so take it from a request.
  let server;
  subscribe("http.server.request.start", (message) => (server ??= message.server));
  const stop = async () => {
    if (server) await closeServer(server);
    await network.close();
  };
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stop().finally(() => process.exit()));
  return { web, visits, health: fetchHandler(network) };
}

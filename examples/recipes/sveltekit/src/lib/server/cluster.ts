import { defineMap, defineTopic, Network } from "mosaik";
import { fetchHandler } from "mosaik/http";
import { dev } from "$app/env";

declare global {
  var mosaikCluster: ReturnType<typeof start> | undefined;
}

const Changes = defineTopic<number>("changes");

export const cluster = () => (globalThis.mosaikCluster ??= start());

async function start() {
  const network = await Network.fromEnv("shop");
  const visits = network.collections.join("web").collection(defineMap<string, number>("visits"));
  const changes = network.topics.open(Changes);
  const live = network.topics.open(Changes); // closing it ends the event streams, while `changes` can still publish
  if (!dev) {
    for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => live.close());
    process.once("sveltekit:shutdown", () => network.close()); // runs after the last request has finished
  }
  return { visits, changes, live, health: fetchHandler(network) };
}

import { defineMap, defineTopic, Network } from "mosaik";
import { fetchHandler } from "mosaik/http";

const Changes = defineTopic<number>("changes");

let started: ReturnType<typeof start> | undefined;
export const cluster = () => (started ??= start());

async function start() {
  if (import.meta.prerender) throw new Error("a prerendered page cannot use the cluster");
  const network = await Network.fromEnv("shop", import.meta.dev ? { dataDir: ".data/mosaik" } : {});
  const visits = network.collections.join("web").collection(defineMap<string, number>("visits"));
  const changes = network.topics.open(Changes);
  const live = network.topics.open(Changes); // closing it ends the event streams, while `changes` can still publish
  return { network, visits, changes, live, health: fetchHandler(network) };
}

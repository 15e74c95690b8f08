import { defineMap, Network } from "mosaik";
import { fetchHandler } from "mosaik/http";

export function cluster() {
  return (globalThis.mosaikCluster ??= start());
}

async function start() {
  const network = await Network.fromEnv("shop");
  const web = network.collections.join("web");
  const visits = web.collection(defineMap("visits"));
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => network.close().finally(() => process.exit()));
  return { web, visits, health: fetchHandler(network) };
}

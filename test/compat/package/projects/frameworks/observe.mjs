// Preloaded into each process. It reports when a node starts and closes, and blocks the update check of `next dev`.
import { writeSync } from "node:fs";
import { Network } from "mosaik";

const { fromEnv } = Network;
Network.fromEnv = async (...input) => {
  writeSync(1, "\nnetwork started\n");
  const network = await fromEnv(...input);
  void network.closed.then(() => writeSync(1, "\nnetwork closed\n"));
  return network;
};

const { fetch } = globalThis;
globalThis.fetch = async (input, init) => {
  const { hostname } = new URL(input.url ?? input);
  if (!["", "127.0.0.1", "localhost"].includes(hostname)) throw new Error(`the test blocks requests to ${hostname}`);
  return fetch(input, init);
};

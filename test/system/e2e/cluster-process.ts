// A `node:cluster` primary that replaces its workers two at a time, as pm2 does. Each worker counts itself, and the primary prints the counts.
import cluster from "node:cluster";
import { once } from "node:events";
import { defineMap, Network } from "../../../src/index.ts";

async function startWorker() {
  const worker = cluster.fork();
  const [count] = await once(worker, "message");
  return { worker, count: count as number };
}

if (cluster.isPrimary) {
  const old = await Promise.all([startWorker(), startWorker(), startWorker()]);
  // The workers have no signal handlers, and two of three would be a majority.
  const signals = await Promise.all(
    old.slice(0, 2).map(async ({ worker }) => {
      worker.process.kill("SIGINT");
      return (await once(worker, "exit"))[1];
    }),
  );
  const next = await Promise.all([startWorker(), startWorker()]);
  console.log(JSON.stringify({ counts: [...old, ...next].map(({ count }) => count).sort(), signals }));
  process.exit();
} else {
  const network = await Network.fromEnv("e2e cluster");
  const counts = network.collections.join("counts", { expect: 3 }).collection(defineMap<string, number>("counts"));
  await network.when.ready();
  process.send?.((await counts.increment("workers")).result);
}

// A server or a caller of a service whose handler blocks for as long as it is asked to.
//
//     service-node.ts serve HOST
//     service-node.ts call HOST SERVER_HOST BLOCK_MS
import { defineService, MosaikError, Network } from "../../../src/index.ts";

const Block = defineService<number, string>("block");
const [role, host, serverHost, blockMs] = process.argv.slice(2);
const bootstrap = serverHost === undefined ? [] : [`${serverHost}:7000`];
const network = await Network.create("blocks", { listen: `${host}:7000`, bootstrap, insecure: true, logger: false });

if (role === "serve") {
  network.services.serve(Block, (ms) => {
    console.log("running");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    return "done";
  });
} else {
  const client = network.services.connect(Block, { timeoutMs: Number.POSITIVE_INFINITY });
  console.log(await client.call(Number(blockMs)).catch((error) => (MosaikError.is(error) ? error.code : error)));
}

import { Network } from "../../../src/index.ts";

// A member of a group of collections, for a test that kills it. It tells its parent when it is ready.

const [nodeName, bootstrap] = process.argv.slice(2);
const secret = process.env["MOSAIK_SECRET"];
const network = await Network.create("shop", { nodeName, bootstrap, listen: "127.0.0.1:0", logger: false, secret });
network.collections.join("stock", { expect: 3 });
await network.when.ready();
process.send?.("ready");

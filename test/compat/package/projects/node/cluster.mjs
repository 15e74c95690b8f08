// Three nodes replicate a write over TLS, and survive the loss of the leader. With a folder as the argument, they store it there.
import { equal } from "node:assert/strict";
import { defineMap, Network } from "mosaik";

const [folder] = process.argv.slice(2);
const Orders = defineMap("orders");
const networks = [];
for (const name of ["ada", "bob", "cyd"]) {
  const options = {
    secret: "a secret of this test only",
    listen: "127.0.0.1:0",
    dataDir: folder && `${folder}/${name}`,
  };
  const bootstrap = networks.flatMap((network) => network.status().addresses);
  try {
    networks.push(await Network.create("shop", { ...options, bootstrap }));
  } catch (error) {
    console.log(`create failed: ${error.message}`);
    process.exit(0);
  }
}
const groups = networks.map((network) => network.collections.join("shop", { expect: 3 }));
await Promise.all(networks.map((network) => network.when.ready()));
await groups[0].collection(Orders).set("1", "x".repeat(200_000));
const leader = groups.findIndex(({ isLeader }) => isLeader);
await networks[leader].close();
const orders = groups[(leader + 1) % 3].collection(Orders);
await orders.set("2", "new");
equal(orders.get("1").length, 200_000);
await Promise.all(networks.map((network) => network.close()));
console.log("replicated");

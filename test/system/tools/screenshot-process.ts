// A node of the cluster in the README's screenshot. It tells its parent its address, and on request whether it leads.
import { setInterval as ticks } from "node:timers/promises";
import { defineMachine, Network } from "../../../src/index.ts";

const Counter = defineMachine("counter", { state: () => ({ value: 0 }), commands: { add: (state) => ++state.value } });

const network = await Network.fromEnv("shop", { nodeName: process.argv[2], logger: false });
const orders = network.groups.join("orders", { machine: Counter, expect: 3 });
process.send?.(network.status().addresses[0]);
process.on("message", () => process.send?.(orders.isLeader));
await orders.when.online();
for await (const _ of ticks(20)) void orders.execute("add").catch(() => {});

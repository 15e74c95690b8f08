// A node with one group on disk and one in memory. It tells its parent when the group on disk has all its orders.
import { setTimeout as sleep } from "node:timers/promises";
import { defineLocks, defineMachine, defineQueue, Network } from "../../../src/index.ts";

const ORDERS = 1_500;
/** The replay then lasts longer than the interval at which a node records its position. */
const REPLAY_MS_PER_ORDER = 6;

const [nodeName, role] = process.argv.slice(2);
const Orders = defineMachine("orders", {
  state: () => ({ count: 0 }),
  commands: {
    place: (state) => {
      if (role === "restarted") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, REPLAY_MS_PER_ORDER);
      return ++state.count;
    },
  },
});

const network = await Network.fromEnv("shop", { nodeName, logger: false });
const orders = network.groups.join("orders", { machine: Orders, expect: 3 });
if (role !== "restarted") {
  const carts = network.collections.join("Ada's carts", { expect: 3, storage: "memory" });
  const locks = carts.collection(defineLocks<string>("stock"));
  await network.when.ready();
  carts.collection(defineQueue<string>("mails")).work(() => {});
  if (role === "writer") {
    await locks.acquire("tea");
    for (let count = 0; count < ORDERS; count += 5) {
      await Promise.all([sleep(40), ...Array.from({ length: 5 }, () => orders.execute("place"))]);
    }
  } else {
    await orders.when.reaches(1);
    locks.acquire("tea").catch(() => {});
  }
}
await orders.when.reaches(ORDERS);
process.send?.("done");

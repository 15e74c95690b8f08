// Written against version 0.10.0. Later versions must compile and run it unchanged.
import { cancelTimer, defineMachine, defineQueue, deliverJobs, emit, Network, Rejection, setTimer } from "mosaik";
import { localMachine } from "mosaik/testing";

const Payments = defineQueue<string, string>("payments");
const Orders = defineMachine("orders", {
  clock: "wall",
  emits: [Payments],
  onTimer: (order) => ({ timeOut: order }),
  state: () => ({ statuses: new Map<string, string>() }),
  commands: {
    place(_state, order: string, context) {
      emit(context, Payments, order, { idempotencyKey: `charge/${order}` });
    },
    charged(_state, order: string, context) {
      setTimer(context, order, context.timeMs + 50);
    },
    accept({ statuses }, order: string, context) {
      cancelTimer(context, order);
      statuses.set(order, "accepted");
    },
    timeOut: ({ statuses }, order: string) => void statuses.set(order, "timed out"),
    failed: ({ statuses }, { order, reason }: { order: string; reason: string }) => void statuses.set(order, reason),
  },
  queries: { statuses: ({ statuses }) => [...statuses].map((entry) => entry.join(" ")).sort() },
});

const local = localMachine(Orders);
local.execute({ charged: "pizza" });
local.execute({ charged: "soup" });
local.execute({ accept: "pizza" });
local.advance(50);
console.log(local.query("statuses").join(", "));

const network = await Network.create("food", { expect: 1, listen: "127.0.0.1:0", logger: false });
const orders = network.groups.join("orders", { machine: Orders });
const jobs = network.collections.join("jobs");
deliverJobs(orders, jobs, Payments, {
  onEnd: (job) => (job.ok ? { charged: job.result } : { failed: { order: job.value, reason: job.failure.reason } }),
});
const keys = new Set<string>();
jobs.collection(Payments).work(({ value, idempotencyKey }) => {
  keys.add(idempotencyKey);
  if (value === "caviar") throw new Rejection("card-declined");
  return value;
});
const events = orders.watch();
await orders.executeMany([{ place: "soup" }, { place: "soup" }, { place: "caviar" }]);
for await (const _event of events) if ((await orders.query("statuses")).result.length === 2) break;
console.log(`${(await orders.query("statuses")).result.join(", ")}, ${keys.size} keys`);
await network.close();

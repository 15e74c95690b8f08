// Written against version 0.9.0. Later versions must compile and run it unchanged.
import { defineMachine, defineQueue, deliverJobs, dropMessages, emit, Network } from "mosaik";
import { localMachine } from "mosaik/testing";

const Deadlines = defineQueue<string>("deadlines");
const Mails = defineQueue<string>("mails");
const Auctions = defineMachine("auctions", {
  clock: "wall",
  emits: [Deadlines, Mails],
  maxOutboxBytes: 1_000_000,
  state: () => ({ open: new Set<string>() }),
  commands: {
    open(state, lot: string, context) {
      state.open.add(lot);
      emit(context, Deadlines, lot, { at: Date.now() + 50 });
      emit(context, Mails, `${lot} is for sale`);
    },
    close(state, lot: string, context) {
      if (state.open.delete(lot)) emit(context, Mails, `${lot} is sold`);
    },
  },
});

const local = localMachine(Auctions);
local.execute({ open: "lamp" });
console.log(local.emitted(Mails)[0]?.value);

const network = await Network.create("house", { expect: 1, listen: "127.0.0.1:0", logger: false });
const auctions = network.groups.join("auctions", { machine: Auctions, tuning: { versionDelayMs: 60_000 } });
const jobs = network.collections.join("jobs");
await auctions.execute({ open: "vase" });
await dropMessages(auctions, Mails);
for (const queue of [Deadlines, Mails]) deliverJobs(auctions, jobs, queue);
jobs.collection(Deadlines).work(async ({ value }) => void (await auctions.execute({ close: value })));
console.log(await new Promise((resolve) => jobs.collection(Mails).work(({ value }) => resolve(value))));
await network.close();

// Written against version 0.11.0. Later versions must compile and run it unchanged.
import { type Advertisement, defineMachine, type GroupTuning, Network, setTimer } from "mosaik";

const Reminders = defineMachine("reminders", {
  clock: "wall",
  onTimer: (id) => ({ fire: id }),
  state: () => ({ fired: [] as string[] }),
  commands: {
    remind(_state, { id, minutes }: { id: string; minutes: number }, context) {
      setTimer(context, id, context.timeMs + minutes * 60_000);
    },
    fire: ({ fired }, id: string) => void fired.push(id),
  },
  queries: { fired: ({ fired }) => fired },
});

const tuning: GroupTuning = { snapshotEveryEntries: 1_000 };
const advertisement: Advertisement = { addTags: "kitchen" };
const network = await Network.create("food", { expect: 1, listen: "127.0.0.1:0", logger: false });
network.discovery.advertise(advertisement);
const reminders = network.groups.join("reminders", { machine: Reminders, tuning });
await reminders.executeMany([
  { remind: { id: "remind/pizza", minutes: 20 } },
  { remind: { id: "remind/soup", minutes: 10 } },
  { remind: { id: "close", minutes: 5 } },
]);
const { timers } = await reminders.listTimers({ prefix: "remind/", limit: 10, consistency: "strong" });
console.log(`${reminders.timers} timers, first ${timers.map(({ id }) => id).join(" ")}`);
const [status] = network.status().groups;
console.log(`version ${status?.version} needs ${status?.requiredCommands?.filter((name) => name === "remind")}`);
await network.close();

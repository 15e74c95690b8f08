// Written against version 0.7.0. Later versions must compile and run it unchanged.
import { defineClassMachine, LogReplaySync, Network, NoOp } from "mosaik";
import { InMemoryLogStore, type LogStore, logStorage } from "mosaik/stores";

class Counter {
  total = 0;

  signature() {
    return "visits/1";
  }
  apply(by: number) {
    this.total += by;
  }
  query(_: null) {
    return this.total;
  }
  stateSync() {
    return new LogReplaySync();
  }
}

const machine = defineClassMachine("counter", () => new Counter(), { commands: "unnamed" });
const log: LogStore = new InMemoryLogStore();

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
await network.groups.join("election", { machine: NoOp }).when.online();
const visits = network.groups.join("visits", { machine, storage: logStorage(() => log) });
await visits.execute(5);
const { result } = await visits.query(null);
console.log(`${result} visits, ${(await log.last()).index > 0 ? "in" : "not in"} the log store`);
await network.close();

// Written against version 0.13.0. The next version must compile and run it unchanged, or give an upgrade step.
import { defineClassMachine, Network } from "mosaik";
import { fetchHandler } from "mosaik/http";

class Line {
  length = 0;

  apply({ type }: { type: "join" | "leave" }): void {
    this.length += type === "join" ? 1 : -1;
  }
  query(_: null): number {
    return this.length;
  }
}
const machine = defineClassMachine("line", () => new Line(), { commands: ["join", "leave"], clock: "pausing" });

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const line = network.groups.join("line", { machine });
await line.executeMany([{ type: "join" }, { type: "join" }, { type: "leave" }]);
const { result } = await line.query(null);
console.log(`${result} in line, needs ${network.status().groups[0]?.requiredCommands?.join(" ")}`);

const request = new Request("http://127.0.0.1/metrics");
const [hidden, served] = [
  await fetchHandler(network)(request),
  await fetchHandler(network, { metrics: true })(request),
];
console.log(`${hidden.status} ${served.status}`);
await network.close();

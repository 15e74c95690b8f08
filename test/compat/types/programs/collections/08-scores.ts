// The hundred best.
import { definePriorityQueue, Network } from "mosaik";

const network = await Network.create("game");
const scores = network.collections
  .join("game", { expect: 1 })
  .collection(definePriorityQueue<string, { country: string }>("scores", { capacity: 100 }));
const { result: dropped } = await scores.set({ key: "ada", priority: 4_200, value: { country: "uk" } });
if (dropped) console.log(`${dropped.key} is out, with ${dropped.priority}`);
for (const { key, priority, value } of scores.range({ descending: true })) console.log(key, priority, value.country);

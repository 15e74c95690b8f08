// Written against version 0.6.0. Later versions must compile and run it unchanged.
import { defineTopic, MosaikError, Network } from "mosaik";

const network = await Network.create("game", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("scores", { expect: 3 });
await group.when.online({ timeoutMs: 20 }).catch((error: unknown) => {
  if (!MosaikError.is(error, "timeout")) throw error;
  console.log(`${error.code} after ${error.details.timeoutMs} ms`);
});

const chat = network.topics.open(defineTopic<string>("chat"));
const lobby = chat.subscribe("lobby", { lossNotices: true, timeoutMs: 30_000 });
void lobby.then(() => chat.publish("lobby", "hello", { timeoutMs: 30_000 }));
for await (const { value, missed } of lobby) {
  console.log(`${value ?? "a loss"}, ${missed} missed`);
  break;
}
await network.close({ timeoutMs: 30_000 });

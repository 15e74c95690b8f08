// Written against version 0.5.0. Later versions must compile and run it unchanged.
import { defineTopic, Network } from "mosaik";

const Chat = defineTopic<{ text: string }>("chat");

const network = await Network.create("game", { listen: "127.0.0.1:0", logger: false });
const chat = network.topics.open(Chat);
const rooms = await chat.subscribe({ prefix: "room:" });
await chat.publish("lobby", { text: "unheard" });
await chat.publish("room:7", { text: "hello" });
for await (const { channel, value, missed } of rooms) {
  console.log(`${value.text} in ${channel}, ${missed} missed`);
  break;
}
await network.close();

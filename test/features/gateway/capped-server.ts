// A gateway in a separate process. It sends its port, and answers each message by overwriting that many large values as a member.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { gateway } from "../../../src/gateway/index.ts";
import { defineMap, Network } from "../../../src/index.ts";

const Orders = defineMap<string, string>("orders");
const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("shop", { expect: 1 });
await group.when.online();
const server = createServer(gateway({ group, collections: [Orders], token: process.argv[2] as string }));
await once(server.listen(0, "127.0.0.1"), "listening");

process.on("message", async (count: number) => {
  for (let at = 0; at < count; at++) await group.collection(Orders).set(`large-${at % 8}`, `${at}`.padEnd(500_000));
  process.send?.(count);
});
process.on("disconnect", () => process.exit());
process.send?.((server.address() as AddressInfo).port);

// A service on Kubernetes, with what a group has for operators.
import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { defineCell, defineMap, defineOnce, Network } from "mosaik";

const network = await Network.create("orders", {
  secret: process.env["MOSAIK_SECRET"],
  bootstrap: "orders-headless.default.svc:7000",
  dataDir: "/data",
});
const shop = network.collections.join("orders", { expect: 3, tuning: { removeDeadAfterMs: 600_000 } });
const orders = shop.collection(defineMap<string, { cents: number }>("orders"));
const theme = shop.collection(defineCell<"light" | "dark">("theme"));
const initialMember = shop.collection(defineOnce<string>("founder"));
process.once("SIGTERM", () => void network.close({ signal: AbortSignal.timeout(20_000) }));
process.on("SIGUSR2", () => void pipeline(shop.export(), createWriteStream("/backup/orders"))); // one position of all three
await network.when.ready({ signal: AbortSignal.timeout(120_000) });
await initialMember.set(network.peerId);
console.log(await initialMember.value(), shop.position, shop.members.length);
await orders.set("o-1", { cents: 1_200 });
void shop.whileLeader(async ({ signal }) => {
  while (!signal.aborted) await network.clock.sleep(60_000, { signal });
});
for await (const now of theme.watch()) console.log(now ?? "none");
// @ts-expect-error no commands of one's own
shop.execute("anything");

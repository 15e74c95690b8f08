// A short-lived node with a new identity, such as a cron job.
import { Network } from "mosaik";
import { Carts, Clicks, Quotes, Settings, Views } from "./definitions.ts";

const network = await Network.fromEnv("shop");
// Each call also waits for the node to connect and catch up.
const timeoutMs = 40_000;
const options = { leadership: "observer", timeoutMs } as const;
await Promise.all([
  network.groups.join("views", { machine: Views, ...options }).execute({ add: "observer" }),
  network.collections.join("carts", options).collection(Carts).set("observer", "tea"),
  network.collections.join("settings", options).collection(Settings).set("observed", Date.now()),
  network.services.connect(Quotes).call("tea", { timeoutMs }),
  network.streams.consume(Clicks).receive(),
]);
if (process.argv[2] === "vanish") process.exit();
await network.close();

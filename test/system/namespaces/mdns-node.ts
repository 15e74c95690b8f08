// A node with `bootstrap: "mdns"` and any further options, as JSON. It prints its id and its port, and then the number of its peers whenever that
// changes. It shuts down when stdin closes. Run it only in a network namespace.
import { Network, type NetworkOptions } from "../../../src/index.ts";

const options: NetworkOptions = JSON.parse(process.argv[2] ?? "{}");
const network = await Network.create("lan", { secret: "the secret of the mdns tests", bootstrap: "mdns", ...options });
console.log(network.peerId, network.discovery.self.addresses[0]?.split(":").at(-1));

let printed = 0;
const timer = setInterval(() => {
  const count = network.discovery.peers().length;
  if (count !== printed) console.log(`peers ${count}`);
  printed = count;
}, 20);

process.stdin.resume().on("end", () => {
  clearInterval(timer);
  void network.close();
});

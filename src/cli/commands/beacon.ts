import { once } from "node:events";
import { defineCommand, EXIT } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";

export const beacon = defineCommand({
  name: "beacon",
  parameters: "",
  summary: "runs a bootstrap node for other nodes to connect to",
  details: `
The node joins no group and stores nothing: it only helps nodes discover each
other. Start it at a stable address, and set MOSAIK_BOOTSTRAP to that address on
all other nodes. It runs until you stop it.`,
  example: "mosaik beacon --listen 127.0.0.1:7000",
  usesNetwork: true,
  options: {
    listen: { type: "string", value: "HOST:PORT", help: "default: MOSAIK_LISTEN, or a free port" },
  },
  async run(call) {
    return asPeer(call, { listen: call.settings.listen, needsPeers: false }, async (network) => {
      const { addresses } = network.status();
      call.output.print({ addresses, peer: network.peerId }, addresses.join("\n"));
      const { asked } = call.signals;
      if (!asked.aborted) await once(asked, "abort");
      return EXIT.done;
    });
  },
});

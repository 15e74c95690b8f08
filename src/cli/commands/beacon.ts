import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { EXIT, wrongUsage } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { LISTEN_OPTIONS } from "../settings.ts";

export const beacon = defineCommand({
  name: "beacon",
  parameters: "",
  summary: "runs a bootstrap node and relay for other nodes",
  details: `
It joins no group. It helps nodes discover each other, and relays connections
between those behind NAT. Set MOSAIK_BOOTSTRAP to its address on all other
nodes, or let it announce itself with --at mdns or --at dht. If its host has only
a private address, as in most clouds, pass the public one as --advertise.

With --data-dir, it keeps its peer id across restarts, and prints its addresses
as ID@HOST:PORT. Nodes that use this form accept no other peer at that address.
It ignores MOSAIK_DATA_DIR, which may belong to a service on the same host.`,
  example: "mosaik beacon --listen 127.0.0.1:7100",
  usesNetwork: true,
  options: {
    ...LISTEN_OPTIONS,
    "data-dir": { type: "string", value: "DIR", help: "where to keep its key (default: a new id each start)" },
    "no-relay": { type: "boolean", help: "do not relay (also: MOSAIK_RELAY=0)" },
    punch: { type: "boolean", help: "let nodes behind NAT connect directly (experimental)" },
  },
  async run(call) {
    const dataDir = call.values["data-dir"];
    const { GROUPS } = await import("../../storage/file/index.ts");
    if (dataDir !== undefined && existsSync(join(dataDir, GROUPS))) {
      throw wrongUsage(
        `\`${dataDir}\` holds the groups of another node, and the beacon would take that node's id: pass a new directory as --data-dir`,
      );
    }
    const relay = !call.values["no-relay"] && (call.settings.relay ?? true);
    const { punch } = call.values;
    if (punch && !relay) throw wrongUsage("--punch needs a beacon that relays: remove --no-relay or MOSAIK_RELAY=0");
    const options = { listen: call.settings.listen, dataDir, relay, punch, needsPeers: false };
    return asPeer(call, options, async (network) => {
      const { addresses } = network.status();
      const lines = dataDir === undefined ? addresses : addresses.map((address) => `${network.peerId}@${address}`);
      call.output.print({ addresses, peer: network.peerId }, lines.join("\n"));
      const { asked } = call.signals;
      if (!asked.aborted) await once(asked, "abort");
      return EXIT.done;
    });
  },
});

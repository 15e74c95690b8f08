import { once } from "node:events";
import { refuseWholeIssuer, ticketValidators } from "../../settings/index.ts";
import { defineCommand, EXIT } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { countOf, LISTEN_OPTIONS } from "../settings.ts";

/** The smallest `maxBytes` among the voters applies, so a voter that does not know the application's value must not set one that matters. */
export const VOTER_OPTIONS = { leadership: "never", expect: 3, maxBytes: Number.MAX_SAFE_INTEGER } as const;

export const vote = defineCommand({
  name: "vote",
  parameters: "GROUP...",
  summary: "runs a third voter for a service with two replicas",
  details: `
Joins groups of collections as a voter that never leads, so that writes continue
when one of two replicas fails. It needs none of your code, but it holds a full
copy of the data. Run it on a third host, and give it a data directory if the
service has one. It runs until you stop it.`,
  example: "mosaik vote shop --listen 127.0.0.1:7000",
  usesNetwork: true,
  options: {
    ...LISTEN_OPTIONS,
    "data-dir": { type: "string", value: "DIR", help: "default: MOSAIK_DATA_DIR, or in memory" },
    expect: { type: "string", value: "3", help: "members needed to form a new group" },
  },
  async run(call) {
    const { settings, values, output, signals } = call;
    const expect = values.expect === undefined ? VOTER_OPTIONS.expect : countOf("expect", values.expect);
    refuseWholeIssuer(settings, "MOSAIK_GROUP_REQUIRE");
    const ticket = await ticketValidators(settings, "MOSAIK_GROUP_REQUIRE");
    const access = { secret: settings.groupSecret, require: ticket.length === 0 ? undefined : { ticket } };
    // It may start before the service, and must outlast the service's restarts.
    const { listen, optionalDataDir: dataDir, relay } = settings;
    const node = { listen, dataDir, relay, needsPeers: false, isBeacon: false };
    // With neither `listen` nor `bootstrap` it could never meet the service, so this getter throws.
    if (node.listen === undefined) void settings.knownBootstrap;
    return asPeer(call, node, async (network) => {
      const options = { ...VOTER_OPTIONS, ...access, expect };
      const groups = call.arguments.map((name) => network.collections.join(name, options));
      const { addresses } = network.status();
      output.print({ addresses, peer: network.peerId }, addresses.join("\n"));
      const stopped = signals.asked.aborted ? undefined : once(signals.asked, "abort").then(() => undefined);
      // Exit if a member fails, so that a supervisor restarts the process.
      const failure = await Promise.race([stopped, network.closed, ...groups.map(({ closed }) => closed)]);
      if (failure !== undefined) throw failure;
      return EXIT.done;
    });
  },
});

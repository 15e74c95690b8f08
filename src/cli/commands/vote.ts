import { EXIT } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { asMember, DEFAULT_EXPECT, MEMBER_OPTIONS, untilStopped } from "../run-member.ts";

/**
 * The smallest `maxBytes` among the voters applies, so a voter that does not know the application's value must not set
 * one that matters.
 */
export const VOTER_OPTIONS = {
  leadership: "never",
  expect: DEFAULT_EXPECT,
  maxBytes: Number.MAX_SAFE_INTEGER,
} as const;

export const vote = defineCommand({
  name: "vote",
  parameters: "GROUP...",
  summary: "runs a third voter for a service with two replicas",
  details: `
Joins groups of collections as a voter that never leads, so that writes continue
when one of two replicas fails. It needs none of your code, but it holds a full
copy of the data. Run it on a third host, and give it a data directory if the
service has one. It runs until you stop it.`,
  example: "mosaik vote shop --listen 127.0.0.1:7100",
  usesNetwork: true,
  options: MEMBER_OPTIONS,
  async run(call) {
    const { settings, output, signals } = call;
    // With neither `listen` nor `bootstrap` it could never meet the service, so this getter throws.
    if (settings.listen === undefined) settings.requireBootstrap();
    return asMember(call, async (network, join) => {
      const groups = call.arguments.map((name) => join(name, VOTER_OPTIONS));
      const { addresses } = network.status();
      output.print({ addresses, peer: network.peerId }, addresses.join("\n"));
      await untilStopped(signals.asked, [network, ...groups]);
      return EXIT.done;
    });
  },
});

import { join, resolve } from "node:path";
import { EXIT, wrongUsage } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";

export const discard = defineCommand({
  name: "discard",
  parameters: "[GROUP]",
  summary: "moves groups out of a stopped node's data directory",
  details: `
Use it on every node before you restore a backup of a group that still exists, or to
start a group empty. The other groups and the node's identity stay. By default it changes
nothing, and lists the group's directories. With \`--yes GROUP\` it moves them to
\`aside/\`, and deletes nothing. Run it as the service's user, while the node is stopped.
If other nodes still have the group, this one joins it again as a new member.

\`mosaik discard --all --yes NETWORK\` moves all groups. After \`mosaik restore --all\`, run
it on every other node of the same program. If it is interrupted, run it again.

Exit codes: 0 done or already discarded, 1 rejected, 2 no terminal and no \`--yes\`.`,
  example: "mosaik discard orders --data-dir data",
  usesNetwork: false,
  options: {
    all: { type: "boolean", help: "discard all groups" },
    yes: { type: "string", value: "NAME", help: "confirm with the group's or the network's name" },
    "data-dir": OPERATOR_OPTIONS["data-dir"],
    network: NETWORK_OPTIONS.network,
  },
  async run({ arguments: [group], values, output, settings }) {
    if (values.all && group !== undefined) throw wrongUsage("pass either GROUP or `--all`, not both");
    if (values.all) return discardEverything({ output, settings }, values.yes);
    if (group === undefined) throw wrongUsage("GROUP is missing: mosaik discard GROUP, or mosaik discard --all");
    if (values.yes !== undefined && values.yes !== group)
      throw wrongUsage("`--yes` does not match GROUP: nothing was changed");
    const { discardGroup, findFolders } = await import("../../backup/index.ts");
    const dataDir = resolve(settings.requireDataDir());
    if (values.yes === undefined) {
      const { folders } = await findFolders(dataDir, settings.requireNetwork(), group);
      output.print({ group, folders }, folders.join("\n") || `${group} has already been discarded`);
      if (!output.isJson) output.note("mosaik: nothing was changed, because `--yes GROUP` is missing");
      // A script that omits the option must not mistake the list for success.
      return process.stdin.isTTY ? EXIT.done : EXIT.usage;
    }
    const { folders, aside } = await discardGroup(dataDir, settings.requireNetwork(), group);
    if (folders.length === 0) output.print({ group, folders }, `${group} has already been discarded`);
    else output.print({ group, folders, aside }, `${group} was moved to ${aside}`);
    return EXIT.done;
  },
});

async function discardEverything(
  { output, settings }: Pick<CliCall, "output" | "settings">,
  confirmed: string | undefined,
): Promise<number> {
  const { discardAll, findAllFolders } = await import("../../backup/index.ts");
  const dataDir = resolve(settings.requireDataDir());
  const none = `${dataDir} has no groups`;
  if (confirmed === undefined) {
    const folders = await findAllFolders(dataDir);
    output.print({ folders }, folders.join("\n") || none);
    if (!output.isJson) output.note("mosaik: nothing was changed, because `--yes NETWORK` is missing");
    return process.stdin.isTTY ? EXIT.done : EXIT.usage;
  }
  if (settings.withDefaultNetwork(confirmed).requireNetwork() !== confirmed)
    throw wrongUsage("`--yes` does not match the network's name: nothing was changed");
  const aside = await discardAll(dataDir);
  output.print({ aside }, aside.length === 0 ? none : `all groups were moved to ${join(dataDir, "aside")}`);
  return EXIT.done;
}

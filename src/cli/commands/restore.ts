import { defineCommand } from "../cli-command.ts";
import { wrongUsage } from "../cli-failure.ts";
import { isStandardInput } from "../pipes.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";

const USAGE = "mosaik restore GROUP FILE, or mosaik restore --all FOLDER";

export const restore = defineCommand({
  name: "restore",
  parameters: "[GROUP] [FILE]",
  summary: "restores a backup when the service next starts",
  details: `
\`--all FOLDER\` checks a whole backup, which may also be a tar archive or \`-\`.
With \`--yes\`, it replaces all groups of a stopped node. Then run
\`mosaik discard --all\` on every other node. \`GROUP FILE\` restores one group,
which you must first discard on all nodes. FILE may be a pipe or \`-\`.

FOLDER may also be a series, in a folder or at \`s3://BUCKET/PREFIX\`.
\`--if-empty\` is for the entry point of a service with one process.

Run either on one node's host, as the service's user. Then start exactly as many nodes
as \`expect\` specifies, including this one.

Exit codes: 0 done, 1 rejected, 2 \`--all\` with a data directory but no terminal or \`--yes\`.`,
  example: "mosaik restore orders orders.backup --data-dir new-data",
  usesNetwork: false,
  options: {
    all: { type: "boolean", help: "restore all groups from a backup's folder" },
    yes: { type: "string", value: "NETWORK", help: "confirm that `--all` replaces all groups" },
    before: { type: "string", value: "TIME", help: "use the last backup of a series by then" },
    into: { type: "string", value: "FOLDER", help: "write a plain backup folder instead" },
    "if-empty": { type: "boolean", help: "restore only into an empty data directory" },
    "from-group": { type: "string", value: "NAME", help: "restore a backup of group NAME as GROUP" },
    "accept-data-loss": { type: "string", value: "GROUP", help: "restore a member's file without its journal" },
    ...OPERATOR_OPTIONS,
    network: NETWORK_OPTIONS.network,
  },
  async run(call) {
    const { all, yes, "from-group": fromGroup, "accept-data-loss": accepted } = call.values;
    const { before, into, "if-empty": ifEmpty } = call.values;
    if (!all && (ifEmpty || (before ?? into) !== undefined))
      throw wrongUsage("`--before`, `--into` and `--if-empty` require `--all`");
    if (into !== undefined && (ifEmpty || yes !== undefined))
      throw wrongUsage("`--into` changes no data directory, so it cannot be used with `--if-empty` or `--yes`");
    if (into === "") throw wrongUsage("`--into` is empty: pass a new folder");
    if (ifEmpty && yes === undefined) throw wrongUsage("`--if-empty` requires `--yes NETWORK`");
    const expected = all ? ["FOLDER"] : ["GROUP", "FILE"];
    const missing = expected[call.arguments.length];
    if (call.arguments.length !== expected.length)
      throw wrongUsage(`${missing === undefined ? "too many arguments" : `${missing} is missing`}: ${USAGE}`);
    const file = call.arguments.at(-1) ?? "";
    if (isStandardInput(file) && process.stdin.isTTY)
      throw wrongUsage("cannot read a binary backup from a terminal: pass a FILE, or use a pipe");
    if (all) {
      if ((fromGroup ?? accepted) !== undefined)
        throw wrongUsage(
          "`--from-group` and `--accept-data-loss` apply to one group, so they cannot be used with `--all`",
        );
      const { restoreFrom } = await import("../series/restore-series.ts");
      return restoreFrom(call, { source: file, yes, before, into, ifEmpty });
    }
    const [group = ""] = call.arguments;
    if (yes !== undefined)
      throw wrongUsage("`--yes` needs `--all`: to replace one group, first run `mosaik discard GROUP`");
    if (accepted !== undefined && accepted !== group)
      throw wrongUsage("`--accept-data-loss` does not match GROUP: nothing was changed");
    const { restoreGroup } = await import("../restore/restore-group.ts");
    return restoreGroup(call, { group, file, fromGroup: fromGroup ?? group, acceptsLoss: accepted !== undefined });
  },
});

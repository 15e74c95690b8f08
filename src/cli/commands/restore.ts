import { isStandardInput, wrongUsage } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";

const USAGE = "mosaik restore GROUP FILE, or mosaik restore --all FOLDER";

export const restore = defineCommand({
  name: "restore",
  parameters: "[GROUP] [FILE]",
  summary: "restores a backup when the service next starts",
  details: `
Run it on one stopped node, as the service's user. \`--all SOURCE\` checks a
backup in a folder, \`s3://BUCKET/PREFIX\`, a tar file or \`-\`, and --yes restores
it. Then run \`mosaik discard --all\` on this program's other nodes. \`GROUP FILE\`
restores one group, which you must first discard on all nodes. In both cases,
start exactly \`expect\` nodes afterwards, including this one.

Exit codes: 0 done, 1 rejected, 2 --yes is needed and there is no terminal.`,
  example: "mosaik restore orders orders.backup --data-dir new-data",
  usesNetwork: false,
  options: {
    all: { type: "boolean", help: "restore all groups from a backup's folder" },
    yes: { type: "string", value: "NETWORK", help: "confirm that `--all` replaces all groups" },
    before: { type: "string", value: "TIME", help: "use the last backup by TIME, or the one with that id" },
    into: { type: "string", value: "FOLDER", help: "only extract the backup into FOLDER" },
    "if-empty": { type: "boolean", help: "restore only into an empty data directory" },
    "from-group": { type: "string", value: "NAME", help: "restore a backup of group NAME as GROUP" },
    "accept-data-loss": { type: "string", value: "GROUP", help: "accept a data.sqlite that lacks recent writes" },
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
      const { restoreFrom } = await import("../restore/restore-series.ts");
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

// The CLI reference is generated from the `--help` texts. `npm run generate` regenerates it.
import { ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import type { CliCommand } from "../../../src/cli/cli-command.ts";
import { SECTIONS } from "../../../src/cli/commands/index.ts";
import { optionLines, paragraphsOf, wrap } from "../../../src/cli/help.ts";
import { usageOf } from "../../../src/cli/parse-arguments.ts";
import { NETWORK_OPTIONS } from "../../../src/cli/settings.ts";
import { checkGenerated } from "../../support/generated.ts";
import { ROOT } from "../../support/root.ts";

/** The page in docs/reference/command/ for each heading of the help. */
const PAGES: Readonly<Record<string, string>> = {
  "Look at a cluster": "inspect",
  "Read and write data": "data",
  "Use a state machine": "state-machines",
  "Run your own command": "run",
  "Run a node": "nodes",
  "Back up and repair a group": "repair",
  "Set up": "setup",
};
/** A guide explains these commands, so their sections link to it instead of repeating it. */
const GUIDES: Readonly<Record<string, string>> = {
  ui: "[Web dashboard](../../operating/status.md#web-dashboard)",
  sql: "[From a shell](../../guides/sql-tools.md#from-a-shell)",
  vote: "[Two replicas](../../operating/deploy.md#two-replicas)",
  backup: "[Backup and restore](../../operating/backup.md)",
  restore: "[Restore](../../operating/backup.md#restore)",
  discard: "[Discarding a group](../../operating/backup.md#discarding-a-group)",
  leave: "[Returning to one](../../operating/one-process.md#returning-to-one)",
  remove: "[Removing lost voters](../../operating/quorum-loss.md#removing-lost-voters)",
  recover: "[Quorum loss](../../operating/quorum-loss.md)",
  secret: "[Access control](../../guides/access.md)",
};
/** Above this line a page is written by hand. */
const MARK = "<!-- Generated from --help by: npm run generate -->";
const WIDTH = 120;
/** Options that the parts written by hand explain once for all commands. */
const SHARED = ["json", "help", "listen", "advertise", "typed", "key-type"];
const COMMON = [...Object.keys(NETWORK_OPTIONS), ...SHARED].map((name) => `--${name}`);
const COMMON_DATA_DIR = "the node's `dataDir` (default: MOSAIK_DATA_DIR)";

function sectionOf(command: CliCommand): readonly string[] {
  const options = optionLines(command).filter(
    ([option, help]) => !COMMON.includes(option.split(" ")[0] ?? "") && help !== COMMON_DATA_DIR,
  );
  const guide = GUIDES[command.name];
  const all = paragraphsOf(command);
  const paragraphs = guide === undefined ? all : [`See ${guide}.`, ...all.filter((text) => /^Exit code/.test(text))];
  // `npx --no` never takes a package of this name from a registry.
  const example = command.example.replace(/\bmosaik (?=[a-z])/, "npx --no -- mosaik ");
  return [
    `## ${command.name}`,
    "",
    `\`${usageOf(command)}\` ${command.summary}.`,
    "",
    ...paragraphs.flatMap((text) => [...wrap(text, WIDTH), ""]),
    ...(options.length === 0 ? [] : ["| Option | |", "|---|---|"]),
    ...options.map(([option, help]) => `| \`${option}\` | ${help} |`),
    ...(options.length === 0 ? [] : [""]),
    "```sh",
    example,
    "```",
    "",
  ];
}

for (const [heading, commands] of Object.entries(SECTIONS)) {
  const page = `command/${PAGES[heading]}.md`;
  it(`docs/reference/${page} says what --help says`, () => {
    const path = join(ROOT, "docs/reference", page);
    const [written = ""] = readFileSync(path, "utf8").split(MARK);
    const text = `${[`${written}${MARK}`, "", ...commands.flatMap(sectionOf)].join("\n").trimEnd()}\n`;
    checkGenerated(path, text);
    const row = `(${page}) | ${commands.map(({ name }) => `\`${name}\``).join(", ")} |`;
    ok(readFileSync(join(ROOT, "docs/reference/command.md"), "utf8").includes(row), `command.md lacks ${row}`);
  });
}

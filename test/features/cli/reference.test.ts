// The CLI reference is generated from the `--help` texts. `npm test -- --update test/features/cli/reference.test.ts` regenerates it.
import { deepEqual } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import type { CliCommand } from "../../../src/cli/cli-command.ts";
import { COMMANDS } from "../../../src/cli/commands/index.ts";
import { optionLines, paragraphsOf, wrap } from "../../../src/cli/help.ts";
import { usageOf } from "../../../src/cli/parse-arguments.ts";
import { NETWORK_OPTIONS } from "../../../src/cli/settings.ts";
import { ROOT } from "../../support/root.ts";

const PAGE = join(ROOT, "docs/reference/command.md");
/** Above this line the page is written by hand. */
const MARK =
  "<!-- Made from the texts of --help. To change it, change them, and run: npm test -- --update test/features/cli/reference.test.ts -->";
const WIDTH = 120;
/** Options that the upper part of the page explains. */
const COMMON = [...Object.keys(NETWORK_OPTIONS), "json", "help"].map((name) => `--${name}`);

function sectionOf(command: CliCommand): readonly string[] {
  const options = optionLines(command).filter(([option]) => !COMMON.includes(option.split(" ")[0] ?? ""));
  // `npx --no` never takes a package of this name from a registry.
  const example = command.example.replace(/\bmosaik (?=[a-z])/, "npx --no -- mosaik ");
  return [
    `## ${command.name}`,
    "",
    `\`${usageOf(command)}\` ${command.summary}.`,
    "",
    ...paragraphsOf(command).flatMap((text) => [...wrap(text, WIDTH), ""]),
    ...(options.length === 0 ? [] : ["| Option | |", "|---|---|"]),
    ...options.map(([option, help]) => `| \`${option}\` | ${help} |`),
    ...(options.length === 0 ? [] : [""]),
    "```sh",
    example,
    "```",
    "",
  ];
}

it("docs/reference/command.md says what --help says", () => {
  const page = readFileSync(PAGE, "utf8");
  const [written = ""] = page.split(MARK);
  const text = `${[`${written}${MARK}`, "", ...COMMANDS.flatMap(sectionOf)].join("\n").trimEnd()}\n`;
  if (process.env["MOSAIK_UPDATE_SNAPSHOTS"] === "1") writeFileSync(PAGE, text);
  deepEqual(readFileSync(PAGE, "utf8").split("\n"), text.split("\n"));
});

import type { CliCommand } from "./cli-command.ts";
import { optionsOf, usageOf } from "./parse-arguments.ts";

const WIDTH = 80;

/** The list of all commands. */
export function overviewText(sections: Readonly<Record<string, readonly CliCommand[]>>): string {
  const width = Math.max(...Object.values(sections).flatMap((commands) => commands.map(({ name }) => name.length)));
  return [
    "Usage: mosaik COMMAND",
    "",
    ...Object.entries(sections).flatMap(([heading, commands]) => [
      `${heading}:`,
      ...columns(commands.map(({ name, summary }) => [name.padEnd(width), summary])),
      "",
    ]),
    ...wrap("`mosaik COMMAND --help` shows a command's options and an example."),
    "",
    ...wrap(VARIABLES_TEXT),
  ].join("\n");
}

export const VARIABLES_TEXT =
  "Set MOSAIK_NETWORK to the network's name, MOSAIK_BOOTSTRAP to a node's address, and MOSAIK_SECRET_FILE or MOSAIK_SECRET to the network's secret. `mosaik ticket show` lists the variables for tickets.";

/** The help of one command. It fits a screen of 24 lines. */
export function helpText(command: CliCommand): string {
  return [
    `Usage: ${usageOf(command)}`,
    "",
    ...paragraphsOf(command).flatMap((text) => [...wrap(text), ""]),
    ...columns(optionLines(command)),
    "",
    `Example: ${command.example}`,
  ].join("\n");
}

/** The text of a command, without the line ends that its source has. */
export function paragraphsOf({ details }: CliCommand): readonly string[] {
  return details
    .trim()
    .split(/\n\s*\n/)
    .map((text) => text.replace(/\s+/g, " "));
}

/** Each option as it is typed, and what it does. */
export function optionLines(command: CliCommand): readonly (readonly [option: string, help: string])[] {
  return Object.entries(optionsOf(command)).map(([name, { value, help }]) => [
    `--${name}${value === undefined ? "" : ` ${value}`}`,
    help,
  ]);
}

function columns(rows: readonly (readonly [head: string, text: string])[]): readonly string[] {
  const width = Math.max(...rows.map(([head]) => head.length));
  return rows.map(([head, text]) => `  ${head.padEnd(width)}  ${text}`);
}

/** Breaks a text into lines. */
export function wrap(text: string, width = WIDTH): readonly string[] {
  const lines = [""];
  for (const word of text.split(" ")) {
    const line = lines[lines.length - 1];
    if (line === "") lines[lines.length - 1] = word;
    else if (`${line} ${word}`.length > width) lines.push(word);
    else lines[lines.length - 1] = `${line} ${word}`;
  }
  return lines;
}

import { wrongUsage } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";

const OPTIONS = {
  collateral: { type: "string", value: "SOURCE", help: "inspect: verify with this PCCS URL or JSON file" },
  date: { type: "string", value: "DATE", help: "inspect: verify as of this date (default: now)" },
  root: { type: "string", value: "FILE", help: "inspect: trust this root instead of Intel's" },
} as const;

export type TdxCall = CliCall<typeof OPTIONS>;

interface TdxAction {
  /** Loads its code with `import()`, so that other commands start without `mosaik/tdx`. */
  run(call: TdxCall): Promise<number>;
  readonly options: readonly (keyof typeof OPTIONS)[];
}

const ACTIONS: Readonly<Record<string, TdxAction>> = {
  build: { run: async (call) => (await import("./tdx-build.ts")).buildFromFile(call), options: [] },
  inspect: {
    run: async (call) => (await import("./tdx-inspect.ts")).inspectQuote(call),
    options: ["collateral", "date", "root"],
  },
};

export const tdx = defineCommand({
  name: "tdx",
  parameters: "ACTION [FILE]",
  choices: Object.keys(ACTIONS),
  summary: "builds Intel TDX images and inspects quotes",
  details: `
\`build FILE\` packs a Node.js service as a guest, and prints its measurements.
FILE is a JSON object with the options of \`buildImage\`: app, entry, kernel,
modules, firmware, busybox, out and others. Paths are relative to FILE.

\`inspect FILE\` prints the measurements in a quote (raw, hex or base64; \`-\` is
stdin). It verifies the quote only if you pass --collateral.`,
  example: "mosaik tdx inspect quote.bin",
  usesNetwork: false,
  options: OPTIONS,
  async run(call) {
    const [name = ""] = call.arguments;
    const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
    if (action === undefined) throw wrongUsage(`ACTION must be ${Object.keys(ACTIONS).join(" or ")}`);
    const stray = (Object.keys(OPTIONS) as (keyof typeof OPTIONS)[]).find(
      (option) => Boolean(call.values[option]) && !action.options.includes(option),
    );
    if (stray !== undefined) throw wrongUsage(`\`mosaik tdx ${name}\` has no option \`--${stray}\``);
    return action.run(call);
  },
});

import { defineCommand, EXIT } from "../cli-command.ts";
import { oneLine } from "../output.ts";
import { visitNetwork } from "../visit-network.ts";
import { type Check, diskChecks, machineChecks, nodeChecks, ticketChecks } from "./doctor-checks.ts";

/** Once a node has answered, each other one has so much time. */
const PATIENCE_MS = 3_000;

export const doctor = defineCommand({
  name: "doctor",
  parameters: "",
  summary: "looks for what keeps a node from working on this machine",
  details: `
Looks at the limits of this machine, at the disk if you name a data directory,
at the tickets of this shell, and at every node: does it answer here, and is its
clock right? Run it where the service runs. Exit codes: 0 all is good, 1 something is not.`,
  example: "mosaik doctor --data-dir .",
  usesNetwork: true,
  options: {
    "data-dir": { type: "string", value: "DIR", help: "the service's `dataDir`, or a folder on its disk" },
  },
  async run({ settings, values, output }) {
    const { checks: tickets, hasTickets } = await ticketChecks(settings);
    const survey = await visitNetwork({ settings, output }, PATIENCE_MS, { hasTickets });
    const dataDir = values["data-dir"];
    try {
      const nodes = nodeChecks(await survey.surveyor.look(), survey.adviceIfRefused);
      const checks = [...machineChecks(), ...(dataDir === undefined ? [] : diskChecks(dataDir)), ...tickets, ...nodes];
      output.print({ checks }, textOf(checks));
      return checks.every(({ isGood }) => isGood) ? EXIT.done : EXIT.no;
    } finally {
      await survey.close();
    }
  },
});

function textOf(checks: readonly Check[]): string {
  const width = Math.max(...checks.map(({ name }) => name.length));
  return checks
    .map(({ name, isGood, text }) => `${isGood ? "✓" : "✗"} ${oneLine(name).padEnd(width)}   ${oneLine(text)}`)
    .join("\n");
}

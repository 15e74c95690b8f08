import { EXIT, oneLine } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { inspectNetwork } from "../inspect-network.ts";
import {
  type Check,
  diskChecks,
  lockChecks,
  machineChecks,
  nodeChecks,
  storageChecks,
  ticketChecks,
} from "./doctor-checks.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 3_000;

export const doctor = defineCommand({
  name: "doctor",
  parameters: "",
  summary: "checks whether a node can run properly on this host",
  details: `
Checks this host's limits, the disk (with --data-dir), the tickets configured in
this shell, and whether every node is reachable and has an accurate clock. Run it
where the service runs. Exit codes: 0 all checks passed, 1 a check failed.`,
  example: "mosaik doctor --data-dir .",
  usesNetwork: true,
  options: {
    "data-dir": { type: "string", value: "DIR", help: "the service's `dataDir`, or a path on the same disk" },
  },
  async run({ settings, values, output }) {
    const { checks: tickets, hasTickets } = await ticketChecks(settings);
    const survey = await inspectNetwork({ settings, output }, GRACE_MS, { hasTickets });
    const dataDir = values["data-dir"];
    try {
      const answers = await survey.surveyor.poll();
      const nodes = [...nodeChecks(answers, survey.adviceIfRefused), ...storageChecks(answers)];
      const disk = dataDir === undefined ? [] : [...(await diskChecks(dataDir)), ...(await lockChecks(dataDir))];
      const checks = [...machineChecks(), ...disk, ...tickets, ...nodes];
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

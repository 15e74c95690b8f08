import { EXIT } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { readGroupSecrets } from "../group-secrets.ts";
import { inspectNetwork } from "../inspect-network.ts";
import { countOf } from "../settings.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 1_500;
/** The time between the answers and the next questions. */
const EVERY_MS = 1_000;
const PORT_MAX = 65_535;

export const ui = defineCommand({
  name: "ui",
  parameters: "",
  summary: "serves a read-only dashboard for a network",
  details: `
Prints a URL to open in a browser on this host. The dashboard shows the same data as
\`mosaik status\`, refreshed every second, and cannot change anything. Anyone with
the URL can view it until you stop this command.`,
  example: "mosaik ui",
  usesNetwork: true,
  options: {
    port: { type: "string", value: "PORT", help: "port on 127.0.0.1 (default: a free port)" },
  },
  async run({ settings, values, output, signals }) {
    const target = { network: settings.requireNetwork(), at: settings.requireBootstrap() };
    const port = values.port === undefined ? 0 : countOf("port", values.port, PORT_MAX);
    const [{ PageServer }, { readPage }, { NetworkPoller }] = await Promise.all([
      import("../ui/page-server.ts"),
      import("../ui/read-page-file.ts"),
      import("../ui/network-poller.ts"),
    ]);
    const groupSecrets = await readGroupSecrets({ settings, output });
    const survey = await inspectNetwork({ settings, output }, GRACE_MS);
    const watched = new NetworkPoller(target, { ...survey, groupSecrets }, signals.asked);
    let server: Awaited<ReturnType<typeof PageServer.listen>> | undefined;
    try {
      server = await PageServer.listen(readPage(), port);
      output.print({ url: server.url }, server.url);
      await server.follow(() => watched.poll(), EVERY_MS, signals.asked);
      return EXIT.done;
    } finally {
      await Promise.all([server?.close(), survey.close()]);
    }
  },
});

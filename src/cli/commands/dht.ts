import { CliFailure, EXIT } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { lengthOf, table } from "./status-text.ts";

export const dht = defineCommand({
  name: "dht",
  parameters: "",
  summary: "lists the nodes that are announced in the DHT",
  details: `
Reads the network's records, writes none, and checks that each node answers at
one of its addresses. It needs the network's secret. It uses the routers that
--at or MOSAIK_BOOTSTRAP name as dht:HOST:PORT, and otherwise the public ones.

Exit code: 0 if a node answers, 1 if none does, 3 if the DHT does not answer.`,
  example: "mosaik dht --at dht:127.0.0.1:6881",
  usesNetwork: true,
  options: {},
  async run({ settings, output, signals }) {
    const { readDht } = await import("../read-dht.ts");
    const { records, problem } = await readDht(settings, signals.asked);
    const hasAnswer = records.some(({ answers }) => answers);
    if (problem !== undefined && !hasAnswer)
      throw new CliFailure(EXIT.unreachable, "no-answer", `cannot read the DHT: ${problem}`, { records });
    if (problem !== undefined) output.note(`mosaik: the list may be incomplete: ${problem}`);
    const rows = records.map(({ slot, peer, addresses, ageMs, answers }) => [
      ...[String(slot), peer.slice(0, 10), lengthOf(ageMs)],
      ...[answers ? "yes" : "no", addresses.join(", ")],
    ]);
    const text =
      rows.length === 0
        ? "no records: check the network's name and secret, and that its nodes have `dht` in `bootstrap`"
        : table([["SLOT", "PEER", "AGE", "ANSWERS", "ADDRESSES"], ...rows]);
    output.print({ records }, text);
    return hasAnswer ? EXIT.done : EXIT.no;
  },
});

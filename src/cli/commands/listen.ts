import type { Consumer, Network } from "../../index.ts";
import { EXIT, jsonText } from "../../terminal/index.ts";
import { tagged } from "../../typed-json/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { countOf } from "../settings.ts";
import { parseValue, TYPED_OPTION } from "../typed-json.ts";

export const listen = defineCommand({
  name: "listen",
  parameters: "STREAM",
  summary: "prints the values of a stream, one per line",
  details: `
Prints each new value as JSON. Senders and missed values are reported on standard
error. With --json, each line also includes the sender.
It cannot read a stream that has a custom codec.`,
  example: "mosaik listen prices --count 1",
  usesNetwork: true,
  options: {
    count: { type: "string", value: "N", help: "exit after N values" },
    where: { type: "string", value: "JSON", help: "filter criteria, as passed to `consume`" },
    typed: TYPED_OPTION,
  },
  async run(call) {
    const {
      values: { count, where, typed },
    } = call;
    const countMax = count === undefined ? Number.POSITIVE_INFINITY : countOf("count", count);
    const criteria = where === undefined ? {} : { criteria: parseValue("`--where`", where, typed) };
    return asPeer(call, {}, async (network) => {
      const { defineStream } = await import("../../index.ts");
      const [name = ""] = call.arguments;
      // Only the producer's `matches` runs, and a producer without one rejects the criteria.
      const stream = defineStream<unknown, unknown, unknown>(name, { matches: () => true });
      const consumer = network.streams.consume(stream, criteria);
      try {
        await printValues(consumer, network, { countMax, isTyped: typed }, call);
      } catch (error) {
        // Without a count the command runs until a signal ends it.
        if (!call.signals.asked.aborted) throw error;
      }
      return EXIT.done;
    });
  },
});

async function printValues(
  consumer: Consumer<unknown>,
  network: Network,
  { countMax, isTyped }: { readonly countMax: number; readonly isTyped: boolean },
  { output, signals }: Pick<CliCall, "output" | "signals">,
): Promise<void> {
  const senders = new Set<string>();
  let count = 0;
  for await (const { value: received, from, missed } of consumer.messages({ signal: signals.asked })) {
    const value = isTyped ? tagged(received) : received;
    const address = network.discovery.get(from)?.addresses[0];
    if (output.isJson) output.print({ value, from, address, missed }, "");
    else {
      const sender = address ?? from;
      if (!senders.has(from)) output.note(`from ${sender}:`);
      if (missed > 0) output.note(`missed ${missed} values from ${sender}`);
      output.line(jsonText(value));
    }
    if (senders.size >= SENDERS_MAX) senders.clear();
    senders.add(from);
    if (++count >= countMax) return;
    await output.drained(signals.asked);
  }
}

/** Bounds the set of known senders. */
const SENDERS_MAX = 1_000;

import { createInterface } from "node:readline";
import { PassThrough } from "node:stream";
import { realEnv, SHUTDOWN, withTimeout } from "../../env/index.ts";
import type { Network, Producer } from "../../index.ts";
import type { StreamRegistry } from "../../streams/index.ts";
import { CliFailure, EXIT, isStandardInput, utf8Text, wrongUsage } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { durationMs } from "../settings.ts";
import { parseValue, TYPED_OPTION } from "../typed-json.ts";

const WAIT_MS = 1_000;
/** A timer may fire slightly early by the clock. */
const TIMER_SLACK_MS = 50;

const MISMATCH = {
  criteria: "a consumer with `criteria` gets no values from this command, which lacks the stream's `matches`",
  codec: "a consumer with a custom `codec` gets no values from this command, which lacks that codec",
} as const;

export const send = defineCommand({
  name: "send",
  parameters: "STREAM [VALUE]",
  summary: "sends a value to the consumers of a stream",
  details: `
VALUE is JSON. Without it, or with \`-\`, each line of standard input is a value.
Consumers need time to discover a new producer, so the command first waits a second.
It prints which consumers received the values. It cannot serve those with \`criteria\` or a custom \`codec\`.
It waits for a slow consumer: without a limit, or up to \`--timeout\` if you pass it.
After the last value, consumers have 5 seconds to take what is still in transit.

Exit code 1: the stream has no consumer that it can serve. 4: a slow consumer may miss values.`,
  example: `mosaik send prices '{"symbol": "ACME", "cents": 1200}'`,
  usesNetwork: true,
  options: {
    wait: { type: "string", value: "1s", help: "how long to wait for consumers" },
    typed: TYPED_OPTION,
  },
  async run(call) {
    const [name = "", text = "-"] = call.arguments;
    const { typed } = call.values;
    const waitMs = durationMs("wait", call.values.wait) ?? WAIT_MS;
    if (isStandardInput(text) && process.stdin.isTTY)
      throw wrongUsage("pass a VALUE, or pipe values into this command");
    const read: LinesRead = { values: 0 };
    const values = isStandardInput(text) ? linesOf(process.stdin, typed, read) : [parseValue("the value", text, typed)];
    return asPeer(call, {}, async (network) => {
      const { defineStream } = await import("../../index.ts");
      // Without `onlineWhen`, closing would wait for a dead consumer, which `closeOrFail` would mistake for a slow one.
      const options = { lagging: "wait", onlineWhen: { minimumOf: 1 } } as const;
      const producer = network.streams.produce(defineStream<unknown>(name), options);
      await network.clock.sleep(waitMs, { signal: call.signals.asked });
      const causes = (network.streams as StreamRegistry).mismatchesOf(name).map((setting) => MISMATCH[setting]);
      const skipped = causes.length === 0 ? undefined : `${causes.join("; ")}: send from your application instead`;
      if (producer.consumers.length === 0)
        throw new CliFailure(EXIT.no, "no-consumer", skipped ?? "this stream has no consumers");
      if (skipped !== undefined) call.output.note(`mosaik: ${skipped}`);
      await sendAll(producer, values, call);
      const receivers = await received(producer, network, call);
      await closeOrFail(producer, call.signals.asked);
      if (read.invalid === undefined) return report(receivers, call);
      const sent = read.values === 1 ? "1 value was" : `${read.values} values were`;
      throw wrongUsage(`${read.invalid}\n${sent} sent before that line, and none after it`);
    });
  },
});

interface LinesRead {
  values: number;
  /** What is wrong with the line after those values. */
  invalid?: string;
}

/** Values from standard input, up to the first invalid line. Each one is sent before the next line is read. */
async function* linesOf(source: NodeJS.ReadableStream, isTyped: boolean, read: LinesRead): AsyncGenerator<unknown> {
  let number = 0;
  // Latin-1 preserves the bytes, so that each line is validated separately.
  const input = source.pipe(new PassThrough({ encoding: "latin1" }));
  source.once("error", (error) => input.destroy(error));
  try {
    for await (const bytes of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
      const what = `line ${++number}`;
      const line = utf8Text(what, Buffer.from(bytes, "latin1"));
      if (line.trim() === "") continue;
      yield parseValue(what, line, isTyped);
      read.values++;
    }
  } catch (error) {
    if (read.values === 0 || !(error instanceof CliFailure)) throw error;
    read.invalid = error.message;
  } finally {
    source.unpipe(input);
  }
}

/** A slow consumer holds the command back, as in a pipe. Only an explicit `--timeout` limits that wait. */
async function sendAll(
  producer: Producer<unknown>,
  values: Iterable<unknown> | AsyncIterable<unknown>,
  { settings, signals }: Pick<CliCall, "settings" | "signals">,
): Promise<void> {
  if (!settings.hasTimeout) return producer.sendMany(values, { signal: signals.asked });
  const env = realEnv();
  let count = 0;
  const limit = { timeoutMs: settings.timeoutMs, signal: signals.asked, reason: () => stalled(count) };
  for await (const value of values) {
    signals.asked.throwIfAborted();
    if (producer.trySend(value) !== "queued")
      await withTimeout(env, limit, (signal) => producer.send(value, { signal }));
    count++;
  }
}

function stalled(count: number): CliFailure {
  const message = `a consumer stopped reading after at most ${count} values: raise \`--timeout\`, and note that it gets those values twice if you send them again`;
  return new CliFailure(EXIT.unknown, "timeout", message);
}

interface Receiver {
  readonly peer: string;
  readonly address: string | undefined;
  readonly values: number;
}

/** Waits for each link to accept its values. Only an explicit `--timeout` limits the wait for a slow one. */
async function received(
  producer: Producer<unknown>,
  network: Network,
  { settings, signals }: Pick<CliCall, "settings" | "signals">,
): Promise<readonly Receiver[]> {
  const endMs = network.clock.nowMs() + settings.timeoutMs;
  const isPending = ({ items, queued }: Producer<unknown>["consumers"][number]): boolean =>
    network.clock.nowMs() < endMs ? items === 0 || queued > 0 : queued > 0 && !settings.hasTimeout;
  while (producer.consumers.some(isPending)) await network.clock.sleep(5, { signal: signals.asked });
  const slow = producer.consumers.find(({ queued }) => queued > 0);
  if (slow !== undefined) throw stalled(slow.items + slow.queued);
  return producer.consumers
    .map(({ peer, items }) => ({ peer: peer.id, address: peer.addresses[0], values: items }))
    .filter(({ values }) => values > 0);
}

/**
 * Streams have no acknowledgements, but a consumer ends its link only after it has taken every value from it. Closing
 * waits for that, and drops what is still in transit when its time is up. So a close that takes less time has lost
 * nothing.
 */
async function closeOrFail(producer: Producer<unknown>, signal: AbortSignal): Promise<void> {
  const startMs = performance.now();
  await producer.close({ signal });
  if (performance.now() - startMs < SHUTDOWN.release.flushMs - TIMER_SLACK_MS) return;
  const problem = "a consumer reads too slowly and may miss the last values";
  throw new CliFailure(EXIT.unknown, "timeout", `${problem}: send more slowly, or raise its \`maxQueued\``);
}

function report(receivers: readonly Receiver[], { output }: Pick<CliCall, "output">): number {
  const names = receivers.map(({ peer, address }) => address ?? peer);
  output.print({ receivers }, names.length === 0 ? "no consumer received the value" : `sent to ${names.join(", ")}`);
  return receivers.length === 0 ? EXIT.no : EXIT.done;
}

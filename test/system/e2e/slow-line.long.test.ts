import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { after, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { defineStream, Network } from "../../../src/index.ts";
import { freePort } from "../../support/children.ts";

const BYTES_PER_SECOND = 300_000;
/** A value of the allowed size that is longer under way than a peer may be silent. */
const VALUE_BYTES = 4 * 1024 * 1024 - 64;
const within = (): { signal: AbortSignal } => ({ signal: AbortSignal.timeout(90_000) });

const cleanups: (() => unknown)[] = [];
after(async () => {
  for (const cleanup of cleanups) await cleanup();
});

async function start(options: { listen: string; advertise?: string; bootstrap?: string }): Promise<Network> {
  const network = await Network.create("slow line", { logger: false, ...options });
  cleanups.unshift(() => network.close());
  return network;
}

/**
 * Forwards bytes at once, and returns answers at `BYTES_PER_SECOND`. @returns the line, and the number of bytes that came back over each connection
 */
function slowLineTo(port: number): { readonly line: Server; readonly answered: readonly number[] } {
  const answered: number[] = [];
  const line = createServer({ allowHalfOpen: true }, (near) => {
    const place = answered.push(0) - 1;
    const far = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    near.on("error", () => far.destroy()).on("close", () => far.destroy());
    far.on("error", () => near.destroy()).on("close", () => near.destroy());
    near.pipe(far);
    far.on("end", () => near.end());
    far.on("data", async (data) => {
      near.write(data);
      answered[place] = (answered[place] as number) + data.length;
      far.pause();
      await sleep((data.length / BYTES_PER_SECOND) * 1_000);
      far.resume();
    });
  });
  cleanups.push(() => line.close());
  return { line, answered };
}

it("a value that is long in flight on a slow network arrives over the link that it was sent on", async () => {
  const port = await freePort();
  const { line, answered } = slowLineTo(port);
  await once(line.listen(0, "127.0.0.1"), "listening");
  const advertise = `127.0.0.1:${(line.address() as AddressInfo).port}`;

  const ada = await start({ listen: `127.0.0.1:${port}`, advertise });
  const bob = await start({ listen: "127.0.0.1:0", bootstrap: advertise });
  const Files = defineStream<Uint8Array>("files");
  const consumer = bob.streams.consume(Files);
  const producer = ada.streams.produce(Files, { lagging: "wait" });
  await producer.when.subscribed(within());
  const messages = consumer.messages({ keepOpen: true, ...within() })[Symbol.asyncIterator]();
  for (const length of [VALUE_BYTES, 10]) {
    await producer.send(new Uint8Array(length).fill(7), within());
    const { value: message } = await messages.next();
    deepEqual([message?.value.length, message?.missed], [length, 0]);
  }
  // One link carried both values. The other connections are short, since nodes check from time to time which peer is at an address.
  equal(answered.filter((bytes) => bytes > VALUE_BYTES / 100).length, 1);
});

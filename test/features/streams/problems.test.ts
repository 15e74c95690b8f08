import { deepEqual, equal, rejects } from "node:assert/strict";
import { it } from "node:test";
import { defineStream } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { collect, underSeeds, Words } from "./scenario-kit.ts";

it("`no-consumer` starts after 10 seconds without a break, and ends with the producer", () =>
  underSeeds(async (sim) => {
    const { network } = await sim.addNode("ada");
    const codes = (): string[] => network.status().problems.map(({ code }) => code);
    network.streams.produce(defineStream("optional"), { onlineWhen: { minimumOf: 0 } });
    const producer = network.streams.produce(Words);
    for (const name of ["bob", "cyd"]) {
      await sim.sleep(8_000);
      deepEqual(codes(), []);
      const deployed = (await sim.addNode(name)).network;
      await deployed.streams.consume(Words).when.subscribed();
      await deployed.close();
    }
    await sim.sleep(11_000);
    deepEqual(codes(), ["no-consumer"]);
    await producer.close();
    deepEqual(codes(), []);
    await rejects(producer.send("late"), /the producer of `words` is closed/);
  }));

scenario("`no-consumer` names the stream and the fix, and ends with a consumer", async (nodes) => {
  const { streams } = await nodes.start("ada");
  streams.produce(Words);
  await expectProblem(nodes, "ada", "no-consumer", /stream `words` is waiting for a consumer.*calls `consume`/);
  streams.consume(Words);
  await expectResolved(nodes, "ada", "no-consumer");
});

it("a value that cannot be decoded or validated counts as missed, and the next one arrives", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = [await sim.addNode("ada"), await sim.addNode("bob")];
    const codec = {
      name: "json",
      encode: (text: unknown) => Buffer.from(String(text)),
      decode: (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString()),
    };
    const validate = (value: unknown) =>
      typeof value === "number" ? { value } : { issues: [{ message: "no number" }] };
    const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
    const consumer = bob.network.streams.consume(defineStream<unknown, number>("json", { codec, schema }));
    const messages = collect(consumer);
    await ada.network.streams.produce(defineStream("json", { codec })).sendMany(["{", "1", "true", "null", "2", "3"]);
    await sim.sleep(100);
    deepEqual(
      messages.map(({ value, missed }) => `${value} after ${missed}`),
      ["1 after 1", "2 after 2", "3 after 0"],
    );
    equal(consumer.producers[0]?.missed, 3);
  }));

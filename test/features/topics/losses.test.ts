// A subscriber learns of every loss, even if the publisher sends nothing more.
import { deepEqual, doesNotReject, equal, match, ok, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { defineTopic, type Topic } from "../../../src/index.ts";
import type { Sim } from "../../../src/sim/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS } from "../streams/scenario-kit.ts";
import { collect, durationOf, Numbers, openOn, pairsOf } from "./kit.ts";

/** Collects the `missed` of each notice. */
async function noticesOf<T>(topic: Topic<T>, name: string): Promise<readonly number[]> {
  const notices: number[] = [];
  const subscription = await topic.subscribe(name, { lossNotices: true });
  void (async () => {
    for await (const { channel, missed } of subscription) if (channel === undefined) notices.push(missed);
  })();
  return notices;
}

async function setUp(sim: Sim) {
  const [reader, first, second] = [await sim.node("reader"), await sim.node("first"), await sim.node("second")];
  const [atReader, atFirst, atSecond] = openOn(reader, first, second);
  await sim.sleep(1_000);
  const got = collect(await atReader.subscribe("news"));
  return { others: [reader, second], first, atFirst, atSecond, got, notices: await noticesOf(atReader, "news") };
}

function warningsInto(warnings: string[]) {
  const quiet = (): void => {};
  const warn = (_fields: object, message: string): void => void (message.includes("topic") && warnings.push(message));
  return { logger: { debug: quiet, info: quiet, error: quiet, warn } };
}

describe("a possible loss", () => {
  for (const fate of ["returns", "is given up"])
    it(`is reported when a link breaks, and again when the peer ${fate}`, () =>
      simulate(async (sim) => {
        const { others, first, atFirst, atSecond, got, notices } = await setUp(sim);
        sim.cut(first, others);
        await doesNotReject(sim.until(() => notices.length > 0, { withinMs: 20_000 }));
        await atSecond.publish("news", 1);
        await atFirst.publish("news", 2);
        await sim.sleep(100);
        deepEqual(notices, [1]);
        if (fate === "returns") sim.heal();
        await sim.sleep(fate === "returns" ? 15_000 : 180_000);
        for (const value of [3, 4]) await atSecond.publish("news", value);
        await sim.sleep(100);
        deepEqual([notices, pairsOf(got).join(" ")], [[1, 1], "1,1 3,1 4,0"]);
      }, SEEDS));

  it("is not reported after a clean close, even if the publisher opens the topic again", () =>
    simulate(async (sim) => {
      const { first, atFirst, atSecond, got, notices } = await setUp(sim);
      await atFirst.publish("news", 1);
      await atFirst.close();
      await sim.sleep(2_000);
      await openOn(first)[0].publish("news", 2);
      await first.network.close();
      await sim.sleep(60_000);
      await atSecond.publish("news", 3);
      await sim.sleep(100);
      deepEqual([notices, pairsOf(got).join(" ")], [[], "1,0 2,0 3,0"]);
    }, SEEDS));

  it("is counted if a busy channel pushes the last message of a quiet one out of the queue", () =>
    simulate(async (sim) => {
      const Blobs = defineTopic<Uint8Array>("blobs");
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [atA, atB] = [a.network.topics.open(Blobs), b.network.topics.open(Blobs)];
      await atB.subscribe("bulk", { maxQueued: 1 });
      const notices = await noticesOf(atB, "quiet");
      const blob = new Uint8Array(2_000_000);
      b.pause();
      for (let at = 0; at < 30; at++) await atA.publish(at === 6 || at === 7 ? "quiet" : "bulk", blob);
      b.resume();
      await sim.sleep(3_000);
      deepEqual(notices, [2]);
    }, SEEDS));

  it("is counted if the last message is invalid", () =>
    simulate(async (sim) => {
      const validate = (value: unknown) => (value === 0 ? { issues: [{ message: "is 0" }] } : { value });
      const Strict = defineTopic("numbers", { schema: { "~standard": { version: 1, vendor: "test", validate } } });
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [atA] = openOn(a);
      const notices = await noticesOf(b.network.topics.open(Strict), "news");
      for (const value of [0, 1, 0, 0]) await atA.publish("news", value);
      await sim.sleep(2_000);
      deepEqual(notices, [2]);
      await rejects(atA.subscribe("news", { lossNotices: "yes" as never }), { code: "bad-option" });
    }, SEEDS));
});

describe("a script that publishes and closes", () => {
  for (const [delayMs, openMs] of [
    [1, 0],
    [75, 0],
    [150, 0],
    [150, 600],
  ] as const)
    it(`delivers once and in order at a round trip of ${2 * delayMs} ms, ${openMs} ms after its start`, () =>
      simulate(
        async (sim) => {
          const beacon = await sim.node("beacon");
          const readers = openOn(await sim.node("a"), await sim.node("b"));
          const got = (await Promise.all(readers.map((topic) => topic.subscribe("news")))).map(collect);
          await sim.sleep(5_000);
          const warnings: string[] = [];
          const bootstrap = beacon.network.status().addresses;
          const script = await sim.node("script", { ...warningsInto(warnings), bootstrap });
          await sim.sleep(openMs);
          const topic = script.network.topics.open(Numbers);
          for (const value of [1, 2]) await topic.publish("news", value);
          await script.network.close();
          await sim.sleep(1_000);
          deepEqual(
            [...got.map((messages) => messages.map(({ value }) => value).join()), warnings],
            ["1,2", "1,2", []],
          );
          // On a slower network both nodes may dial, and the link that loses counts as broken.
          if (delayMs < 100) ok(got.flat().every(({ missed }) => missed === 0));
        },
        { ...SEEDS, faults: { delayMs: [delayMs, delayMs] } },
      ));

  it("warns after five seconds if it cannot reach a subscriber", () =>
    simulate(async (sim) => {
      const warnings: string[] = [];
      const [reader, script] = [await sim.node("reader"), await sim.node("script", warningsInto(warnings))];
      await openOn(reader)[0].subscribe("news");
      await sim.sleep(1_000);
      sim.cut(reader, script);
      const [topic] = openOn(script);
      await topic.publish("news", 1);
      const tookMs = await durationOf(script, () => topic.close());
      ok(tookMs <= 5_100, `${tookMs} ms`);
      equal(warnings.length, 1);
      match(warnings[0] ?? "", /subscribers may miss some/);
    }, SEEDS));

  it("closes immediately without peers, even if its bootstrap address refuses connections", () =>
    simulate(async (sim) => {
      for (const name of ["alone", "next"]) {
        const node = await sim.node(name);
        const [topic] = openOn(node);
        await topic.publish("news", 1);
        equal(await durationOf(node, () => topic.close()), 0);
        await node.network.close();
      }
    }, SEEDS));
});

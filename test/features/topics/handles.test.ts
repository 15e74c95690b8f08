import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { atEndOfTurn } from "../../../src/env/index.ts";
import { defineStream, defineTopic, Network, type Schema } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS } from "../streams/scenario-kit.ts";
import { collect, linksOf, Numbers, openOn, pairsOf, subscriptionsOf } from "./kit.ts";

const Even: Schema<string, number> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) => (Number(value) % 2 === 0 ? { value: `#${value}` } : { issues: [{ message: "is odd" }] }),
  },
};

describe("a topic's handle", () => {
  it("carries requests and replies over real TLS", async () => {
    const Chat = defineTopic<{ text: string; replyTo?: string }>("chat");
    await using ada = await Network.create("topics", { logger: false });
    await using bob = await Network.create("topics", { logger: false, bootstrap: ada.status().addresses });
    const [server, client] = [ada.topics.open(Chat), bob.topics.open(Chat)];
    const requests = await server.subscribe({ prefix: "room:" });
    const replies = await client.subscribe("reply:1");
    while (linksOf({ network: ada }) + linksOf({ network: bob }) < 2) await ada.clock.sleep(10);
    await Promise.all([server.subscribe("linked"), client.subscribe("linked")]);
    await client.publish("room:7", { text: "hello", replyTo: "reply:1" });
    for await (const { channel, value } of requests) {
      await server.publish(value.replyTo as string, { text: `${value.text} in ${channel}` });
      break;
    }
    for await (const { value, from } of replies) {
      deepEqual([value, from], [{ text: "hello in room:7" }, ada.peerId]);
      break;
    }
  });

  it("ends a subscription on break, disposal, abort and close", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [first, second] = openOn(a, a, b);
      const left = await first.subscribe("news");
      await first.publish("news", 1);
      for await (const _ of left) break;
      {
        await using _disposed = await first.subscribe("news");
        equal(subscriptionsOf(a), 1);
      }
      const controller = new AbortController();
      const reading = (await first.subscribe("news", { signal: controller.signal }))[Symbol.asyncIterator]().next();
      const waiting = first.subscribe("other", { signal: controller.signal });
      controller.abort(new Error("enough"));
      await Promise.all([rejects(reading, /enough/), rejects(waiting, /enough/)]);
      equal(subscriptionsOf(a), 0);

      const [ended, kept] = [await first.subscribe("news"), collect(await second.subscribe("news"))];
      const interrupted = first.subscribe("other");
      await first.close();
      await rejects(interrupted, { code: "closed" });
      await rejects(first.publish("news", 2), { code: "closed" });
      await second.publish("news", 3);
      equal((await ended[Symbol.asyncIterator]().next()).done, true);
      await second.close();
      deepEqual([pairsOf(kept), a.network.inspect().topics, linksOf(a)], [[[3, 0]], [], 0]);

      const [again] = openOn(a);
      const last = await again.subscribe("news");
      await a.network.close();
      equal((await last[Symbol.asyncIterator]().next()).done, true);
      equal(await again.closed, undefined);
    }, SEEDS));

  it("applies the schema at both ends, and counts an invalid value as missed", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [lax] = openOn(a);
      const strict = b.network.topics.open(defineTopic("numbers", { schema: Even }));
      const got = collect(await strict.subscribe("news"));
      await rejects(strict.publish("news", 1), { code: "schema-rejected", message: /topic `numbers`/ });
      await strict.publish("news", 0);
      for (const value of [1, 2]) await lax.publish("news", value);
      await sim.sleep(10);
      deepEqual(pairsOf(got), [
        ["#0", 0],
        ["#2", 1],
      ]);
      throws(() => b.network.topics.open(Numbers), { code: "definition-conflict" });
    }, SEEDS));

  it("explains mistakes", () =>
    simulate(
      async (sim) => {
        const warnings: string[] = [];
        const quiet = (): void => {};
        const warn = (_fields: object, message: string): void => void warnings.push(message);
        const { network } = await sim.node("a", { logger: { debug: quiet, info: quiet, error: quiet, warn } });
        const topic = network.topics.open(Numbers);
        const bad = { code: "bad-option" };
        throws(() => network.topics.open(defineStream("numbers") as never), bad);
        throws(() => defineTopic("numbers", { matches: () => true } as never), bad);
        for (const channel of ["", 7, ["a"], {}, { pattern: "a*" }, "x".repeat(1_025), "\ud800"]) {
          await rejects(topic.subscribe(channel as never), bad);
          await rejects(topic.publish(channel as never, 1), bad);
        }
        await rejects(topic.publish({ text: "hi" } as never, undefined as never), {
          details: { option: "channel" },
          message: /^`channel` must be a string, got an object: write `publish\(channel, value\)`/,
        });
        await rejects(topic.subscribe("news", quiet as never), /callbacks are not supported/);
        await rejects(topic.publish("news", quiet as never), { code: "not-encodable" });
        await topic.subscribe("room:*");
        match(warnings.join(), /not a wildcard/);

        const burst = Array.from({ length: 1_024 + 16_384 }, () => topic.publish("news", 1));
        await rejects(topic.publish("news", 1), { code: "overloaded", outcome: "not-applied" });
        await Promise.all(burst);
      },
      { seeds: 1 },
    ));
});

it("a burst to many subscriptions is spread over ticks by its deliveries, on the publisher's node too", () =>
  simulate(
    async (sim) => {
      const nodes = [await sim.node("source"), await sim.node("edge")] as const;
      const topics = openOn(...nodes);
      await sim.sleep(1_000);
      const got = await Promise.all(
        topics.map((topic) => Promise.all(Array.from({ length: 400 }, () => topic.subscribe("news").then(collect)))),
      );
      const most = [0, 0];
      for (const [at, topic] of topics.entries())
        void (async () => {
          let count = 0;
          for await (const _ of await topic.subscribe("news")) {
            if (count++ === 0) atEndOfTurn(() => void (count = 0));
            most[at] = Math.max(most[at] as number, count);
          }
        })();
      await sim.sleep(100);
      await Promise.all(Array.from({ length: 200 }, (_, value) => topics[0].publish("news", value)));
      await sim.sleep(1_000);
      ok(Math.max(...most) < 50, `${most} messages in one tick`);
      deepEqual(new Set(got.flat().map(({ length }) => length)), new Set([200]));
    },
    { seeds: 1 },
  ));

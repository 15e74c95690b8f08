// Streams next to the real code of earlier releases. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { CURRENT, releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { collect, underSeeds, Words, within } from "./scenario-kit.ts";

for (const version of ["0.3.0", "0.8.0"] as const) {
  const release = await releaseOf(version);

  it(`values flow to and from ${version}, whose consumers are not awaited`, () =>
    underSeeds(async (sim) => {
      sim.creatorOf = ({ name }) => (name === "old" ? release : CURRENT).createNode;
      const both = [await sim.addNode("old"), await sim.addNode("new")] as const;
      const all = both.map(({ network }) => collect(network.streams.consume(Words)));
      both[0].network.streams.consume(Words, { require: { tags: ["absent"] } });
      for (const { network, name } of both) {
        await sim.sleep(1_000);
        const producer = network.streams.produce(Words);
        await producer.when.subscribed({ minimumOf: 2 });
        await producer.send(name);
        await within(500, sim, producer.close());
      }
      for (const messages of all)
        deepEqual(
          messages.map(({ value, missed }) => `${value} ${missed}`),
          ["old 0", "new 0"],
        );
    }));

  scenario(`${version} accepts and forwards an entry that lists consumers`, async (nodes) => {
    const old = await nodes.start("ada", { create: release.createNode });
    const [bob, cyd] = [await nodes.start("bob"), await nodes.start("cyd")];
    await nodes.sleep(1_000);
    nodes.cut(["bob"], ["cyd"]);
    const consumer = bob.streams.consume(Words);
    await nodes.sleep(100);
    bob.discovery.advertise({ addTags: ["consuming"] });
    for (const { discovery } of [old, cyd]) await nodes.within(1_000, discovery.when.found({ tags: ["consuming"] }));

    // The producer keeps its value only if it knows about the consumer that it cannot reach.
    cyd.streams.consume(Words);
    await cyd.streams.produce(Words).send("kept");
    await nodes.sleep(1_000);
    equal(consumer.producers.length, 0);
    nodes.heal();
    equal(await nodes.within(4_000, consumer.receive()), "kept");
  });
}

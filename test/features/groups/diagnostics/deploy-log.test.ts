// A routine deploy logs no warning, although the status shows the node that is down.
import { deepEqual } from "node:assert/strict";
import { defineQueue } from "../../../../src/collections/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];
const BOOTSTRAP = ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"];

for (const isDurable of [true, false]) {
  scenario(
    `a first start, a rolling restart and a stop of all log no warning ${isDurable ? "on disk" : "in memory"}`,
    async (nodes) => {
      const disks = new Map(NAMES.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
      const start = async (name: string): Promise<void> => {
        const disk = isDurable ? disks.get(name) : undefined;
        const network = await nodes.start(name, { bootstrap: BOOTSTRAP, ...(disk && { disk }) });
        const shop = network.collections.join("shop", { expect: 3 });
        shop.collection(defineQueue("shipments")).work(async () => {});
        await network.when.ready();
      };
      await Promise.all(NAMES.map(start));
      for (const name of NAMES) {
        await nodes.network(name).close();
        await nodes.sleep(20_000);
        const { problems } = nodes.network(name === "ada" ? "bob" : "ada").status();
        deepEqual(
          problems.map(({ code }) => code).sort(),
          isDurable ? ["no-bootstrap", "voter-lost"] : ["no-bootstrap"],
        );
        await start(name);
      }
      await nodes.closeAll();
      deepEqual(
        nodes.log.filter(({ level }) => level === "warn").map(({ message }) => message),
        [],
      );
    },
    [1],
  );
}

scenario(
  "a bootstrap node that stays away is logged after a minute, and sooner by a node that is alone",
  async (nodes) => {
    for (const name of NAMES) await nodes.start(name);
    await nodes.sleep(15_000);
    const warningsAfter = async (ms: number): Promise<unknown[]> => {
      await nodes.sleep(ms);
      return nodes.log
        .filter(({ node, level }) => node === "cyd" && level === "warn")
        .map(({ fields }) => fields["problem"]);
    };
    await nodes.network("ada").close();
    deepEqual(await warningsAfter(55_000), []);
    deepEqual(await warningsAfter(20_000), ["no-bootstrap"]);
    await nodes.network("bob").close();
    deepEqual(await warningsAfter(25_000), ["no-bootstrap", "no-bootstrap"]);
  },
  [1],
);

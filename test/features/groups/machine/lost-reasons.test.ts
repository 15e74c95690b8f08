// A member that catches up from a snapshot learns that its command had no effect, but not whether it threw or was rejected.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import * as mosaik from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";

const OTHERS = ["ada", "bob"];
const Payments = mosaik.defineQueue<string>("payments");

async function shopOf(nodes: Nodes, onTry: (count: number) => void = () => {}) {
  const bug = { isFixed: false, tries: 0 };
  const machine = mosaik.defineMachine("orders", {
    emits: [Payments],
    onTimer(id) {
      onTry(++bug.tries);
      return { paid: id };
    },
    state: () => ({ paid: [] as string[] }),
    commands: {
      place: (_, order: string, context) => void mosaik.emit(context, Payments, order),
      paid({ paid }, order: string) {
        if (order === "buggy" && !bug.isFixed) throw new Error("a bug");
        if (order === "unwanted") throw new mosaik.Rejection("unknown");
        paid.push(order);
      },
      remind: (_, order: string, context) => void mosaik.setTimer(context, order, context.timeMs + 500),
      other: () => {},
    },
    queries: { paid: ({ paid }) => paid },
  });
  const start = async (name: string) => {
    const network = await nodes.start(name);
    const jobs = network.collections.join("jobs", { expect: 3 });
    jobs.collection(Payments).work(() => {});
    return { jobs, orders: network.groups.join("orders", { machine, expect: 3 }) };
  };
  const [ada, bob, cyd] = [await start("ada"), await start("bob"), await start("cyd")];
  mosaik.deliverJobs(cyd.orders, cyd.jobs, Payments, {
    onEnd({ value }) {
      onTry(++bug.tries);
      return { paid: value };
    },
  });
  await Promise.all([ada, bob, cyd].flatMap(({ jobs, orders }) => [jobs.when.online(), orders.when.online()]));
  await nodes.sleep(1_500);
  if (!ada.orders.isLeader) await ada.orders.transferLeadership(nodes.network("ada").peerId);
  // Opens the session of cyd, and agrees on the names of the commands.
  await cyd.orders.executeMany([{ paid: "first" }, "other"]);
  return {
    bug,
    leader: ada.orders,
    sender: cyd.orders,
    /** Discards what the sender has missed, both from its connections and from the log. */
    async healBySnapshot(): Promise<void> {
      await nodes.sleep(1_000);
      const addressOf = (name: string): string => nodes.network(name).status().addresses[0] as string;
      for (const name of OTHERS) nodes.wire.reset(addressOf(name), addressOf("cyd"));
      await nodes.sleep(1_000);
      for (let count = 0; count < 5; count++) await ada.orders.execute("other");
      for (const { orders } of [ada, bob]) await orders.compact();
      nodes.heal();
    },
  };
}

scenario("an end whose command has thrown is retried, even if its sender never learns the reason", async (nodes) => {
  const { bug, leader, healBySnapshot } = await shopOf(nodes, (count) => count === 1 && nodes.deafen(["cyd"], OTHERS));
  await leader.execute({ place: "buggy" });
  await nodes.within(
    10_000,
    nodes.until(() => bug.tries > 0),
  );
  await healBySnapshot();
  await nodes.sleep(8_000);
  bug.isFixed = true;
  await nodes.sleep(20_000);
  deepEqual((await leader.query("paid")).result, ["first", "buggy"]);
});

scenario("an application's own rejection with the reason `unknown` is final", async (nodes) => {
  const { bug, leader } = await shopOf(nodes);
  await leader.execute({ place: "unwanted" });
  await nodes.sleep(20_000);
  equal(bug.tries, 1);
});

scenario("an application's call whose reason is lost fails as rejected, and is not sent again", async (nodes) => {
  const { bug, leader, sender, healBySnapshot } = await shopOf(nodes);
  nodes.deafen(["cyd"], OTHERS);
  const failure = rejects(sender.execute({ paid: "buggy" }, { timeoutMs: 60_000 }), (error) => {
    ok(mosaik.MosaikError.is(error, "command-rejected"), String(error));
    deepEqual([error.outcome, error.details], ["not-applied", { reason: "unknown" }]);
    return true;
  });
  await healBySnapshot();
  await failure;
  bug.isFixed = true;
  await nodes.sleep(20_000);
  deepEqual((await leader.query("paid")).result, ["first"]);
});

scenario(
  "a former leader does not report a timer as used up if it never learns why its command failed",
  async (nodes) => {
    const { bug, leader, sender, healBySnapshot } = await shopOf(nodes, (count) => {
      if (count === 1) nodes.deafen(["cyd"], OTHERS);
    });
    await sender.transferLeadership(nodes.network("cyd").peerId);
    await sender.execute({ remind: "buggy" });
    await nodes.within(
      10_000,
      nodes.until(() => bug.tries > 1),
    );
    await healBySnapshot();
    await nodes.sleep(5_000);
    bug.isFixed = true;
    // Only a different leader tries a failed timer again.
    await sender.transferLeadership(nodes.network("cyd").peerId);
    await nodes.sleep(2_000);
    deepEqual((await leader.query("paid")).result, ["first", "buggy"]);
    deepEqual(
      nodes.log.filter(({ message }) => message.includes("does not fire again")),
      [],
    );
  },
);

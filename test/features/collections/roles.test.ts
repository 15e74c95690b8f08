import { deepEqual, equal, ok } from "node:assert/strict";
import {
  type CollectionGroup,
  defineList,
  defineLocks,
  defineMap,
  type GroupRule,
  MosaikError,
} from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { inspected, ROLES, refusalOf, retag } from "../../support/groups/roles-kit.ts";

const LEASE = { leaseMs: 5_000 };
const Stock = defineMap<string, number>("stock");
const Log = defineList<string>("log");
const Locks = defineLocks<string>("locks");

async function join(
  nodes: Nodes,
  name: string,
  tags: readonly string[],
  require: GroupRule = ROLES,
  maxBytes?: number,
): Promise<CollectionGroup> {
  const network = await nodes.start(name, { tags: ["in", ...tags] });
  const group = network.collections.join("shop", { expect: 1, require, maxBytes });
  await nodes.within(10_000, group.when.online());
  return group;
}

for (const [who, require] of [
  ["its own rule", ROLES],
  ["the leader", {}],
] as const) {
  scenario(`a reader reads and watches, and ${who} refuses each kind of write, with the values`, async (nodes) => {
    const ada = await join(nodes, "ada", ["write", "vote"]);
    const reader = await join(nodes, "reader", [], require);
    const stock = reader.collection(Stock);
    const changes = stock.watch()[Symbol.asyncIterator]();
    await ada.collection(Stock).set("apples", 1);
    await reader.sync();
    deepEqual([stock.get("apples"), (await changes.next()).done], [1, false]);
    await changes.return?.();
    await nodes.sleep(3_000);
    const before = inspected(nodes, "ada").last.index;

    deepEqual((await refusalOf(stock.set("apples", 3))).details.rejected, [3]);
    deepEqual((await refusalOf(stock.update("apples", (count = 0) => count + 1))).details.rejected, [2]);
    deepEqual((await refusalOf(reader.collection(Log).pushMany(["a", "b"]))).details.rejected, ["a", "b"]);
    await refusalOf(stock.delete("apples"));
    await refusalOf(stock.set("here", 1, LEASE));
    await refusalOf(reader.transaction((on) => on(stock).set("pears", 1)));
    await refusalOf(reader.collection(Locks).acquire("door", LEASE));
    await refusalOf(reader.collection(Locks).tryAcquire("door"));

    const failed = (): string =>
      nodes
        .network("reader")
        .metrics()
        .match(/.*not-allowed.*/)?.[0] ?? "";
    const refused = failed();
    await nodes.sleep(20_000);
    ok(refused !== "");
    deepEqual([failed(), inspected(nodes, "ada").last.index], [refused, before], "nothing is tried again");
    deepEqual(nodes.network("reader").status().problems, []);
  });
}

scenario(
  "a leader that may not write publishes its memory limit, and removes expired keys and locks",
  async (nodes) => {
    const ada = await join(nodes, "ada", ["vote"], ROLES, 4_096);
    const writer = await join(nodes, "writer", ["write"]);
    const stock = writer.collection(Stock);
    await refusalOf(ada.collection(Stock).set("apples", 1));
    await stock.set("apples", 1, { ttlMs: 2_000 });
    await nodes.within(
      5_000,
      writer.when.matches(() => stock.size === 0),
    );
    const error = await writer
      .collection(Log)
      .push("x".repeat(5_000))
      .catch((cause: unknown) => cause);
    ok(MosaikError.is(error, "group-full"), String(error));
  },
);

for (const holder of ["ada", "bob"]) {
  scenario(
    `${holder === "ada" ? "the leader" : "a member"} loses \`write\`, and with it its locks and leased keys`,
    async (nodes) => {
      const groups = { ada: await join(nodes, "ada", ["write", "vote"]), bob: await join(nodes, "bob", ["write"]) };
      const group = holder === "ada" ? groups.ada : groups.bob;
      const other = await join(nodes, "other", ["write"]);
      const lease = await group.collection(Locks).acquire("door", LEASE);
      await group.collection(Stock).set("here", 1, LEASE);
      await other.collection(Locks).acquire("gate", LEASE);
      const waiting = refusalOf(group.collection(Locks).acquire("gate", LEASE));
      await nodes.sleep(500);
      const tags = holder === "ada" ? ["in", "vote"] : ["in"];
      retag(nodes, holder, tags);
      await nodes.within(12_000, other.collection(Locks).acquire("door", LEASE), "the lock");
      equal(lease.signal.aborted, true);
      await nodes.within(
        8_000,
        other.when.matches(() => !other.collection(Stock).has("here")),
        "the key",
      );
      await nodes.within(20_000, waiting, "the wait for a lock");
      retag(nodes, holder, [...tags, "write"]);
      await nodes.within(
        5_000,
        other.when.matches(() => other.collection(Stock).has("here")),
        "the key's return",
      );
    },
  );
}

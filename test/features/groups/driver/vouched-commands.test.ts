import { deepEqual, equal, ok } from "node:assert/strict";
import { mock } from "node:test";
import { type CollectionGroup, defineMap } from "../../../../src/collections/index.ts";
import { CollectionsState } from "../../../../src/collections/state/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];
const STOCK = defineMap<string, number>("stock");

/** Observes, from now on, who commits. `aheadOfLeader` counts the commits that a follower made before the leader. */
function watchCommits(nodes: Nodes, leaderName: string | undefined) {
  const { invariants } = nodes;
  const leader = nodes.network(leaderName as string).peerId;
  const onCommit = invariants.onCommit.bind(invariants);
  const seen = { aheadOfLeader: 0, isLeaderLast: false };
  let leaderCommit = Number.POSITIVE_INFINITY;
  invariants.onCommit = (source, index, term) => {
    seen.isLeaderLast = source.peer === leader;
    if (seen.isLeaderLast) leaderCommit = index;
    else if (index > leaderCommit) seen.aheadOfLeader++;
    onCommit(source, index, term);
  };
  return seen;
}

scenario("the leader of a user's state machine commits every command before any follower", async (nodes) => {
  const groups = await nodes.online(NAMES);
  const commits = watchCommits(nodes, NAMES[groups.findIndex((group) => group.isLeader)]);
  for (const group of groups) for (let count = 0; count < 5; count++) await group.execute({ add: 1 });
  equal(commits.aheadOfLeader, 0);
});

scenario("a follower commits a write to a collection first, and keeps it if it throws on the leader", async (nodes) => {
  // No snapshots: the leader would announce its lease again behind the next write, and so not vouch for that write.
  const groups: CollectionGroup[] = [];
  for (const name of NAMES) groups.push((await nodes.start(name)).collections.join("shop", { expect: 3 }));
  await Promise.all(groups.map((group) => group.when.online()));
  const leader = groups.findIndex((group) => group.isLeader);
  const stock = groups[(leader + 1) % 3]?.collection(STOCK);
  ok(stock !== undefined);
  const commits = watchCommits(nodes, NAMES[leader]);
  await stock.set("pears", 1);
  await nodes.sleep(500);
  commits.aheadOfLeader = 0;

  const { apply } = CollectionsState.prototype;
  let throws = 0;
  const faulty = mock.method(
    CollectionsState.prototype,
    "apply",
    function (this: CollectionsState, ...args: Parameters<typeof apply>) {
      if (commits.isLeaderLast && commits.aheadOfLeader > 0 && throws++ === 0) throw new RangeError("out of memory");
      return apply.apply(this, args);
    },
  );
  try {
    await stock.set("apples", 7);
    await nodes.within(
      1_000,
      nodes.until(() => throws > 0),
      "a commit on the leader after the follower's",
    );
  } finally {
    faulty.mock.restore();
  }

  await stock.set("plums", 2);
  for (const group of groups) {
    await group.sync();
    deepEqual(
      ["apples", "plums"].map((key) => group.collection(STOCK).get(key)),
      [7, 2],
    );
  }
  const repaired = nodes.log.filter(({ message }) => message.includes("so it is fetching theirs"));
  deepEqual(
    repaired.map(({ node }) => node),
    [NAMES[leader]],
  );
});

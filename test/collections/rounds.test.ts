// What a round of Raft leaves out, and who must not wait because of that. Times are virtual, and a message takes at most 0.5 ms.
import { equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap, defineQueue } from "../../src/collections/index.ts";
import { type Nodes, scenario } from "../groups/nodes.ts";
import { three } from "./members.ts";

const Counts = defineMap<string, number>("counts");
/** Less than the delay of a commit notice, and more than the four messages of a follower's write. */
const PROMPT_MS = 2.5;

/** Three members that have all written before, and have been idle for a moment. */
async function roles(nodes: Nodes): Promise<Record<"leader" | "writer" | "other", CollectionGroup>> {
  const groups = await three(nodes);
  for (const group of groups) await group.collection(Counts).set("first", 0);
  await nodes.sleep(500);
  const [writer, other] = groups.filter((group) => !group.isLeader) as [CollectionGroup, CollectionGroup];
  return { leader: groups.find((group) => group.isLeader) as CollectionGroup, writer, other };
}

async function msOf(nodes: Nodes, work: Promise<unknown>): Promise<number> {
  const startMs = nodes.nowMs();
  await work;
  return nodes.nowMs() - startMs;
}

scenario("in a busy group, only the writer learns of a map's change immediately", async (nodes) => {
  const { writer, other } = await roles(nodes);
  const counts = writer.collection(Counts);
  const lagMs = () => msOf(nodes, other.when.reaches(writer.position));
  await counts.set("a", 0);
  ok((await lagMs()) < 1, "a write to an idle group is announced to all");
  const lagsMs = [];
  for (let count = 1; count <= 9; count++) {
    await counts.set("a", 0);
    ok((await msOf(nodes, counts.set("a", count))) < PROMPT_MS);
    lagsMs.push(await lagMs());
  }
  // A heartbeat may carry one of the commits earlier.
  ok(lagsMs.filter((ms) => ms > PROMPT_MS).length >= 8 && Math.max(...lagsMs) < 6, `${lagsMs}`);
});

scenario("a strong read does not wait for a delayed commit notice", async (nodes) => {
  const { writer, other } = await roles(nodes);
  for (const count of [1, 2]) await writer.collection(Counts).set("a", count);
  ok((await msOf(nodes, other.sync())) < PROMPT_MS);
  equal(other.collection(Counts).get("a"), 2);
});

scenario("a busy group hands over locks and jobs without delay", async (nodes) => {
  const { writer, other } = await roles(nodes);
  const [Locks, Jobs] = [defineLocks("locks"), defineQueue<number>("jobs")];
  const lease = await writer.collection(Locks).acquire("a");
  const next = other.collection(Locks).acquire("a");
  await nodes.sleep(100);
  await writer.collection(Counts).set("a", 1);
  await lease.release();
  ok((await msOf(nodes, next)) < PROMPT_MS);
  await writer.collection(Counts).set("a", 2);
  await writer.collection(Jobs).add(1);
  ok((await msOf(nodes, other.when.reaches(writer.position))) < 1);
});

scenario("a follower's strong read takes one round trip among three voters", async (nodes) => {
  const { writer } = await roles(nodes);
  nodes.slownessUs = 10_000;
  ok((await msOf(nodes, writer.sync())) < 25);
});

import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type CollectionGroup, defineList, defineMap } from "../../../src/collections/index.ts";
import { MosaikError, type Receipt } from "../../../src/env/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf, three, withoutAnswers } from "./members.ts";

const Jobs = defineList<string>("jobs");
const Texts = defineMap<string, string>("texts");
/** A group remembers the positions of fewer commands than that. */
const KEYS = Array.from({ length: 100 }, (_, at) => `key ${at}`);

scenario("a write returns its own position, even if the state arrived as a snapshot meanwhile", async (nodes) => {
  const groups = await three(nodes);
  const { own, name, other, calls } = await withoutAnswers(nodes, groups, (group: CollectionGroup) => {
    const texts = group.collection(Texts);
    return KEYS.map((key) => texts.set(key, "first", { timeoutMs: 60_000 }));
  });
  const positions = (await nodes.within(30_000, Promise.all(calls))).map(({ position }) => position);
  equal(snapshotsOf(nodes, name), 1);
  const texts = own.collection(Texts);
  deepEqual(
    positions,
    KEYS.map((key) => texts.entry(key)?.position),
  );
  const written = KEYS.map((key, at) => texts.set(key, "second", { ifPosition: positions[at] as number }));
  ok((await Promise.all(written)).every(({ result }) => result));
  ok(other.isLeader);
});

scenario("a caller that lost the reply learns later what it took, however often it asks", async (nodes) => {
  const groups = await three(nodes);
  await groups[0].collection(Jobs).push("job");
  const lookAgain = async (group: CollectionGroup, error: unknown): Promise<MosaikError<"outcome-unknown">> => {
    ok(MosaikError.is(error, "outcome-unknown"));
    // The outcome is not known yet.
    await rejects(group.outcomeOf(error.details.receipt, { timeoutMs: 1_000 }), { code: "outcome-unknown" });
    return error;
  };
  const { own, name, calls } = await withoutAnswers(nodes, groups, (group) => {
    const texts = group.collection(Texts);
    const taking = group.collection(Jobs).shift({ timeoutMs: 1_000 });
    const taken = taking.then(
      () => undefined,
      (error: unknown) => lookAgain(group, error),
    );
    return [taken, ...KEYS.map((key) => texts.set(key, "first", { timeoutMs: 60_000 }))] as const;
  });
  const [unknown] = await nodes.within(30_000, Promise.all(calls));
  equal(snapshotsOf(nodes, name), 1);
  for (let asked = 0; asked < 2; asked++) {
    equal((await own.outcomeOf(unknown?.details.receipt as Receipt))?.result, "job");
    await own.collection(Texts).set("other", "x");
  }
});

import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import type { CollectionGroup } from "../../../src/collections/index.ts";
import { defineMap, MosaikError } from "../../../src/index.ts";
import { type NodeDisk, SimDisk } from "../../../src/storage/index.ts";
import { expectErrors, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";

const Texts = defineMap<string, string>("texts");
const BYTES_MAX = 64 * 1024;
const VALUE = "v".repeat(1_000);
const NAMES = ["ada", "bob", "cyd"] as const;

interface Joined {
  readonly disk?: NodeDisk;
  readonly maxBytes?: number;
}

async function join(nodes: Nodes, name: string, { disk, maxBytes = BYTES_MAX }: Joined = {}): Promise<CollectionGroup> {
  const network = await nodes.start(name, disk === undefined ? {} : { disk });
  return network.collections.join("shop", { expect: 3, tuning: { snapshotEveryEntries: 16 }, maxBytes });
}

const online = (nodes: Nodes, groups: readonly CollectionGroup[]): Promise<unknown> =>
  nodes.within(20_000, Promise.all(groups.map((group) => group.when.online())));

const disksOf = (nodes: Nodes): NodeDisk[] =>
  NAMES.map((name) => new SimDisk(name, nodes.world.random.fork(`disk/${name}`)));

/** Writes new keys until the group refuses one. */
async function fill(group: CollectionGroup, prefix: string): Promise<MosaikError> {
  const texts = group.collection(Texts);
  for (let i = 0; ; i++) {
    const error = await texts.set(`${prefix}-${i}`, VALUE).then(
      () => undefined,
      (cause: unknown) => cause,
    );
    if (error === undefined) continue;
    ok(error instanceof MosaikError);
    return error;
  }
}

scenario("a full group rejects only the writes that would grow it, even after a restart", async (nodes) => {
  const disks = disksOf(nodes);
  const groups = await Promise.all(NAMES.map((name, at) => join(nodes, name, { disk: disks[at] as NodeDisk })));
  await online(nodes, groups);
  const errors = await Promise.all(groups.map((group, at) => fill(group, `${at}`)));
  for (const error of errors) {
    ok(MosaikError.is(error, "group-full"));
    deepEqual([error.outcome, error.details.bytesMax, error.details.rejected], ["not-applied", BYTES_MAX, [VALUE]]);
  }
  const texts = (groups[0] as CollectionGroup).collection(Texts);
  const { size } = texts;
  ok(size > 50 && size < 64, `${size} entries`);
  for (const name of NAMES)
    await expectProblem(nodes, name, "group-full", /nearly all of the 65536 bytes that .* allows/);
  equal((await texts.set("0-0", VALUE)).result, true);
  equal((await texts.touch("0-0", { ttlMs: 600_000 })).result, true);
  equal((await texts.delete("0-1")).result, true);
  equal((await texts.set("another", VALUE)).result, true);
  await rejects(texts.set("one more", VALUE), { code: "group-full" });
  const before = [...texts];

  for (const name of NAMES) nodes.kill(name);
  const again = await Promise.all(NAMES.map((name, at) => join(nodes, name, { disk: disks[at] as NodeDisk })));
  await online(nodes, again);
  for (const group of again) {
    await group.sync();
    deepEqual([...group.collection(Texts)], before);
  }
  const after = (again[1] as CollectionGroup).collection(Texts);
  await rejects(after.set("one more", VALUE), { code: "group-full" });
  for (let i = 2; i < 14; i++) await after.delete(`0-${i}`);
  await after.set("one more", VALUE);
  for (const name of NAMES) await expectResolved(nodes, name, "group-full");
});

scenario("a TTL continues after a restart from a snapshot", async (nodes) => {
  const disks = disksOf(nodes);
  const groups = await Promise.all(NAMES.map((name, at) => join(nodes, name, { disk: disks[at] as NodeDisk })));
  await online(nodes, groups);
  const texts = (groups[0] as CollectionGroup).collection(Texts);
  for (const key of ["short", "kept", "for ever"]) await texts.set(key, "a", { ttlMs: 20_000 });
  await texts.update("kept", (text) => `${text}b`);
  await texts.set("for ever", "b");
  await nodes.sleep(5_000);
  for (let i = 0; i < 40; i++) await texts.set("other", `${i}`);
  const leftMs = texts.entry("short")?.expiresInMs as number;
  ok(leftMs <= 15_000 && leftMs > 14_000, `${leftMs} ms`);

  const endMs = nodes.nowMs() + leftMs;
  for (const name of NAMES) nodes.kill(name);
  await nodes.sleep(5_000);
  const again = await Promise.all(NAMES.map((name, at) => join(nodes, name, { disk: disks[at] as NodeDisk })));
  await online(nodes, again);
  const after = (again[2] as CollectionGroup).collection(Texts);
  await (again[2] as CollectionGroup).sync();
  deepEqual([after.get("short"), after.get("kept"), after.get("for ever")], ["a", "ab", "b"]);
  // The outage counts.
  const restLeftMs = after.entry("short")?.expiresInMs as number;
  ok(Math.abs(nodes.nowMs() + restLeftMs - endMs) < 10, `${restLeftMs} ms`);
  equal(after.entry("for ever")?.expiresInMs, undefined);
  await nodes.sleep(restLeftMs - 100);
  equal(after.has("short"), true);
  await nodes.sleep(2_000);
  deepEqual([after.has("short"), after.has("kept"), after.has("for ever")], [false, false, true]);
});

scenario("the smallest bound of the voters counts, until its voter is gone for a minute", async (nodes) => {
  const groups = [
    await join(nodes, "ada", { maxBytes: 2 * BYTES_MAX }),
    await join(nodes, "bob", { maxBytes: 2 * BYTES_MAX }),
    await join(nodes, "cyd"),
  ];
  await online(nodes, groups);
  await nodes.sleep(1_000);
  const full = await fill(groups[0] as CollectionGroup, "a");
  ok(MosaikError.is(full, "group-full"));
  equal(full.details.bytesMax, BYTES_MAX);
  await expectProblem(nodes, "ada", "group-full", /10\.0\.0\.3:7000 allows/);
  await nodes.network("cyd").close();
  await nodes.sleep(70_000);
  const later = await fill(groups[0] as CollectionGroup, "b");
  ok(MosaikError.is(later, "group-full"));
  equal(later.details.bytesMax, 2 * BYTES_MAX);
});

scenario("a member whose `maxBytes` is below the group's size stops, and the others continue", async (nodes) => {
  const disks = disksOf(nodes);
  const groups = await Promise.all(NAMES.map((name, at) => join(nodes, name, { disk: disks[at] as NodeDisk })));
  await online(nodes, groups);
  await fill(groups[0] as CollectionGroup, "a");
  nodes.kill("cyd");
  const lower = await join(nodes, "cyd", { disk: disks[2] as NodeDisk, maxBytes: BYTES_MAX / 2 });
  const error = await nodes.within(20_000, lower.closed);
  ok(MosaikError.is(error, "group-full"));
  match(error.message, /raise it/);
  await rejects(lower.when.online(), { code: "group-full" });
  await expectProblem(nodes, "cyd", "ended", /this member's `maxBytes` is 32768: raise it/);
  equal((await (groups[1] as CollectionGroup).collection(Texts).delete("a-0")).result, true);
  expectErrors(nodes, "the group's member stopped");
});

scenario("giving lifetimes to the entries of a full group ends no observer, and its backup restores", async (nodes) => {
  const maxBytes = BYTES_MAX;
  const ada = (await nodes.start("ada")).collections.join("shop", { expect: 1, maxBytes });
  const dan = (await nodes.start("dan")).collections.join("shop", { leadership: "observer", maxBytes });
  await online(nodes, [ada, dan]);
  await fill(ada, "a");
  const texts = ada.collection(Texts);
  await Promise.all([...texts.keys()].map((key) => texts.touch(key, { ttlMs: 60_000 })));
  await dan.sync();
  await nodes.sleep(1_500);
  equal(dan.state, "online");
  const from: Uint8Array[] = [];
  for await (const part of ada.export()) from.push(part);
  const other = await nodes.start("eve", { network: "other", bootstrap: [], hasUnseenHistory: true });
  const restored = other.collections.join("shop", { expect: 1, maxBytes, from });
  await online(nodes, [restored]);
  equal(restored.collection(Texts).size, texts.size);
});

scenario("one node has one bound for a group", async (nodes) => {
  const group = await join(nodes, "ada");
  const { collections } = nodes.network("ada");
  throws(() => collections.join("shop", { expect: 3, maxBytes: BYTES_MAX + 1 }), { code: "definition-conflict" });
  const second = collections.join("shop", { expect: 3 });
  await second.close();
  equal(group.state, "joining");
});

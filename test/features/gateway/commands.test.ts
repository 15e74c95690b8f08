// The commands and queries of one request share rounds with the leader, and keep their order and their limits.
import { deepEqual, equal, ok } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { groupInternalsOf } from "../../../src/groups/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { msOf } from "../collections/members.ts";
import { isUnlucky, Journal, type Journals } from "./commands-kit.ts";
import { SESSION, serve, serveThree, TOKEN, times } from "./kit.ts";

const NAMES = ["ada", "bob", "cyd"];
const HOP_MS = 5;
const MB = 1_000_000;
const IDS = ["journal", "query", "ids"];
const execute = (command: unknown) => ["journal", "execute", command];
const keyed = (command: unknown, idempotencyKey: string) => [...execute(command), { idempotencyKey }];
const push = (id: number) => execute({ push: id });
const pushKeyed = (id: number) => keyed({ push: id }, `${id}`);
const lengthOf = (result: unknown) => (typeof result === "string" && result.startsWith("xx") ? result.length : result);

function withExecute(journal: Journals, wrapper: unknown): Journals {
  return new Proxy(journal, { get: (_, name) => (name === "execute" ? wrapper : Reflect.get(journal, name)) });
}

/** A gateway on a follower of the journal. It has run `push` once. */
async function serveJournal(nodes: Nodes, wrap = (journal: Journals) => journal) {
  const served = await serveThree(nodes);
  const journals = NAMES.map((name) => nodes.network(name).groups.join("journal", { machine: Journal, expect: 3 }));
  await Promise.all(journals.map((one) => one.execute("list", { idempotencyKey: "first" })));
  await nodes.sleep(2_000);
  nodes.hopUs = HOP_MS * 1_000;
  const at = journals.findIndex(({ isLeader }) => !isLeader);
  const journal = journals[at] as Journals;
  const gateway = serve(served[at]?.group as never, { token: TOKEN, machines: [wrap(journal)] });
  await gateway.call(...push(7));
  const ids = async () => (await journal.query("ids")).result;
  const isolate = () => nodes.cut([NAMES[at] as string], NAMES.toSpliced(at, 1));
  return { ...gateway, journal, ids, isolate, leader: journals.find(({ isLeader }) => isLeader) as Journals };
}

for (const [title, call, fields] of [
  ["numbered commands", push, { session: `execute:${SESSION}:1` }],
  ["commands without a session", push, {}],
  ["keyed commands", pushKeyed, {}],
] as const) {
  scenario(`${title} share log entries, also around rejections, and a query sees them`, async (nodes) => {
    const { results, journal } = await serveJournal(nodes);
    const [before, all] = [journal.logEnd.index, times(600, (id) => id)];
    const applied = all.filter((id) => !isUnlucky(id));
    const answers = await results({ ...fields, calls: [IDS, ...all.map(call), IDS] });
    deepEqual(answers, [[], ...all.map((id) => applied.indexOf(id) + 1 || "command-rejected"), applied]);
    ok(journal.logEnd.index - before <= 6, `${journal.logEnd.index - before} entries`);
  });
}

scenario("strong queries share one round, even if they are rejected, but not with a later request", async (nodes) => {
  const { results, leader } = await serveJournal(nodes);
  const oneMs = await msOf(nodes, results({ calls: [IDS] }));
  ok(oneMs >= 2 * HOP_MS);
  for (const call of [IDS, ["journal", "query", "missing"]])
    ok((await msOf(nodes, results({ calls: times(50, () => call) }))) < 2 * oneMs);
  await leader.execute({ push: 1 });
  const weak = [...IDS, { consistency: "weak" }];
  deepEqual(await results({ calls: [weak, ["journal", "query", "unknown"], IDS, IDS] }), [[], "bad-option", [1], [1]]);
});

scenario("writes, commands and reads of a request keep their order", async (nodes) => {
  const { results } = await serveJournal(nodes);
  const list = execute("list");
  const calls = [list, ["orders", "set", "a", 1], push(1), list, push(2), ["orders", "get", "a"], push(3), IDS];
  deepEqual(await results({ calls }), [[], true, 1, [1], 2, 1, 3, [1, 2, 3]]);
});

scenario("a key that a request repeats applies once, and an invalid command stops no other", async (nodes) => {
  const { results } = await serveJournal(nodes);
  const calls = [pushKeyed(1), pushKeyed(1), keyed({ push: 2 }, "1"), keyed("unknown", "u"), pushKeyed(3), IDS];
  deepEqual(await results({ calls }), [1, 1, "key-reused", "bad-option", 2, [1, 3]]);
});

scenario("a wrapper that delays commands cannot reorder them", async (nodes) => {
  const { results } = await serveJournal(nodes, (journal) => {
    const delayed = (command: { push: number }) => nodes.sleep(50 - command.push).then(() => journal.execute(command));
    return withExecute(journal, delayed);
  });
  deepEqual(await results({ calls: [push(1), push(2), push(3), IDS] }), [1, 2, 3, [1, 2, 3]]);
});

scenario("no keyed command overtakes one that the client will resend", async (nodes) => {
  const { results, journal, ids, isolate } = await serveJournal(nodes);
  // The member's own commands leave room only for small ones.
  const text = "x".repeat(MB);
  isolate();
  const count = Math.floor(LIMITS.windowBytesMax / MB);
  const own = times(count, () => journal.execute({ store: { id: 0, text } }));
  const calls = [keyed({ store: { id: 1, text } }, "1"), pushKeyed(2)];
  const first = results({ calls });
  await nodes.sleep(20);
  nodes.heal();
  await Promise.all(own);
  deepEqual(await first, ["overloaded", "overloaded"]);
  await results({ calls });
  deepEqual((await ids()).slice(count), [1, 2]);
});

scenario("keyed commands in flight are withdrawn when an earlier one times out", async (nodes) => {
  // Each command computes its own deadline, so they differ a little. The wrapper makes the difference large.
  const { results, ids, isolate } = await serveJournal(nodes, (journal) => {
    const early = (command: { push: number }, options: object) =>
      journal.execute(command, { ...options, ...(command.push === 1 && { timeoutMs: 100 }) });
    return withExecute(journal, early);
  });
  isolate();
  const answers = await nodes.within(1_000, results({ calls: [pushKeyed(1), pushKeyed(2)] }));
  deepEqual(answers, ["outcome-unknown", "outcome-unknown"]);
  nodes.heal();
  await results({ calls: [pushKeyed(1), pushKeyed(2)] });
  deepEqual(await ids(), [1, 2]);
});

scenario("commands whose results would not fit into the reply do not run", async (nodes) => {
  const { results, ids } = await serveJournal(nodes);
  const answers = await results({ calls: times(8, () => execute({ print: MB })) });
  deepEqual(answers.map(lengthOf), [MB, MB, MB, MB, MB, "too-large", "too-large", "too-large"]);
  equal((await ids()).length, 5);
});

scenario("commands in flight keep results that are suddenly large, and no later wave starts", async (nodes) => {
  const { post, results, ids } = await serveJournal(nodes);
  await results({ calls: [execute({ print: 2 }), execute({ complain: 2 })] });
  const large = [...times(6, () => execute({ print: MB })), execute({ complain: MB }), keyed({ print: MB }, "a")];
  const answers = await post({ calls: [...large, ...times(300, () => push(1))] });
  deepEqual(
    answers.map(({ result, error }) => lengthOf(result ?? error.details.data) ?? error.code),
    [...times(8, () => MB), ...times(248, (at) => at + 9), ...times(52, () => "too-large")],
  );
  equal((await ids()).length, 256);
});

scenario("commands that the member rejects delay no others", async (nodes) => {
  const { results } = await serveJournal(nodes);
  const oneMs = await msOf(nodes, results({ calls: [push(0)] }));
  const isValid = (at: number) => at % 5 !== 0;
  for (const call of [execute, keyed]) {
    const answers = results({ calls: times(200, (at) => call(isValid(at) ? { push: 1 } : "unknown", `${at}`)) });
    const ms = await msOf(nodes, answers);
    ok(ms < 2 * oneMs, `they took ${ms / oneMs} rounds`);
    deepEqual(
      (await answers).map((answer: unknown) => Number.isInteger(answer) || answer),
      times(200, (at) => isValid(at) || "bad-option"),
    );
  }
});

scenario("large requests leave room for other clients and for the member", async (nodes) => {
  const { results, journal, isolate } = await serveJournal(nodes);
  isolate();
  const large = times(12, () => results({ calls: times(400, () => push(1)) }));
  await nodes.sleep(20);
  const pending = groupInternalsOf(journal)?.member.proposer.pending as number;
  ok(pending >= 1_000 && pending <= LIMITS.windowEntriesMax / 4 + large.length, `${pending} are pending`);
  const small = [results({ calls: [push(2)] }), journal.execute({ push: 3 }).then(({ result }) => [result])];
  await nodes.sleep(20);
  nodes.heal();
  for (const [place] of await Promise.all(small)) ok(place <= pending + 2);
  ok((await Promise.all(large)).flat().every(Number.isInteger));
});

scenario("commands do not overlap in the last quarter of the member's window", async (nodes) => {
  const { results, journal, isolate } = await serveJournal(nodes);
  isolate();
  const own = times(LIMITS.windowEntriesMax - 100, () => journal.execute({ push: 1 }));
  const answers = results({ calls: times(200, () => push(2)) });
  await nodes.sleep(20);
  own.push(journal.execute({ push: 3 }));
  nodes.heal();
  await Promise.all(own);
  ok((await answers).every(Number.isInteger));
});

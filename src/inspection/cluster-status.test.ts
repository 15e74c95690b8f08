import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { hash, type PeerId, UniqueId } from "../identity/index.ts";
import { type ClusterStatus, clusterStatusOf } from "./cluster-status.ts";
import type { GroupReport, ReportedProblem } from "./node-report-schema.ts";
import type { ReceivedReport, Survey, Unasked } from "./survey.ts";
import { SurveyMemory } from "./survey-memory.ts";

const NOW_MS = 1_800_000_000_000;
const NAMES = ["ada", "bob", "cyd"];
const idOf = (name: string): PeerId => hash(name) as PeerId;
const ids = (...names: string[]): PeerId[] => names.map(idOf);

/** `orders`, led by ada, as a member sees it. */
function orders(missing: readonly string[], more: Partial<GroupReport> = {}): GroupReport {
  const common = { id: hash("orders"), name: "orders", voters: 3, votersConnected: 3 - missing.length };
  const voterIds = ids(...NAMES);
  return { ...common, state: "online", term: 2, leader: idOf("ada"), voterIds, missingIds: ids(...missing), ...more };
}

function report(
  name: string,
  groups: readonly GroupReport[],
  problems: readonly ReportedProblem[] = [],
): ReceivedReport {
  const peers = NAMES.filter((other) => other !== name);
  return {
    ...{
      version: 1,
      atMs: NOW_MS,
      receivedMs: NOW_MS,
      upMs: 5_000,
      software: "1",
      isReady: true,
      id: idOf(name),
      name,
      groups,
      problems,
    },
    addresses: [`${name}:7000`],
    events: [],
    peers: peers.map((peer) => ({ id: idOf(peer), name: peer, addresses: [`${peer}:7000`], heardMs: NOW_MS - 9_000 })),
  };
}

function lost(voter: string, more: Partial<ReportedProblem> = {}): ReportedProblem {
  const message = `voter \`${voter}\` has been unreachable since 2026-12-24 13:54 UTC; one more failure would stop group \`orders\``;
  return { code: "voter-lost", key: idOf(voter), group: hash("orders"), message, sinceMs: NOW_MS - 8_000, ...more };
}

function survey(reports: readonly ReceivedReport[], silent: readonly string[] = []): Survey {
  const unasked = silent.map((name): Unasked => {
    const common = { failure: "silent", message: "does not answer" } as const;
    const isNode = NAMES.includes(name);
    return { ...common, id: isNode ? idOf(name) : undefined, name, address: isNode ? `${name}:7000` : name };
  });
  return { atMs: NOW_MS, reports, unasked, leftOut: 0 };
}

test("a healthy network", () => {
  const { verdict, problems, notes, groups } = clusterStatusOf(survey(NAMES.map((name) => report(name, [orders([])]))));
  deepEqual([verdict, problems, notes], ["well", [], []]);
  deepEqual([groups[0]?.leader, groups[0]?.votersConnected], ["ada", 3]);
});

test("a voter that lags is not healthy, although all voters are connected", () => {
  const lagging = lost("cyd", { code: "voter-lagging", message: "voter `cyd` lags behind" });
  const { verdict, problems } = clusterStatusOf(survey([report("ada", [orders([])], [lagging])]));
  deepEqual([verdict, problems.map(({ message }) => message)], ["degraded", ["ada: voter `cyd` lags behind"]]);
});

test("an advisory problem is listed last and changes no verdict, even if its code is unknown", () => {
  const advisories = [{ code: "from-the-future", key: "", group: hash("orders"), message: "x", sinceMs: 0 }];
  const statusOf = (...input: Parameters<typeof report>): unknown => {
    const { verdict, problems } = clusterStatusOf(survey([{ ...report(...input), advisories }]));
    return [verdict, ...problems.map(({ level }) => level)];
  };
  deepEqual(statusOf("ada", [orders([])]), ["well", "advisory"]);
  deepEqual(statusOf("ada", [orders(["cyd"])], [lost("cyd")]), ["degraded", "degraded", "advisory"]);
  deepEqual(statusOf("ada", [orders(["bob", "cyd"])]), ["down", "advisory"]);
});

test("no node answers, so nothing is known", () => {
  const { verdict, problems, nodes } = clusterStatusOf(survey([], ["a:1"]));
  deepEqual([verdict, problems, nodes.map(({ reason }) => reason)], ["unknown", [], ["does not answer"]]);
});

test("a lost voter is one problem, whichever node reports it, with its name, address and last sign of life", () => {
  const here = ["ada", "bob"].map((name) => report(name, [orders(["cyd"])], [lost("cyd")]));
  const { verdict, summary, problems, notes, groups, nodes } = clusterStatusOf(survey(here, ["cyd"]));
  deepEqual([verdict, summary, notes], ["degraded", "degraded, one more failure will stop writes", []]);
  deepEqual(
    problems.map(({ code, level, sinceMs, groups: names }) => [code, level, sinceMs, names]),
    [["voter-lost", "degraded", NOW_MS - 8_000, ["orders"]]],
  );
  deepEqual(groups[0]?.missing, ["cyd"]);
  const { name, address, hasAnswered, heardMs } = nodes[2] ?? {};
  deepEqual([name, address, hasAnswered, heardMs], ["cyd", "cyd:7000", false, NOW_MS - 9_000]);
});

test("a frozen voter has been unreachable for at least as long as its problem, though followers notice it later", () => {
  const here = ["ada", "bob"].map((name) =>
    report(name, [orders(["cyd"])], [lost("cyd", { sinceMs: NOW_MS - 17_000 })]),
  );
  equal(clusterStatusOf(survey(here, ["cyd"])).nodes[2]?.heardMs, NOW_MS - 17_000);
});

test("each node has its role in each group", () => {
  const voterIds = ids("ada", "bob");
  const jobs = orders(["bob"], { id: hash("jobs"), name: "jobs", voterIds, leader: idOf("ada") });
  const hush = { id: hash("hush"), state: "online", voters: 1, votersConnected: 1 };
  const reports = [report("ada", [orders([]), jobs]), report("bob", [orders([])]), report("cyd", [jobs, hush])];
  const { groups, nodes } = clusterStatusOf(survey(reports));
  const roles = nodes.map((node) =>
    node.groups.map(({ id, role }) => `${groups.find((one) => one.id === id)?.name} ${role}`),
  );
  const short = hash("hush").slice(0, 10);
  deepEqual(roles, [
    ["jobs leads", "orders leads"],
    ["jobs silent", "orders votes"],
    [`${short} member`, "jobs follows", "orders votes"],
  ]);
});

test("a node that another one replaced at its address is not shown beside it", () => {
  const again = { ...report("cyd", [orders([])]), id: idOf("cyd again") };
  const { unasked, ...rest } = survey([report("ada", [orders(["cyd"])]), again], ["cyd"]);
  const { nodes, notes } = clusterStatusOf({
    ...rest,
    unasked: unasked.map((one) => ({ ...one, failure: "replaced" })),
  });
  deepEqual([nodes.map(({ name }) => name), notes], [["ada", "cyd"], []]);
});

test("a follower does not report another follower that it cannot reach", () => {
  const reports = [
    report("ada", [orders([])]),
    report("bob", [orders(["cyd"])], [lost("cyd")]),
    report("cyd", [orders([])]),
  ];
  const { verdict, groups } = clusterStatusOf(survey(reports));
  deepEqual([verdict, groups[0]?.votersConnected], ["well", 3]);
});

test("one fact that concerns several groups is reported once", () => {
  const jobs = { id: hash("jobs"), name: "jobs" };
  const message = lost("cyd").message.replace("orders", "jobs").replace("13:54", "13:55");
  const groups = [orders(["cyd"]), orders(["cyd"], jobs)];
  const { problems } = clusterStatusOf(
    survey([report("ada", groups, [lost("cyd"), lost("cyd", { group: jobs.id, message })])]),
  );
  equal(problems.length, 1);
  match(problems[0]?.message ?? "", /would stop group `jobs`\. The same applies to `orders`$/);
  deepEqual(problems[0]?.groups, ["jobs", "orders"]);
});

test("a group without a majority is down, and so is the verdict", () => {
  const state = "no-quorum";
  const problem = {
    code: state,
    key: "",
    group: hash("orders"),
    message: "group `orders` has 1 of 3",
    sinceMs: NOW_MS,
  };
  const alone = report("bob", [orders(["ada", "cyd"], { state, leader: undefined })], [problem]);
  const { verdict, summary, problems, groups } = clusterStatusOf(survey([alone], ["ada", "cyd"]));
  deepEqual([verdict, summary, problems[0]?.level], ["down", "1 of 1 groups cannot accept writes", "down"]);
  deepEqual([groups[0]?.leader, groups[0]?.takesWrites], [null, false]);
});

test("an unknown address, an unauthenticated peer and a joining node are only notes", () => {
  const waiting = { code: "waiting", key: "", group: hash("orders"), message: "waits", sinceMs: NOW_MS };
  const nobody = { code: "no-bootstrap", key: "old:7000", message: "`old:7000` cannot be reached", sinceMs: NOW_MS };
  const joining = report("cyd", [orders([], { state: "joining" })], [waiting, nobody]);
  const { verdict, notes } = clusterStatusOf(survey([report("ada", [orders([])], [nobody]), joining], ["old:7001"]));
  equal(verdict, "well");
  deepEqual(notes, ["`old:7000` cannot be reached [no-bootstrap]", "cyd: waits [waiting]", "old:7001 does not answer"]);
});

test("members that wait for a leader say it once; one that is cut off from a working group speaks for itself", () => {
  const waits = (code: string, message: string): ReportedProblem => {
    return { code, key: "", group: hash("orders"), message, sinceMs: NOW_MS };
  };
  const electing = ["ada", "bob"].map((name) =>
    report(name, [orders(["cyd"], { state: "offline", leader: undefined })], [waits("waiting", "elects a leader")]),
  );
  const during = clusterStatusOf(survey(electing));
  deepEqual([during.verdict, during.problems.map(({ message }) => message)], ["down", ["elects a leader"]]);
  equal(during.groups[0]?.isElecting, true);

  const cutOff = report("cyd", [orders(["ada", "bob"], { state: "no-quorum" })], [waits("no-quorum", "1 of 3 here")]);
  const { verdict, problems } = clusterStatusOf(survey([report("ada", [orders(["cyd"])]), cutOff]));
  deepEqual([verdict, problems.map(({ message }) => message)], ["degraded", ["cyd: 1 of 3 here"]]);
});

test("the times of a node with a wrong clock are converted to this host's clock", () => {
  const slow = { ...report("ada", [orders(["cyd"])], [lost("cyd")]), atMs: NOW_MS - 3_600_000 };
  equal(clusterStatusOf(survey([slow])).problems[0]?.sinceMs, NOW_MS - 8_000 + 3_600_000);
});

test("an event that several nodes report appears once, by the clock of this host", () => {
  const group = hash("orders");
  const leads = { type: "leader", group, leader: idOf("bob"), term: 3 };
  const silent = { type: "began", code: "voter-lost", key: idOf("cyd"), group };
  const ada = {
    ...report("ada", [orders(["cyd"])]),
    atMs: NOW_MS - 60_000,
    events: [
      { ...silent, atMs: NOW_MS - 69_000 },
      { ...leads, atMs: NOW_MS - 68_000 },
      { type: "began", code: "storage-full", key: "", group, atMs: NOW_MS - 67_000 },
    ],
  };
  const bob = { ...report("bob", [orders(["cyd"])]), events: [{ ...silent, atMs: NOW_MS - 8_900 }] };
  deepEqual(
    clusterStatusOf(survey([bob, ada])).events.map(({ atMs, message, group: name }) => [atMs - NOW_MS, message, name]),
    [
      [-9_000, "cyd became unreachable", "orders"],
      [-8_000, "bob became leader", "orders"],
      [-7_000, "ada: the disk rejected writes", "orders"],
    ],
  );
});

test("a voter that crashes every few seconds is shown as lost and back each time", () => {
  const voter = { code: "voter-lost", key: idOf("cyd"), group: hash("orders") };
  const types = ["began", "over", "began", "over", "began"];
  const toldBy = (name: string, delayMs: number): ReceivedReport => {
    const events = types.map((type, at) => ({ ...voter, type, atMs: NOW_MS - 30_000 + at * 4_000 + delayMs }));
    return { ...report(name, [orders(["cyd"])]), events };
  };
  const { events } = clusterStatusOf(survey([toldBy("ada", 0), toldBy("bob", 900)]));
  deepEqual(
    events.map(({ type }) => type),
    types,
  );
});

test("a bootstrap address has no event if it is that of a lost voter", () => {
  const began = (key: string) => ({ type: "began", code: "no-bootstrap", key, atMs: NOW_MS });
  const ada = report("ada", [orders(["cyd"])]);
  const lostAddress = ada.peers.find(({ id }) => id === idOf("cyd"))?.addresses[0] ?? "";
  const { events } = clusterStatusOf(survey([{ ...ada, events: [began(lostAddress), began("old:7000")] }]));
  deepEqual(
    events.map(({ message }) => message),
    ["no node responded at the bootstrap address old:7000"],
  );
});

test("events are described in words, even those of later versions", () => {
  const event = (code: string, key: string, type: string, at: number) => ({ type, code, key, atMs: NOW_MS + at });
  const told = [
    event("clock", idOf("bob"), "began", 1),
    event("ended", "", "began", 2),
    event("rival", hash("theirs"), "began", 3),
    event("unreachable", idOf("cyd"), "over", 4),
    event("no-bootstrap", "old:7000", "over", 5),
    event("moon-phase", "", "began", 6),
    event("constructor", "", "over", 7),
    event("unfit-voter", idOf("bob"), "began", 8),
    event("not-enforced", idOf("cyd"), "began", 9),
    event("command-in-doubt", "pay", "began", 10),
  ];
  deepEqual(
    clusterStatusOf(survey([{ ...report("ada", [orders([])]), events: told }])).events.map(({ message }) => message),
    [
      "ada: the clock differed from that of bob",
      "ada: the group member stopped with an error",
      "split brain: a second group with the same name was detected",
      "ada: cyd can be reached again, or is gone",
      "`bootstrap` works again: old:7000",
      "ada: moon-phase started",
      "ada: constructor was resolved",
      "ada: voter bob no longer met `require.vote`",
      "ada: voter cyd did not enforce the group's `require`",
      "command `pay` threw after a crash and may have been lost",
    ],
  );
});

test("of one group, only its own members and problems are shown", () => {
  const secret = { id: hash("hush"), state: "online", voters: 1, votersConnected: 1 };
  const reports = [report("ada", [orders(["cyd"]), secret], [lost("cyd")]), report("bob", [orders(["cyd"])])];
  const { verdict, groups, nodes } = clusterStatusOf(survey(reports), { id: hash("hush"), name: "hush" });
  deepEqual([verdict, groups.map(({ name }) => name), nodes.map(({ name }) => name)], ["well", ["hush"], ["ada"]]);
  equal(clusterStatusOf(survey(reports)).groups[0]?.name, hash("hush").slice(0, 10));
});

test("collections are those of the leader, and a lock has the earliest time that any member knows", () => {
  const lock = { collection: "locks", holder: idOf("bob"), holders: 1, token: 7, sinceMs: NOW_MS - 60_000, waiting: 2 };
  const listed = [
    { name: "prices", kind: "map", entries: 9 },
    { name: "locks", kind: "locks", entries: 1 },
  ];
  const numbers = { bytes: 900, bytesMax: 1_000, count: 2, listed, lockCount: 1, waiting: 2 };
  const of = (collections: GroupReport["collections"]): GroupReport => orders([], { collections });
  // The leader has started again, and the third node is of an earlier version. The clock of bob is 10 s behind.
  const reports = [
    report("ada", [of({ ...numbers, locks: [{ ...lock, sinceMs: NOW_MS }] })]),
    { ...report("bob", [of({ ...numbers, bytes: 1, locks: [lock] })]), atMs: NOW_MS - 10_000 },
    report("cyd", [orders([])]),
  ];
  deepEqual(clusterStatusOf(survey(reports)).groups[0]?.collections, {
    ...numbers,
    listed: [...listed].reverse(),
    locks: [{ ...lock, holder: "bob", sinceMs: NOW_MS - 50_000 }],
  });
  equal(clusterStatusOf(survey([report("cyd", [orders([])])])).groups[0]?.collections, null);
});

test("a stream has its producers, its consumers, and the slowest link first", () => {
  const peer = (name: string, values: number, missed: number, share?: number) => ({
    ...{ id: idOf(name), values, missed, queued: 3, share },
  });
  const stream = (role: string, values: number, peers: readonly ReturnType<typeof peer>[]) => ({
    ...{ name: "prices", role, values, missed: 5, peerCount: peers.length, peers },
  });
  const produced = stream("producer", 30, [peer("bob", 20, 0, 1), peer("cyd", 10, 5, 0.5)]);
  // The producer's word counts for its links, unless the consumer has missed more. Dan, who produces too, did not
  // answer.
  const consumed = stream("consumer", 15, [peer("ada", 9, 9, 0.1), peer("dan", 6, 0)]);
  const reports = [
    { ...report("ada", []), streams: [produced] },
    { ...report("cyd", []), streams: [consumed] },
  ];
  const dan = UniqueId.short(idOf("dan"));
  deepEqual(clusterStatusOf(survey(reports)).streams, [
    {
      ...{ name: "prices", producers: ["ada", dan].sort(), consumers: ["bob", "cyd"], sent: 30, missed: 5 },
      links: [
        { producer: "ada", consumer: "cyd", consumerId: idOf("cyd"), sent: 10, missed: 9, queued: 3, share: 0.5 },
        { producer: "ada", consumer: "bob", consumerId: idOf("bob"), sent: 20, missed: 0, queued: 3, share: 1 },
        { producer: dan, consumer: "cyd", consumerId: idOf("cyd"), sent: 6, missed: 0, queued: 3, share: null },
      ],
    },
  ]);
  deepEqual(clusterStatusOf(survey(reports), { id: hash("orders"), name: "orders" }).streams, []);
});

test("nodes with the same name get their port, or a short id if the ports are equal too", () => {
  const clusterStatusAt = (addressOf: (at: number) => string) => {
    const full = { code: "storage-full", key: "", message: "no disk space", sinceMs: NOW_MS };
    const reports = NAMES.map((name, at) => ({
      ...report(name, [orders([])], at === 1 ? [full] : []),
      ...{ name: at < 2 ? "web" : name, addresses: [addressOf(at)] },
      events: [{ atMs: NOW_MS, type: "leader", group: hash("orders"), leader: idOf("ada"), term: 2 }],
    }));
    const { nodes, groups, problems, events } = clusterStatusOf(survey(reports));
    return [nodes.map(({ name }) => name).join(), groups[0]?.leader, problems[0]?.message, events[0]?.message];
  };
  deepEqual(
    clusterStatusAt((at) => `10.0.0.1:700${at}`),
    ["cyd,web:7000,web:7001", "web:7000", "web:7001: no disk space", "web:7000 became leader"],
  );
  equal(clusterStatusAt((at) => `10.0.0.${at}:7000`)[1], `web#${idOf("ada").slice(0, 10)}`);
});

test("a dead voter is not said to be back when it is replaced", () => {
  const event = (type: string, code: string, key: string, atMs: number) => ({
    type,
    code,
    key,
    atMs,
    group: hash("orders"),
  });
  const history = (view: GroupReport): readonly string[] => {
    const events = [event("began", "voter-lost", idOf("cyd"), 0), event("over", "voter-lost", idOf("cyd"), 9_000)];
    return clusterStatusOf(survey([{ ...report("ada", [view]), events }]))
      .events.map(({ message }) => message)
      .slice(1);
  };
  deepEqual(history(orders([])), ["cyd is back"]);
  deepEqual(history(orders([], { voterIds: ids("ada", "bob") })), ["cyd was replaced or removed"]);
});

test("a problem names a node as the tables do", () => {
  const peers = NAMES.map((name, at) => ({ id: idOf(name), name: "vm", addresses: [`[::1]:${7 * 10 ** at}`] }));
  const problem = lost("cyd", { message: "group `vm` lacks `vm` at [::1]:70, `vm` at [::1]:700; `vm` at other:1" });
  const ada = { ...report("ada", [orders(["bob", "cyd"])], [problem]), ...peers[0], peers: peers.slice(1) };
  const { problems, groups } = clusterStatusOf(survey([ada]));
  deepEqual(groups[0]?.missing, ["vm:70", "vm:700"]);
  equal(problems[0]?.message, "group `vm` lacks `vm:70` at [::1]:70, `vm:700` at [::1]:700; `vm` at other:1");
});

test("if the leader reports no version, it comes from other members, and the time of the switch is unknown", () => {
  const leader = report("ada", [orders([])]);
  equal(clusterStatusOf(survey([leader])).groups[0]?.version, undefined);
  const newer = report("bob", [orders([], { version: 2, pendingVersion: { version: 3, waitsFor: [], inMs: 5 } })]);
  const [group] = clusterStatusOf(survey([leader, newer])).groups;
  deepEqual([group?.version, group?.pendingVersion], [2, { version: 3, waitsFor: [], inMs: null }]);
});

test("a group is last known without a quorum, and its rate is the leader's", () => {
  const catchingUp = report("bob", [orders([], { perSecond: 293 })]);
  const [well] = clusterStatusOf(survey([report("ada", [orders([], { perSecond: 0 })]), catchingUp])).groups;
  deepEqual([well?.isLastKnown, well?.perSecond], [undefined, 0]);
  const alone = orders(["bob", "cyd"], { state: "no-quorum", leader: undefined, perSecond: 19 });
  const [down] = clusterStatusOf(survey([report("ada", [alone])])).groups;
  deepEqual([down?.isLastKnown, down?.perSecond], [true, null]);
});

test("with a memory, events and names outlive the nodes that reported them", () => {
  const memory = new SurveyMemory();
  const statusOf = (...reports: ReceivedReport[]) => clusterStatusOf(memory.add(survey(reports)));
  const eventsOf = ({ events }: ClusterStatus) => events.map(({ group, message }) => `${group}: ${message}`);
  const elected = { atMs: NOW_MS - 9_000, type: "leader", group: hash("orders"), leader: idOf("ada"), term: 2 };
  const back = { atMs: NOW_MS - 5_000, type: "over", group: hash("orders"), code: "voter-lost", key: idOf("cyd") };
  const members = NAMES.map((name) => ({ ...report(name, [orders([])]), events: [elected, back] }));
  const seen = eventsOf(statusOf(...members));
  deepEqual(seen, ["orders: ada became leader", "orders: cyd is back"]);
  deepEqual(eventsOf(statusOf(...members)), seen);

  const message = `group ${UniqueId.short(hash("orders") as UniqueId)} has no reachable member`;
  const groupLost = { code: "group-lost", key: hash("orders"), message, sinceMs: NOW_MS };
  const outsider = statusOf({ ...report("dan", [], [groupLost]), peers: [] });
  deepEqual(eventsOf(outsider), seen);
  deepEqual(
    [outsider.groups[0]?.name, outsider.problems[0]?.message],
    ["orders", "group `orders` has no reachable member"],
  );

  const nobody = statusOf();
  deepEqual([nobody.verdict, eventsOf(nobody)], ["unknown", seen]);
  deepEqual(
    nobody.nodes.map(({ name, heardMs }) => [name, heardMs]).sort(),
    [...NAMES, "dan"].map((name) => [name, NOW_MS]),
  );
});

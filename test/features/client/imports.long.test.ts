// Clients of a gateway whose member is an observer behind a link of 5 Mbit/s.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Client } from "../../../src/client/index.ts";
import { RemoteHost } from "../../../src/collections/remote/index.ts";
import { defineLocks, defineMap, defineQueue, type Lease } from "../../../src/index.ts";
import { type Fetch, simulatedGateway } from "../../support/gateway.ts";
import { Counter } from "../../support/groups/nodes.ts";
import { simulate } from "../../support/simulate.ts";
import { openTestedClient } from "./built.ts";
import { token } from "./setup.ts";

type Sim = Parameters<Parameters<typeof simulate>[0]>[0];
type Branch = Awaited<ReturnType<typeof openBranch>>;

const Photos = defineMap<number, string | Uint8Array>("photos");
const Tills = defineLocks("tills");
const Chores = defineQueue<string, string>("chores");
const Scans = defineQueue<string>("scans");
const PHOTO = "x".repeat(10_000);
const LARGE = PHOTO.repeat(90);
const LINK = { delayMs: 20, mbitPerSecond: 5 };

async function openBranch(sim: Sim) {
  const nodes = await sim.app(["head", "branch"], async (network, name) => {
    const options = name === "head" ? { expect: 1 } : ({ leadership: "observer" } as const);
    const group = network.collections.join("shop", options);
    const archive = network.groups.join("archive", { machine: Counter, ...options });
    await Promise.all([group.when.online(), archive.when.online()]);
    return { group, archive };
  });
  const head = await nodes.head.run(({ group }) => group);
  const { group: branch, archive } = await nodes.branch.run((groups) => groups);
  sim.link(nodes.head, nodes.branch, LINK);
  const collections = [Photos, Tills, Chores, Scans];
  const gateway = simulatedGateway({ group: branch, collections, machines: [archive], token });
  const clients: Client[] = [];
  const connect = (fetch = gateway.fetch, urls = "http://127.0.0.1/branch"): Client => {
    const { env } = new RemoteHost(branch);
    clients.push(openTestedClient(env, urls, { token, fetch, timeoutMs: 60_000 }));
    return clients.at(-1) as Client;
  };
  const post = async (request: object) => {
    const reply = await gateway.fetch("", {
      body: JSON.stringify(request),
      headers: { authorization: `Bearer ${token}` },
    });
    return JSON.parse(await reply.text());
  };
  const sentBytes = (): number =>
    Number(/^mosaik_network_sent_bytes_total\S* (\S+)/m.exec(nodes.branch.network.metrics())?.[1]);
  const close = async (): Promise<void> => {
    for (const client of clients) await client.close({ signal: AbortSignal.abort() });
    await gateway.close();
  };
  return { sim, nodes, head, branch, gateway, connect, post, sentBytes, close };
}

function inBranch(title: string, play: (branch: Branch) => Promise<void>): void {
  test(title, async () => {
    await simulate(
      async (sim) => {
        const branch = await openBranch(sim);
        await play(branch);
        await branch.close();
      },
      { seeds: 1 },
    );
  });
}

function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

interface RunningJob {
  readonly job: { readonly isHeld: boolean; readonly signal: AbortSignal };
  readonly finish: (result: string) => void;
}

interface ChoreQueue {
  work(handler: (job: RunningJob["job"]) => Promise<string>, options: { concurrency: number }): unknown;
}

/** Adds a job for each id, and resolves once a worker of `chores` runs them all. */
async function startJobs({ sim, head }: Branch, chores: ChoreQueue, ...ids: string[]) {
  const running: RunningJob[] = [];
  for (const id of ids) await head.collection(Chores).add(id, { id });
  const handler = (job: RunningJob["job"]) => new Promise<string>((finish) => running.push({ job, finish }));
  chores.work(handler, { concurrency: ids.length });
  while (running.length < ids.length) await sim.sleep(100);
  return running as [RunningJob, ...RunningJob[]];
}

/** Eight clients import concurrently, while the member and a ninth client hold a lock and a job each. */
async function checkImport(shop: Branch, importWith: (client: Client, first: number) => Promise<unknown>) {
  const { branch, connect, sentBytes } = shop;
  const client = connect();
  const leases = [await branch.collection(Tills).acquire("a"), await client.collection(Tills).acquire("b")];
  const jobs = [
    ...(await startJobs(shop, branch.collection(Chores), "sweep")),
    ...(await startJobs(shop, client.collection(Chores), "dust")),
  ];
  const before = sentBytes();
  await Promise.all(times(8, (at) => importWith(connect(), at * 100)));
  await shop.sim.sleep(10_000);
  const held = [...leases, ...jobs.map(({ job }) => job)].map(({ isHeld }) => isHeld);
  deepEqual(held, [true, true, true, true]);
  for (const { finish } of jobs) finish("");
  return { copies: (sentBytes() - before) / (800 * PHOTO.length) };
}

const WRITES: Record<string, (client: Client, key: number) => Promise<unknown>> = {
  writes: (client, key) => client.collection(Photos).set(key, PHOTO),
  transactions: (client, key) => client.transaction((on) => void on(client.collection(Photos)).set(key, PHOTO)),
  jobs: (client) => client.collection(Scans).add(PHOTO),
};

for (const [name, write] of Object.entries(WRITES)) {
  inBranch(`an import of ${name} through a gateway ends no lock or job, and crosses the link once`, async (shop) => {
    const { copies } = await checkImport(shop, (client, first) =>
      Promise.all(times(100, (at) => write(client, first + at))),
    );
    ok(copies < 1.1, `${copies} copies`);
  });
}

inBranch("an import that would fill a gateway's share of the window ends no lock or job", async (shop) => {
  const scan = new Uint8Array(900_000);
  await checkImport(shop, (client, first) =>
    Promise.all(times(2, (at) => client.collection(Photos).set(first + at, scan))),
  );
});

inBranch("an import into a gateway's state machine ends no lock or job", async (shop) => {
  await checkImport(shop, (client) => client.machine<typeof Counter>("archive").execute({ note: PHOTO.repeat(100) }));
});

inBranch("a request that arrives again after it was applied does not cross the link", async ({ post, sentBytes }) => {
  const request = { session: "a-session-of-this-test", seq: 1, calls: [["photos", "set", 1, PHOTO]] };
  const { answers } = await post(request);
  const before = sentBytes();
  deepEqual((await post(request)).answers, answers);
  ok(sentBytes() - before < PHOTO.length);
});

/** Queues 20 seconds of the member's own writes. */
function fillLink({ branch }: Branch): Promise<unknown> {
  return Promise.all(times(125, (key) => branch.collection(Photos).set(key, PHOTO.repeat(10), { timeoutMs: 60_000 })));
}

inBranch("a release and a job's result pass the writes that wait in a gateway", async (shop) => {
  const { head, branch, connect } = shop;
  const client = connect();
  const lease = await client.collection(Tills).acquire("a");
  const [{ finish }] = await startJobs(shop, client.collection(Chores), "sweep");
  const filled = fillLink(shop);
  const waiting = Promise.all(
    times(3, (at) =>
      connect()
        .collection(Photos)
        .set(at - 3, LARGE),
    ),
  );
  await shop.sim.sleep(100);
  finish("clean");
  await lease.release();
  await shop.sim.sleep(4_000);
  ok(await head.collection(Tills).tryAcquire("a"));
  equal(head.collection(Chores).get("sweep")?.state, "done");
  equal(head.collection(Photos).has(-1), false);
  await Promise.all([filled, waiting]);
  equal(branch.collection(Photos).get(-1), LARGE);
});

inBranch("a write that times out in a gateway's backlog is not applied", async (shop) => {
  const filled = fillLink(shop);
  const request = { session: "a-session-of-this-test", seq: 1, timeoutMs: 2_000 };
  const { answers } = await shop.post({ ...request, calls: times(2, () => ["photos", "set", -1, PHOTO.repeat(45)]) });
  for (const { error } of answers) deepEqual([error.code, error.outcome], ["overloaded", "not-applied"]);
  equal(answers.length, 2);
  await filled;
  await shop.sim.sleep(2_000);
  equal(shop.head.collection(Photos).has(-1), false);
});

inBranch("a client's writes keep their order in a gateway's backlog", async (shop) => {
  const filled = fillLink(shop);
  const photos = shop.connect().collection(Photos);
  const written = await Promise.all(times(30, (at) => photos.set(-1, `${at}${PHOTO.repeat(5)}`)));
  const positions = written.map(({ position }) => position);
  deepEqual(
    positions,
    [...new Set(positions)].sort((a, b) => a - b),
  );
  await filled;
  ok(String(shop.head.collection(Photos).get(-1)).startsWith("29x"));
});

inBranch("clients' writes do not wait for their member's whole import", async (shop) => {
  const { sim, head, connect, post } = shop;
  const lease = await connect().collection(Tills).acquire("a");
  let isImported = false;
  const imported = fillLink(shop).then(() => (isImported = true));
  await sim.sleep(1_000);
  const written = Promise.all([
    ...times(20, (at) =>
      connect()
        .collection(Photos)
        .set(-1 - at, "small"),
    ),
    post({ calls: [["photos", "set", -21, "without a session"]] }),
    connect().collection(Photos).set(-22, LARGE),
  ]);
  const arrived = () => times(22, (at) => -1 - at).filter((key) => head.collection(Photos).has(key)).length;
  await sim.sleep(3_000);
  equal(arrived(), 21);
  await sim.sleep(4_000);
  deepEqual([arrived(), isImported], [22, false]);
  await Promise.all([imported, written]);
  ok(lease.isHeld);
});

inBranch("a client's write passes an import of small rows that fills its member's window", async ({ branch, post }) => {
  const rows = times(12_000, (key) => branch.collection(Photos).set(key, ""));
  const { answers } = await post({ session: "a-session-of-this-test", seq: 1, calls: [["photos", "set", -1, ""]] });
  const last = (await Promise.all(rows)).at(-1);
  ok(answers[0].position < (last?.position ?? 0), JSON.stringify(answers));
});

inBranch("a member's import keeps its order, and half of the link, next to the import of clients", async (shop) => {
  const { sim, head, branch, connect } = shop;
  const own = times(125, (key) => branch.collection(Photos).set(key, PHOTO.repeat(10), { timeoutMs: 60_000 }));
  const remote = times(30, async (client) => {
    const photos = connect().collection(Photos);
    for (let at = 1; at <= 2; at++) await photos.set(-10 * client - at, PHOTO.repeat(10));
  });
  await sim.sleep(15_000);
  const keys = [...head.collection(Photos).keys()];
  const ownShare = keys.filter((key) => key >= 0).length / keys.length;
  ok(ownShare > 0.45 && ownShare < 0.65, `the member had ${ownShare} of the link`);
  const positions = (await Promise.all(own)).map(({ position }) => position);
  deepEqual(
    positions,
    positions.toSorted((a, b) => a - b),
  );
  await Promise.all(remote);
});

inBranch("a request without a session keeps its order behind the member's write to one of its keys", async (shop) => {
  const filled = fillLink(shop);
  const calls = [30, -1].map((key) => ["photos", "set", key, "remote"]);
  const [{ answers }] = await Promise.all([shop.post({ calls, timeoutMs: 60_000 }), filled]);
  ok(answers[0].position < answers[1].position, JSON.stringify(answers));
  equal(shop.branch.collection(Photos).get(30), "remote");
});

inBranch(
  "a client's write follows its member's earlier write to that key, and holds up no other client",
  async (shop) => {
    const { sim, head, connect } = shop;
    const filled = fillLink(shop);
    const corrected = connect().collection(Photos).set(124, "corrected");
    await sim.sleep(100);
    const unrelated = connect().collection(Photos).set(-1, "unrelated");
    await sim.sleep(3_000);
    equal(head.collection(Photos).get(-1), "unrelated");
    await Promise.all([filled, corrected, unrelated]);
    ok(head.collection(Photos).get(124) === "corrected", "the import has replaced the later write");
  },
);

/** Puts the observer 32 seconds behind, and resolves with the last position. */
async function importAtHead({ head }: Branch): Promise<number> {
  let position = 0;
  for (let key = 0; key < 100; key++) ({ position } = await head.collection(Photos).set(key, PHOTO.repeat(20)));
  return position;
}

inBranch("a client of a lagging observer keeps its lock and its job, and gives up a cancelled job", async (shop) => {
  const { sim, head, branch } = shop;
  const client = shop.connect();
  const lease = await client.collection(Tills).acquire("a", { leaseMs: 10_000 });
  const running = await startJobs(shop, client.collection(Chores), "sweep", "dust");
  const position = await importAtHead(shop);
  await head.collection(Chores).cancel("dust");
  await sim.sleep(25_000);
  ok(branch.position < position, "the observer is still behind");
  deepEqual([lease.isHeld, ...running.map(({ job }) => job.isHeld)], [true, true, false]);
  equal(await head.collection(Tills).tryAcquire("a"), undefined);
  await branch.when.reaches(position);
  await sim.sleep(10_000);
  ok(lease.isHeld);
  for (const { finish } of running) finish("clean");
  await sim.sleep(1_000);
  const job = head.collection(Chores).get("sweep");
  deepEqual([job?.state, job?.attempts], ["done", 1]);
});

inBranch("a lagging observer does not confirm a client's lock that the group has ended", async (shop) => {
  const { head, post } = shop;
  const session = "a-session-of-this-test";
  const acquire = (key: string, claim: number, leaseMs: number) => ["tills", "acquire", key, { claim, leaseMs }];
  const granted = await post({ session, seq: 1, calls: [acquire("a", 1, 5_000), acquire("b", 2, 60_000)] });
  const position = await importAtHead(shop);
  ok((await head.collection(Tills).acquire("a")).isHeld);
  const calls = ["a", "b"].map((key, at) => ["tills", "renew", key, { claim: at + 1 }]);
  const { answers } = await post({ session, calls });
  ok(shop.branch.position < position, "the observer is still behind");
  deepEqual([answers[0].result, answers[1].result], [false, granted.answers[1].result]);
});

inBranch("a client of a lagging observer stops holding its lock before the next holder starts", async (shop) => {
  const { sim, head, nodes } = shop;
  const lease = await shop.connect().collection(Tills).acquire("a", { leaseMs: 10_000 });
  let next: Lease | undefined;
  const waiting = head
    .collection(Tills)
    .acquire("a")
    .then((granted) => (next = granted));
  await importAtHead(shop);
  await sim.sleep(15_000);
  ok(lease.isHeld);
  sim.cut(nodes.head, nodes.branch);
  for (let step = 0; step < 1_500; step++, await sim.sleep(10)) ok(!(lease.isHeld && next?.isHeld), "two holders");
  deepEqual([lease.signal.aborted, next?.isHeld], [true, true]);
  sim.heal();
  await waiting;
});

inBranch("a worker leaves a lagging observer for its second gateway, which has new jobs", async (shop) => {
  const { sim, head, gateway } = shop;
  const second = simulatedGateway({ group: head, collections: [Chores], token });
  const fetch: Fetch = (url, init) => (String(url).includes("head") ? second : gateway).fetch(url, init);
  let isSecondUp = false;
  const client = shop.connect(
    (url, init) => (isSecondUp || !String(url).includes("head") ? fetch(url, init) : Promise.reject(new TypeError())),
    "http://127.0.0.1/branch http://127.0.0.1/head",
  );
  const running = await startJobs(shop, client.collection(Chores), "sweep", "dust");
  running[0].finish("clean");
  await sim.sleep(1_000);
  isSecondUp = true;
  await importAtHead(shop);
  await head.collection(Chores).add("mop");
  await sim.sleep(10_000);
  deepEqual([running.length, running[1]?.job.isHeld], [3, true]);
  for (const { finish } of running) finish("clean");
  await client.close();
  await second.close();
});

inBranch("a lagging observer rejects a worker without jobs, and accepts a release", async (shop) => {
  const { sim, head, post } = shop;
  const lease = await shop.connect().collection(Tills).acquire("a");
  await importAtHead(shop);
  await sim.sleep(8_000);
  equal((await post({ calls: [["chores", "take", { worker: "idle" }]] })).answers[0].error.code, "group-offline");
  const released = lease.release();
  await sim.sleep(500);
  ok(await head.collection(Tills).tryAcquire("a"));
  await released;
});
